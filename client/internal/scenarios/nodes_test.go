package scenarios

import (
	"fmt"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/trace"
)

// nodesWorld is a cluster of three nodes, with networks and disks in memory. It records a trace.
type nodesWorld struct {
	*testcluster.Cluster
	operator *client.Client
	traces   string // their directory
	clock    trace.Clock
	clients  int // so far
}

// startNodes starts the cluster, which stops when the test ends, and traces into dir.
func startNodes(t *testing.T, dir string) World {
	t.Helper()
	began := time.Now().Add(-time.Second) // so that no instant is 0
	w := &nodesWorld{traces: dir,
		clock: trace.Clock{Name: "virtual", Now: func() int64 { return int64(time.Since(began)) }}}
	w.Cluster = testcluster.New(t, testcluster.Config{Nodes: 3, Configure: func(cfg *node.Config) {
		cfg.TraceDir, cfg.Run, cfg.TraceClock = dir, "run", w.clock
		cfg.TraceRotateEvery = 20
	}})
	w.operator = start(t, w).Client
	return w
}

func (w *nodesWorld) Put(t *testing.T, name string, limits ...budget.Limit) {
	t.Helper()
	b := budget.Budget{Name: name, Limits: limits}
	if _, err := w.operator.Admin().PutBudget(within(t, time.Minute), b); err != nil {
		t.Fatal(err)
	}
}

// Failover kills the leader.
func (w *nodesWorld) Failover(*testing.T) { w.Kill(w.Leader()) }

// CutMinority cuts the leader off: its log from the others', and the calls between them.
func (w *nodesWorld) CutMinority(*testing.T) (address string, heal func()) {
	leader := w.Leader()
	w.Isolate(leader)
	return w.Endpoint(leader), w.Heal
}

// Options have the client record what its limiters do.
func (w *nodesWorld) Options(t *testing.T) []client.Option {
	t.Helper()
	w.clients++
	name := fmt.Sprintf("client%d", w.clients)
	to, err := trace.Create(filepath.Join(w.traces, name+".jsonl"),
		trace.Event{Run: "run", Recorder: name, Role: trace.RoleFleet}, w.clock)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := to.Close(); err != nil {
			t.Error(err)
		}
	})
	return []client.Option{client.WithTrace(to)}
}

// Judge holds the trace against the model: refunds and debts included, each step must be allowed.
func (w *nodesWorld) Judge(t *testing.T) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(w.traces, "*.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	report, err := twin.Check(files, twin.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if report.Verdict == twin.Invalid {
		t.Errorf("the trace is invalid: %+v", *report.Violation)
	}
	t.Logf("%s: %d credits admitted, %v", report.Verdict, report.Credits, report.Reasons)
}

// TestOverThreeNodes is also what planted bugs of reservations must fail.
func TestOverThreeNodes(t *testing.T) {
	Run(t, startNodes)
}

// TestCallsOutlastTheirLeases needs a real state machine, which knows until when credits count.
func TestCallsOutlastTheirLeases(t *testing.T) {
	var w World
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		w = startNodes(t, dir)
		Outlasting(t, w)
	})
	w.Judge(t)
}
