package exact

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/testing/testcluster"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

const (
	clients = 4
	callers = 32 // of each client
	limit   = 10
	// passes is how often each client asks for each key, so that all of them ask for 16 credits.
	passes = 4
	// decideTimeout bounds one call. It is longer than an election.
	decideTimeout = time.Minute
)

func TestExact(t *testing.T) { inVirtualTime(t, 300, 4) }

func inVirtualTime(t *testing.T, keys, kills int) {
	r := newRun(t, keys, kills)
	synctest.Test(t, func(t *testing.T) {
		// This runs last. The bubble must not end while a closed connection still delays a read.
		t.Cleanup(func() { <-time.After(time.Second) })
		start := time.Now()
		r.clock = trace.Clock{Name: "virtual", Now: func() int64 { return int64(time.Since(start)) + 1 }}
		r.play(t, testcluster.Config{Configure: func(cfg *node.Config) {
			cfg.TraceDir, cfg.TraceClock = r.dir, r.clock
		}})
	})
	r.judge(t, twin.Options{})
}

// run is one test: its size, and what its callers were told.
type run struct {
	dir   string
	clock trace.Clock
	kills int

	admitted []atomic.Int64 // by key
	// Once decided has reached killAt, the caller that notices asks for a kill.
	decided, killAt atomic.Int64
	kill            chan struct{}
	resets          atomic.Int64 // see slowConn
	failed          atomic.Int64 // calls that ended without a verdict
}

func newRun(t *testing.T, keys, kills int) *run {
	return &run{dir: t.TempDir(), clock: trace.SystemClock(), kills: kills,
		admitted: make([]atomic.Int64, keys)}
}

// play starts three nodes and the clients, and kills the leader while the clients ask.
func (r *run) play(t *testing.T, cfg testcluster.Config) {
	cfg.Nodes, r.kill = 3, make(chan struct{}, r.kills)
	cluster := testcluster.New(t, cfg)
	cluster.Put(budget.Budget{Name: "users", Keyed: true, Limits: []budget.Limit{
		{Metric: "requests", Kind: budget.KindWindow, Amount: limit, Per: 24 * time.Hour}}})
	var asking sync.WaitGroup
	var stops []func() error
	r.killAt.Store(r.killEvery())
	for i := range clients {
		users, stop := r.connect(t, cluster, i)
		stops = append(stops, stop)
		if i == 0 {
			r.loseResponse(t, users)
		}
		var next atomic.Int64
		for range callers {
			asking.Go(func() {
				for n := next.Add(1) - 1; n < int64(passes*len(r.admitted)); n = next.Add(1) - 1 {
					r.decide(t, users, int(n)%len(r.admitted))
				}
			})
		}
	}
	for range r.kills {
		select {
		case <-r.kill:
		case <-time.After(decideTimeout):
			t.Fatalf("only %d requests were decided", r.decided.Load())
		}
		leader := cluster.Leader()
		r.resets.Add(1)
		cluster.Kill(leader)
		cluster.Leader()
		cluster.Start(leader)
		cluster.WaitReady()
	}
	asking.Wait()
	for _, stop := range stops {
		if err := stop(); err != nil {
			t.Error(err)
		}
	}
	for _, id := range cluster.Running() {
		cluster.Stop(id)
	}
}

// loseResponse has one batch replayed, because the kills may find no response in transit.
func (r *run) loseResponse(t *testing.T, users *client.KeyedLimiter) {
	r.decide(t, users, 0) // connects to the leader
	time.AfterFunc(latency*3/4, func() { r.resets.Add(1) })
	r.decide(t, users, 1)
}

// killEvery returns the number of decisions between two kills. All kills come while the keys still
// have credits, so that a lost or repeated charge changes the total.
func (r *run) killEvery() int64 { return int64(len(r.admitted) * limit / (r.kills + 1)) }

// connect returns the limiter of a new client, and a function that closes the client and its trace.
func (r *run) connect(
	t *testing.T, cluster *testcluster.Cluster, i int,
) (*client.KeyedLimiter, func() error) {
	name := fmt.Sprint("client", i)
	w, err := trace.Create(filepath.Join(r.dir, name+".jsonl"),
		trace.Event{Run: "default", Recorder: name, Role: trace.RoleFleet}, r.clock)
	if err != nil {
		t.Fatal(err)
	}
	dial := func(ctx context.Context, endpoint string) (net.Conn, error) {
		conn, err := cluster.Dial(ctx, endpoint)
		if err != nil {
			return nil, err
		}
		return slowConn{conn, &r.resets}, nil
	}
	c := cluster.Client(client.WithTrace(w), client.WithDialOptions(grpc.WithContextDialer(dial)))
	users, err := c.Keyed(t.Context(), "users")
	if err != nil {
		t.Fatal(err)
	}
	return users, func() error { return errors.Join(c.Close(t.Context()), w.Close()) }
}

// decide asks until a request for a key is admitted, or the cluster denies it.
func (r *run) decide(t *testing.T, users *client.KeyedLimiter, key int) {
	ctx, cancel := context.WithTimeout(t.Context(), decideTimeout)
	defer cancel()
	for {
		d, err := users.For(fmt.Sprint("user", key)).Decide(ctx, 1)
		if err == nil && d.Verdict == client.Allowed {
			r.admitted[key].Add(1)
			break
		}
		if err == nil && d.Verdict == client.Denied && isResponding(users) {
			break
		}
		r.failed.Add(1)
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			t.Errorf("key %d got no verdict: %s, %v", key, d.Verdict, err)
			return
		}
	}
	n, at := r.decided.Add(1), r.killAt.Load()
	if n >= at && at <= int64(r.kills)*r.killEvery() && r.killAt.CompareAndSwap(at, at+r.killEvery()) {
		r.kill <- struct{}{}
	}
}

// isResponding reports whether the cluster responds to a limiter. If it does not, the limiter
// repeats a key's earlier denial, which is no verdict on this request: the lost response may have
// granted it, and that credit is refunded for the caller's next attempt.
func isResponding(users *client.KeyedLimiter) bool {
	s := users.Status()
	return !s.Unavailable && s.LastError == nil
}

// judge compares what the callers were told with the limits, and with the trace.
func (r *run) judge(t *testing.T, opts twin.Options) {
	total, wrong := int64(0), 0
	for key := range r.admitted {
		n := r.admitted[key].Load()
		if total += n; n != limit {
			wrong++
		}
	}
	if wrong > 0 {
		t.Errorf("%d keys did not admit exactly %d", wrong, limit)
	}
	files, err := trace.Files(r.dir)
	if err != nil {
		t.Fatal(err)
	}
	report, err := twin.Check(files, opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%d keys admitted %d, %d directly; %d epochs, %d credits refunded, %d calls "+
		"without a verdict; the trace is %s", len(r.admitted), total, report.DirectAdmissions,
		report.Epochs, report.Returned, r.failed.Load(), report.Verdict)
	if report.Verdict != twin.Valid || report.Credits != total {
		t.Errorf("the trace is %s with %d credits: %v %v", report.Verdict, report.Credits,
			report.Violation, report.Reasons)
	}
	if report.DirectAdmissions < total/2 || report.Epochs <= int64(r.kills) {
		t.Errorf("want mostly direct admissions, and an epoch after each of %d kills", r.kills)
	}
}
