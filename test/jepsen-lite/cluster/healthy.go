package cluster

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/test/jepsen-lite/tracefile"
	"github.com/leased-io/leased/trace"
)

// Healthy is a run on three nodes without faults. Messages take a millisecond, and clocks drift by
// up to 0.5 %.
type Healthy struct {
	Seed   uint64
	Budget budget.Budget
	// Length is the expected duration of the workload. Its context ends ten minutes later.
	Length time.Duration
	// OnAdmit, if it is set, receives each admit event of the trace and the number of its process.
	// A direct decision has one such event for each of its charges.
	OnAdmit func(process int, e *trace.Event)
	// OnNodeEvent, if it is set, receives the events of one node in the order of its trace.
	OnNodeEvent func(e *trace.Event)
}

// Connect returns a new client for the process with the given number, which must be unique. The
// client records a trace, and is closed when the workload returns. It is safe for concurrent use.
type Connect func(process int, opts ...client.Option) (*client.Client, error)

// Run calls workload in a synctest bubble, and returns the trace checker's report. It ends the test
// if the cluster or a client fails, or if the trace is not valid.
func (h Healthy) Run(t *testing.T, workload func(context.Context, Connect)) *twin.Report {
	t.Helper()
	dir, processByRecorder := t.TempDir(), map[string]int{}
	var err error
	synctest.Test(t, func(*testing.T) { err = h.run(dir, processByRecorder, workload) })
	files, listErr := trace.Files(dir)
	if err = errors.Join(err, listErr); err != nil {
		t.Fatalf("seed %d: %v", h.Seed, err)
	}
	checked, err := twin.Check(files, twin.Options{})
	if err != nil {
		t.Fatalf("seed %d: %v", h.Seed, err)
	}
	if checked.Verdict != twin.Valid {
		t.Fatalf("seed %d: %s", h.Seed, describeReport(checked))
	}
	if h.OnAdmit != nil {
		err := walkAdmissions(files, func(header, e *trace.Event) {
			h.OnAdmit(processByRecorder[header.Recorder], e)
		})
		if err != nil {
			t.Fatalf("seed %d: %v", h.Seed, err)
		}
	}
	if h.OnNodeEvent != nil {
		err := tracefile.Walk(files, trace.RoleNode, func(header, e *trace.Event) {
			if header.Recorder == checked.Nodes[0] {
				h.OnNodeEvent(e)
			}
		})
		if err != nil {
			t.Fatalf("seed %d: %v", h.Seed, err)
		}
	}
	return checked
}

// run starts the nodes, creates the budget, calls workload and stops everything.
func (h Healthy) run(
	dir string, processByRecorder map[string]int, workload func(context.Context, Connect),
) (err error) {
	o := Options{Seed: h.Seed, Nodes: 3, DriftPPM: 5_000, Latency: time.Millisecond,
		Loads: []Load{{Budget: h.Budget}}}
	start := time.Now()
	clock := trace.Clock{Name: "virtual", Now: func() int64 {
		return int64(time.Since(start)) + clockStart
	}}
	ctx, cancel := context.WithTimeout(context.Background(), h.Length+10*waitTimeout)
	defer cancel()
	c, err := startNodes(ctx, o, clock, dir)
	c.clockPausesOff.Store(true)
	defer func() {
		err = errors.Join(err, c.stop(ctx))
		pause(context.Background(), waitTimeout) // until Raft's pending calls have timed out
	}()
	if err != nil {
		return err
	}
	a, err := newAdmin(c)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, a.client.Close(ctx)) }()
	if err := a.ensure(ctx); err != nil {
		return err
	}
	var mu sync.Mutex
	var processes []*process
	workload(ctx, func(i int, opts ...client.Option) (*client.Client, error) {
		mu.Lock()
		defer mu.Unlock()
		p, err := newProcess(c, i, 0, opts...)
		if err != nil {
			return nil, err
		}
		processes, processByRecorder[p.name] = append(processes, p), i
		return p.client, nil
	})
	var wg sync.WaitGroup
	errs := make([]error, len(processes))
	for i, p := range processes {
		wg.Go(func() { errs[i] = errors.Join(p.client.Close(ctx), p.writer.Close()) })
	}
	wg.Wait()
	return errors.Join(errs...)
}
