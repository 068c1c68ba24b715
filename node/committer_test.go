package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport"
)

// sleep has n propose cmd, and its committer fall asleep between reading the stamp and appending
// it. It returns once that is so, with the answer to come and the way to wake the committer.
func sleep(t *testing.T, n *Node, cmd fsm.Command) (answer <-chan fsm.Result, wake func()) {
	t.Helper()
	asleep, woken := make(chan struct{}), make(chan struct{})
	n.committer.afterStamp = func() {
		n.committer.afterStamp = nil // this once; the hook is the committer's own
		close(asleep)
		<-woken
	}
	wake = sync.OnceFunc(func() { close(woken) })
	t.Cleanup(wake) // before the node is killed, which waits for the committer
	result := make(chan fsm.Result, 1)
	go func() {
		r, err := service{n}.Propose(t.Context(), cmd)
		if err != nil {
			t.Errorf("a proposal that slept: %v", err)
		}
		result <- r
	}()
	<-asleep
	return result, wake
}

// TestGroupCommit: what arrives while an entry is in flight is one entry.
func TestGroupCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtual(t, 1, nil)
		n := c.leader("")
		openHolder(t, n, 100)
		open := fsm.Command{OpenSession: &fsm.OpenSession{Budget: "b"}}
		_, release := sleep(t, n, open)
		before := n.Status()
		var callers sync.WaitGroup
		for range 300 {
			callers.Go(func() { propose(t, n, open) })
		}
		synctest.Wait()
		release()
		callers.Wait()
		after := n.Status()
		if got := after.Applied - before.Applied; got != 2 {
			t.Errorf("%d entries, want 2", got)
		}
		if got := after.Counts.Sessions - before.Counts.Sessions; got != 301 {
			t.Errorf("%d sessions, want 301", got)
		}
	})
}

// TestEachCallerOfAnEntryGetsItsOwnResult: requests that share an entry keep their results apart.
func TestEachCallerOfAnEntryGetsItsOwnResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, 1, nil).leader("")
		var holders []*holder
		for range 5 {
			holders = append(holders, openHolder(t, n, 100))
		}
		_, release := sleep(t, n, fsm.Command{OpenSession: &fsm.OpenSession{Budget: "b"}})
		var callers sync.WaitGroup
		for i, h := range holders {
			callers.Go(func() {
				want := budget.Credits(i + 1)
				got := propose(t, n, h.ask(want))
				if len(got.Grants) != 1 || got.Grants[0].Amount != want {
					t.Errorf("got %+v, want a grant of %d", got.Grants, want)
				}
			})
		}
		synctest.Wait()
		release()
		callers.Wait()
	})
}

// TestStampFollowsEveryArrival: an entry's stamp is not older than its last command (R1).
func TestStampFollowsEveryArrival(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, 1, nil).leader("")
		openHolder(t, n, 100)
		open := fsm.Command{OpenSession: &fsm.OpenSession{Budget: "b"}}
		_, release := sleep(t, n, open)
		var callers sync.WaitGroup
		for range 2 {
			time.Sleep(10 * time.Millisecond) //nolint:forbidigo // in a synctest bubble
			callers.Go(func() { propose(t, n, open) })
		}
		synctest.Wait()
		arrived := n.committer.leadership.current.Load().now()
		release()
		callers.Wait()
		if got := n.Status().T; got < arrived {
			t.Errorf("cluster time is %d after a command that arrived at %d", got, arrived)
		}
	})
}

// TestTwoEntriesAreUnderWay: a caller does not wait for the entry of another one, which may be long
// on its way. No more than two are.
func TestTwoEntriesAreUnderWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtual(t, 3, nil)
		n := c.leader("")
		h := openHolder(t, n, 100)
		synctest.Wait()
		c.cut(n.ID()) // nothing is committed any more
		before := n.raft.LastIndex()
		var callers sync.WaitGroup
		for i, want := range []uint64{1, 2, 2} {
			callers.Go(func() {
				ctx := transport.WithCaller(t.Context(), transport.Caller{Name: fmt.Sprint(i)})
				if _, err := (service{n}).Propose(ctx, h.ask(1)); err == nil {
					t.Error("an entry was committed without a majority")
				}
			})
			synctest.Wait()
			if got := n.raft.LastIndex() - before; got != want {
				t.Errorf("after %d calls %d entries are under way, want %d", i+1, got, want)
			}
		}
		n.Kill()
		callers.Wait()
	})
}

// TestQueueIsBounded: beyond maxQueued callers are refused, and one who leaves the queue is
// surely not proposed.
func TestQueueIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtual(t, 1, nil)
		n := c.leader("")
		openHolder(t, n, 100)
		open := fsm.Command{OpenSession: &fsm.OpenSession{Budget: "b"}}
		_, release := sleep(t, n, open)
		before := n.Status()

		ctx, leave := context.WithCancel(t.Context())
		var leavers, stayers sync.WaitGroup
		for range maxQueued / 2 {
			leavers.Go(func() {
				_, err := service{n}.Propose(ctx, open)
				if !errors.Is(err, transport.ErrOverloaded) {
					t.Errorf("left the queue: got %v, want ErrOverloaded", err)
				}
			})
			stayers.Go(func() { propose(t, n, open) })
		}
		synctest.Wait()
		_, err := service{n}.Propose(t.Context(), open)
		if !errors.Is(err, transport.ErrOverloaded) {
			t.Errorf("queue is full: got %v, want ErrOverloaded", err)
		}
		leave()
		leavers.Wait()
		release()
		stayers.Wait()
		after := n.Status()
		if got := after.Counts.Sessions - before.Counts.Sessions; got != maxQueued/2+1 {
			t.Errorf("%d sessions, want %d", got, maxQueued/2+1)
		}
		// One held entry, and the queue in entries of at most maxBatch.
		const most = 2 + maxQueued*openSessionWeight/maxBatch
		if got := after.Applied - before.Applied; got > most {
			t.Errorf("%d entries, want at most %d", got, most)
		}
	})
}

// TestStopDrains: what is queued when a node is stopped is committed and answered.
func TestStopDrains(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtual(t, 1, nil)
		n := c.leader("")
		openHolder(t, n, 100)
		open := fsm.Command{OpenSession: &fsm.OpenSession{Budget: "b"}}
		_, release := sleep(t, n, open)
		var callers sync.WaitGroup
		for range 10 {
			callers.Go(func() { propose(t, n, open) })
		}
		synctest.Wait()
		stopped := make(chan error, 1)
		go func() { stopped <- n.Stop(t.Context()) }()
		synctest.Wait()
		release()
		callers.Wait()
		if err := <-stopped; err != nil {
			t.Error(err)
		}
	})
}

// TestKillDoesNotWaitForAMajority: an entry that can no longer commit does not hold up a Kill.
func TestKillDoesNotWaitForAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtual(t, 3, nil)
		n := c.leader("")
		h := openHolder(t, n, 100)
		c.cut(n.ID())
		outcome := make(chan error, 1)
		go func() {
			_, err := service{n}.Propose(t.Context(), h.ask(1))
			outcome <- err
		}()
		synctest.Wait()
		began := time.Now()
		n.Kill()
		if took := time.Since(began); took > time.Second {
			t.Errorf("killed after %s", took)
		}
		if err := <-outcome; !errors.Is(err, transport.ErrOutcomeUnknown) {
			t.Errorf("got %v, want ErrOutcomeUnknown", err)
		}
		n.Kill()
		if err := n.Stop(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// TestErrorsOfRaft: only an entry that surely was not appended is told to have no effect.
func TestErrorsOfRaft(t *testing.T) {
	for _, tc := range []struct{ err, want error }{
		{raft.ErrNotLeader, transport.ErrNotLeader},
		{raft.ErrLeadershipTransferInProgress, transport.ErrNotLeader},
		{raft.ErrEnqueueTimeout, transport.ErrOverloaded},
		{raft.ErrLeadershipLost, transport.ErrOutcomeUnknown},
		{raft.ErrRaftShutdown, transport.ErrOutcomeUnknown},
		{raft.ErrAbortedByRestore, transport.ErrOutcomeUnknown},
		{errors.New("disk is full"), transport.ErrOutcomeUnknown},
	} {
		if got := outcomeOf(tc.err); !errors.Is(got, tc.want) {
			t.Errorf("%v: got %v, want %v", tc.err, got, tc.want)
		}
	}
}

// TestEntriesReachTheFollowers: thousands of large budgets that were put at once once came to one
// entry of more than a hundred megabytes. No follower could receive it in time, so that nothing was
// ever committed again.
func TestEntriesReachTheFollowers(t *testing.T) {
	long := func(i int) string { return strings.Repeat("x", budget.MaxNameLen-3) + fmt.Sprint(100+i) }
	b := budget.Budget{Name: long(0), Sharing: &budget.Sharing{By: "team"}}
	for i := range budget.MaxLimits {
		b.Limits = append(b.Limits, budget.Limit{Metric: long(i), Amount: 1, Per: time.Minute})
	}
	for i := range budget.MaxWeights {
		b.Weights = append(b.Weights, budget.Weight{Metric: long(i % 16), Cost: long(i), Times: 1})
	}
	for i := range budget.MaxShares {
		b.Sharing.Weights = append(b.Sharing.Weights, budget.Portion{Tenant: long(i) + long(i), N: 2})
		b.Sharing.Guaranteed = append(b.Sharing.Guaranteed,
			budget.Portion{Tenant: long(i) + long(i), N: 1})
	}
	if err := b.Canonical().Validate(); err != nil {
		t.Fatal(err)
	}
	c := newCommitter(nil, recorder{})
	for range maxQueued {
		put := fsm.Command{PutBudget: &fsm.PutBudget{Budget: b}}
		c.queue.add(transport.Caller{}, &proposal{cmds: []fsm.Command{put}, weight: weightOf(&put, 1)})
	}
	entry := fsm.Entry{Epoch: 1}
	for _, p := range c.queue.take(false) {
		entry.Commands = append(entry.Commands, p.cmds...)
	}
	data, err := fsm.EncodeEntry(entry)
	if err != nil {
		t.Fatal(err)
	}
	if len(data) > 4<<20 {
		t.Errorf("%d budgets come to an entry of %d bytes", len(entry.Commands), len(data))
	}
}
