package fsm

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// besideAHoarder has one tenant ask for all there is, again and again, and return nothing. It
// returns how many of another one's asks for one credit were denied in each window. That one makes
// 1,000 a window, which is less than its half of 2,500, from the middle of a window on.
func besideAHoarder(t *testing.T, version Version, random bool) (denied []int) {
	t.Helper()
	const windows, ticks, calls = 8, 2000, 1000
	l := budget.Limit{Metric: "m", Amount: 2.5 * calls, Per: 5 * time.Second}
	s := newState(upgradeTo(version),
		Command{PutBudget: &PutBudget{Budget: sharedBudget(l, budget.Sharing{})}})
	hoarder := s.applyAt(0, teamSession("hoarder", ""))[0].Session
	other := s.applyAt(0, teamSession("other", ""))[0].Session
	seq := uint64(0)
	ask := func(at budget.Instant, session lease.SessionID, want budget.Credits) (granted bool) {
		seq++
		return s.applyAt(at, askFor(session, seq, s.last.Revision, 1, want))[0].Code == CodeDone
	}
	rng := rand.New(rand.NewPCG(1, 1))
	denied = make([]int, windows)
	for n := range windows * ticks {
		at := budget.Instant(n) * budget.Instant(l.Per/ticks)
		ask(at, hoarder, l.Amount)
		calling := n%(ticks/calls) == 0
		if random {
			calling = rng.IntN(ticks) < calls
		}
		if calling && n > ticks/2 && !ask(at, other, 1) {
			denied[n/ticks]++
		}
	}
	return denied
}

// TestBesideAHoarder: a tenant that wants less than its part finds it at any time, from the first
// window on after the one in which it came. The hoarder once had all that was left in the last 32nd
// of each window. And for ten windows the other one was believed to want twice what it had got.
func TestBesideAHoarder(t *testing.T) {
	for _, random := range []bool{false, true} {
		before := besideAHoarder(t, version5, random)
		if slices.Max(before[1:]) < 500 {
			t.Errorf("random %t: by the rules before, denied %v", random, before)
		}
		now := besideAHoarder(t, version6, random)
		t.Logf("random %t: denied %v, and before version 6 %v", random, now, before)
		sum := 0
		for _, n := range now[1:] {
			sum += n
		}
		most := 0
		if random { // its demand may grow by a tenth from one window to the next
			most = 10 * len(now)
		}
		if sum > most {
			t.Errorf("random %t: denied %v of 1,000 a window, want %d at most", random, now, most)
		}
	}
}
