package queuedepth

import (
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/transport/leasedv1"
)

func TestCompactBoundsThePositionError(t *testing.T) {
	for _, n := range []int{1, MaxGroups, MaxGroups + 1, 2 * MaxGroups, 5000} {
		var exact groups
		for i := range n {
			exact = append(exact, group{time.Unix(int64(i), 0), 1})
		}
		compacted := exact.compact(MaxGroups)
		for i, g := range exact {
			got := compacted.arrivedBy(g.arrived)
			if len(compacted) > MaxGroups || got <= i || got > min(n, i+1+n/MaxGroups) {
				t.Fatalf("call %d of %d: got position %d from %d groups", i+1, n, got, len(compacted))
			}
		}
	}
}

func TestTableIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var table Table
		depth := &leasedv1.QueueDepth{Groups: make([]*leasedv1.QueueGroup, MaxGroups), Backlog: 1}
		const perOwner = maxOwnerBytes / (entryBytes + MaxGroups*groupBytes)
		for owner := range 5 {
			key := strconv.Itoa(owner)
			for source := range uint64(perOwner + 1) {
				table.Put(Owner{Tenant: uint64(owner)}, source, Account{}, key, depth)
			}
			got := table.Get(Account{}, key, nil).GetBacklog()
			if owner < maxTableBytes/maxOwnerBytes && got != perOwner || table.bytes > maxTableBytes {
				t.Errorf("owner %d: got %d entries, want %d; %d bytes", owner, got, perOwner, table.bytes)
			}
		}
		time.Sleep(TTL) //nolint:forbidigo // virtual time
		table.Put(Owner{}, 0, Account{}, "", nil)
		if table.bytes != 0 || len(table.accounts) != 0 || len(table.owners) != 0 {
			t.Errorf("%d bytes of %d owners have not expired", table.bytes, len(table.owners))
		}
	})
}

func TestTrackerWithoutCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := NewTracker(func() (leasedv1.QueuesClient, error) { return nil, errors.New("down") })
		defer tracker.Close(t.Context())
		var first, second Ticket
		behind := tracker.Join(Account{}, &second, nil)
		tracker.Join(Account{}, &first, behind).Leave()
		if behind.Leave(); first.Position() != 1 || second.Position() != 2 {
			t.Errorf("got positions %d and %d, want 1 and 2", first.Position(), second.Position())
		}
		for i := range maxQueues {
			tracker.Join(Account{Budget: strconv.Itoa(i)}, nil, nil).Leave()
		}
		count := func() int { return len(tracker.filter(func(*queue, time.Time) bool { return true })) }
		full := count()
		//nolint:forbidigo // virtual time
		if time.Sleep(reportInterval); full != maxQueues || count() != 0 {
			t.Errorf("got %d queues and then %d, want %d and 0", full, count(), maxQueues)
		}
	})
}
