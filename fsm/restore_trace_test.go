package fsm

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// tracedSite is a cluster whose sink takes no preambles.
type tracedSite struct {
	t      *testing.T
	fsm    *FSM
	now    budget.Instant
	events []trace.Event
}

func (c *tracedSite) do(command Command) Result {
	c.t.Helper()
	s := c.fsm.state
	done := c.fsm.Apply(logOf(c.t, s.index+1, s.term,
		Entry{Epoch: s.epoch, Stamp: c.now, Commands: []Command{command}}))
	c.now = done.T
	return done.Results[0]
}

func (c *tracedSite) take(n budget.Credits) bool {
	c.t.Helper()
	open := c.do(sessionOn("b", "k"))
	return c.do(Command{Acquire: &lease.Request{Session: open.Session, Seq: 1,
		Revision: open.Revision, Asks: []lease.Ask{{Need: n, Want: n}}}}).Code == CodeDone
}

// check returns the violation in the trace, with further events in its last entry.
func (c *tracedSite) check(planted ...trace.Event) error {
	c.t.Helper()
	sink, check := checkedTrace(c.t)
	for _, e := range slices.Concat(c.events, planted) {
		sink(e)
	}
	return check()
}

// restoreTraced restores a backup with 70 of 100 credits leased into an older cluster, which has
// granted all of a limit of its own.
func restoreTraced(t *testing.T, limit budget.Limit, wait bool) *tracedSite {
	t.Helper()
	lost := newSite(t, "a", disasterDate, hundredOf(limit))
	lost.take("k", 70)
	c := &tracedSite{t: t, now: budget.Instant(1000 * time.Hour)}
	c.fsm = NewFSM(func(e trace.Event) { c.events = append(c.events, e) })
	c.fsm.Apply(logOf(t, 1, 1, Entry{Open: true}))
	c.do(Command{Upgrade: &Upgrade{LatestVersion, backupID('b')[:ClusterIDLen]}})
	c.do(hundredOf(budget.Limit{Per: 7 * time.Hour}))
	if !c.take(100) {
		t.Fatal("the new cluster grants nothing before the restore")
	}
	for _, command := range uploadOf(snapshotOf(t, lost.state()), 'a', wait) {
		if res := c.do(command); res.Code != CodeDone {
			t.Fatalf("restore: got %+v", res)
		}
	}
	return c
}

// TestTraceOfARestore: the checker accepts what a restored limit grants, but no grant while it is
// closed, and none beyond the backup's usage.
func TestTraceOfARestore(t *testing.T) {
	for name, limit := range limitsOfAllKinds() {
		for _, wait := range []bool{false, true} {
			t.Run(fmt.Sprint(name, wait), func(t *testing.T) {
				c := restoreTraced(t, limit, wait)
				opensIn := c.fsm.state.Recovery(c.now).OpensIn
				excess := trace.Event{Kind: trace.KindGrant, Session: 1 << 50, Lease: 1 << 50, Key: "k",
					Limit: c.fsm.state.budgets["b"].states[0].Serial(), Amount: 2, TTL: 1}
				if granted := c.take(30); granted != (opensIn == 0) || c.take(1) {
					t.Fatalf("granted %t, and opens in %v", granted, opensIn)
				}
				if c.check(excess) == nil {
					t.Errorf("a planted grant is no violation; the limit opens in %v", opensIn)
				}
				c.now = c.now.Add(opensIn)
				for range 12 {
					for c.take(10) {
					}
					c.now = c.now.Add(max(limit.Per, time.Second) / 5)
				}
				if err := c.check(); err != nil {
					t.Error(err)
				}
			})
		}
	}
}
