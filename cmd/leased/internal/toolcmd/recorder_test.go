package toolcmd

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/trace"
)

// workloadTimeout bounds the workload of a test.
const workloadTimeout = 5 * time.Minute

// recorder records the trace of in-memory clusters and one client.
type recorder struct {
	*client.Client // connects to the latest cluster
	t              *testing.T
	dir            string
	clock          trace.Clock
	writer         *trace.Writer
	cluster        atomic.Pointer[testcluster.Cluster]
}

// newRecorder starts a cluster named "first" with a budget file, and a client.
func newRecorder(
	t *testing.T, budgets string, cfg testcluster.Config, opts ...client.Option,
) *recorder {
	t.Helper()
	began := time.Now().Add(-24 * time.Hour) // a reading of 0 would be omitted
	r := &recorder{t: t, dir: t.TempDir(),
		clock: trace.Clock{Name: "test", Now: func() int64 { return int64(time.Since(began)) }}}
	c := r.startCluster("first", cfg)
	leased(t, budgets, "budget", "apply", "-f", "-").WantOut(t, ".*")
	var err error
	r.writer, err = trace.Create(filepath.Join(r.dir, "fleet.jsonl"),
		trace.Event{Run: "r", Recorder: "fleet", Role: trace.RoleFleet}, r.clock)
	if err != nil {
		t.Fatal(err)
	}
	dialer := grpc.WithContextDialer(func(ctx context.Context, endpoint string) (net.Conn, error) {
		return r.cluster.Load().Dial(ctx, endpoint)
	})
	r.Client = c.Client(append(opts, client.WithTrace(r.writer), client.WithDialOptions(dialer))...)
	return r
}

// startCluster starts a cluster at the addresses of the previous one.
func (r *recorder) startCluster(name string, cfg testcluster.Config) *testcluster.Cluster {
	r.t.Helper()
	cfg.Configure = func(cfg *node.Config) {
		cfg.TraceDir, cfg.Run, cfg.TraceClock = filepath.Join(r.dir, name), "r", r.clock
	}
	c := clitest.StartCluster(r.t, cfg)
	r.cluster.Store(c)
	return c
}

// stop closes the client and stops the cluster, which completes the trace.
func (r *recorder) stop() {
	r.t.Helper()
	if err := errors.Join(r.Close(r.t.Context()), r.writer.Close()); err != nil {
		r.t.Error(err)
	}
	r.cluster.Load().WaitConverged()
	for _, id := range r.cluster.Load().Running() {
		r.cluster.Load().Stop(id)
	}
}

// read returns the trace of one cluster and the client.
func (r *recorder) read(name string) traceRun {
	r.t.Helper()
	return readRun(r.t, filepath.Join(r.dir, name), filepath.Join(r.dir, "fleet.jsonl"))
}

// workload runs on a client while a trace is recorded.
type workload func(context.Context, *testing.T, *client.Client) error

// run runs a workload, stops the recorder, and returns the trace of the first cluster.
func (r *recorder) run(work workload) traceRun {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), workloadTimeout)
	defer cancel()
	err := work(ctx, r.t, r.Client)
	if r.stop(); err != nil {
		r.t.Fatal(err)
	}
	return r.read("first")
}
