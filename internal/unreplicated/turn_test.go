package unreplicated

import (
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// The memory for sessions that never retry is bounded, even if a bucket denies more sessions than
// it can serve. Their turns once moved ever further into the future, and none expired.
func TestTurnsAreBounded(t *testing.T) {
	for _, c := range []struct {
		sessions lease.SessionID
		interval budget.Instant // between turns; one session arrives per nanosecond
		most     int
	}{{100 * minSweep, 1, minSweep}, {maxTurns, 1000, maxTurns}} {
		turns := NewTurns(nil)
		for id := range c.sessions {
			at := 10 + c.interval*budget.Instant(id)
			turns.bySession[id] = turn{at: at}
			turns.byAccount[AccountID{Limit: uint64(id)}] = schedule{last: at}
			turns.sweepLocked(budget.Instant(id))
			if n := turns.sizeLocked(); n > c.most {
				t.Fatalf("got %d entries, want at most %d", n, c.most)
			}
		}
	}
}

// Denied once held the lock of the turns while it waited for the state's lock. So the grants of one
// log entry waited until the next entry was applied.
func TestTurnsAreUnlockedWhileAnEntryIsApplied(t *testing.T) {
	state := &fakeState{limit: budget.Limit{Metric: "m", Kind: budget.KindBucket, Amount: 1,
		Per: time.Second, Burst: 1}.Adopt(budget.Limit{})}
	turns := NewTurns(state)
	state.mu.Lock()
	var denial sync.WaitGroup
	denial.Go(func() { turns.Denied(&lease.Request{Session: 1}, 1, &lease.Denial{RetryAfter: 1}) })
	unlocked := true
	for range 1000 {
		runtime.Gosched()
		if unlocked = unlocked && turns.mu.TryLock(); unlocked {
			turns.mu.Unlock()
		}
	}
	state.mu.Unlock()
	denial.Wait()
	if !unlocked || len(turns.bySession) != 1 {
		t.Errorf("got unlocked %t and %d turns, want true and 1", unlocked, len(turns.bySession))
	}
}
