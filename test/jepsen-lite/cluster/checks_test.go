package cluster

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

// short is a run that is over soon, with one budget and a few holders.
func short() Options {
	return Options{
		Seed: 1, Nodes: 3, Holders: 3,
		Loads:    []Load{{Budget: requests("b", 60, 2*time.Second), Cost: 2, Demand: 50}},
		DriftPPM: 5_000, Length: 10 * time.Second, Silence: time.Second,
		Failover: 20 * time.Second, Threshold: 20, Trailing: leastTrailing,
		Latency: time.Millisecond,
	}
}

// TestAudit: a trace that does not have what a process was told is noticed, either way, and so is
// one with more than that of a process that died.
func TestAudit(t *testing.T) {
	told := map[string]ledger{"p0": {credits: 5}, "p1": {credits: 3, open: 2, died: true}}
	for _, test := range []struct {
		name   string
		traced map[string]ledger
		want   string
	}{
		{"same", map[string]ledger{"p0": {credits: 5}, "p1": {credits: 3, open: 2}}, ""},
		{"a dead process's end is missing", map[string]ledger{"p0": {credits: 5}}, ""},
		{"less", map[string]ledger{"p0": {credits: 4}}, "p0 was told 5"},
		{"more", map[string]ledger{"p0": {credits: 6}}, "p0 was told 5"},
		{"more of the dead", map[string]ledger{"p0": {credits: 5}, "p1": {credits: 4}}, "p1 was told 3"},
		{"open", map[string]ledger{"p0": {credits: 5, open: 1}}, "p0 was told 5"},
	} {
		err := audit(told, test.traced)
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want %q", test.name, err, test.want)
		}
	}
}

// inCluster runs f with a quiet cluster and its admin, in a bubble. It returns the trace checker's
// report, and fails the test on a violation. The verdict may be unknown, since f need not admit
// anything.
func inCluster(t *testing.T, f func(ctx context.Context, c *nodes, a *admin)) *twin.Report {
	t.Helper()
	return inClusterWith(t, short(), f)
}

func inClusterWith(
	t *testing.T, o Options, f func(ctx context.Context, c *nodes, a *admin),
) *twin.Report {
	t.Helper()
	dir := traceDir(t)
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		clock := trace.Clock{Name: "virtual", Now: func() int64 {
			return int64(time.Since(begin)) + clockStart
		}}
		ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
		defer cancel()
		c, err := startNodes(ctx, o, clock, dir)
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := c.stop(ctx); err != nil {
				t.Error(err)
			}
			pause(context.Background(), waitTimeout)
		}()
		a, err := newAdmin(c)
		if err != nil {
			t.Fatal(err)
		}
		defer a.client.Close(ctx) //nolint:errcheck // nothing is held
		if err := a.ensure(ctx); err != nil {
			t.Fatal(err)
		}
		f(ctx, c, a)
	})
	var result Result
	err := result.checkTrace(dir, map[string]ledger{})
	if err != nil {
		t.Fatal(err)
	}
	if result.Trace.Verdict == twin.Invalid {
		t.Error(result)
	}
	return result.Trace
}

// TestVerify: a budget that is not as it was acknowledged is noticed, also when it is gone.
func TestVerify(t *testing.T) {
	inCluster(t, func(ctx context.Context, c *nodes, a *admin) {
		if err := settled(ctx, c, a); err != nil {
			t.Errorf("got %v, want nil", err)
		}
		other, err := c.connect("other")
		if err != nil {
			t.Fatal(err)
		}
		defer other.Close(ctx) //nolint:errcheck // nothing is held
		if _, err := other.Admin().PutBudget(ctx, requests("b", 7, time.Second)); err != nil {
			t.Fatal(err)
		}
		if err := a.verify(ctx); err == nil || !strings.Contains(err.Error(), "acknowledged was") {
			t.Errorf("changed by another: got %v", err)
		}
		if err := other.Admin().DeleteBudget(ctx, "b"); err != nil {
			t.Fatal(err)
		}
		if err := a.verify(ctx); err == nil || !strings.Contains(err.Error(), "unknown budget") {
			t.Errorf("deleted by another: got %v", err)
		}
		a.state[0].unsure = []budget.Budget{requests("b", 7, time.Second)}
		if _, err := other.Admin().PutBudget(ctx, a.state[0].unsure[0]); err != nil {
			t.Fatal(err)
		}
		if err := a.verify(ctx); err != nil {
			t.Errorf("as it may be: got %v, want nil", err)
		}
	})
}

// TestAgree: a disk that holds another entry than the others is noticed.
func TestAgree(t *testing.T) {
	inCluster(t, func(ctx context.Context, c *nodes, _ *admin) {
		upTo, err := c.converge(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if err := c.agree(upTo); err != nil {
			t.Errorf("got %v, want nil", err)
		}
		var entry raft.Log
		if err := c.disk("n3").store.GetLog(upTo, &entry); err != nil {
			t.Fatal(err)
		}
		real := entry
		entry.Data, err = fsm.EncodeEntry(fsm.Entry{Open: true})
		if err != nil {
			t.Fatal(err)
		}
		if err := c.disk("n3").store.StoreLog(&entry); err != nil {
			t.Fatal(err)
		}
		if err := c.agree(upTo); err == nil || !strings.Contains(err.Error(), "different states") {
			t.Errorf("another entry: got %v", err)
		}
		if err := c.disk("n3").store.StoreLog(&real); err != nil {
			t.Fatal(err)
		}
	})
}

// TestConverge: a replica that lags for good is noticed.
func TestConverge(t *testing.T) {
	inCluster(t, func(ctx context.Context, c *nodes, a *admin) {
		if _, err := c.converge(ctx); err != nil {
			t.Errorf("got %v, want nil", err)
		}
		follower := "n1"
		if c.leader() == follower {
			follower = "n2"
		}
		c.cut(follower)
		if err := a.put(ctx, 0, requests("b", 9, time.Second)); err != nil {
			t.Fatal(err)
		}
		if _, err := c.converge(ctx); err == nil {
			t.Error("a follower that was cut off: got nil")
		}
	})
}

// TestDeath: the trace of a process that died has no end, and what it held stays charged.
func TestDeath(t *testing.T) {
	inCluster(t, func(ctx context.Context, c *nodes, _ *admin) {
		p, err := newProcess(c, 0, 0)
		if err != nil {
			t.Fatal(err)
		}
		p.start(ctx)
		for ; ctx.Err() == nil; pause(ctx, look) {
			if l := p.held(); l != nil && l.Status().Counters.Admitted > 2 {
				break
			}
		}
		if err := p.die(c.wires); err != nil {
			t.Fatal(err)
		}
		data, err := os.ReadFile(filepath.Join(c.run.dir, "p0.jsonl"))
		if err != nil {
			t.Fatal(err)
		}
		text := string(data)
		if !strings.Contains(text, `"kind":"send"`) || strings.Contains(text, `"kind":"end"`) {
			t.Errorf("got a trace that ends in order, or has nothing:\n%s", data)
		}
	})
}
