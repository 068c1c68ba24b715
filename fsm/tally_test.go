package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// TestTally follows the credits of one limit, and of a replica that is restored on the way.
func TestTally(t *testing.T) {
	r := openReplicas(t)
	check := func(when string, s *State, want Tally) {
		t.Helper()
		if got := s.Tallies("b", s.t); len(got) != 1 || got[0] != want || s.Unaccounted() != 0 {
			t.Errorf("%s: got %+v, %d unaccounted, want %+v", when, got, s.Unaccounted(), want)
		}
	}
	r.at(t, 0, put("b", budget.Limit{Metric: "m", Amount: 100, Per: time.Minute}),
		sessionOn("b", ""), sessionOn("b", ""),
		ask(1, 1, 1, 10), ask(2, 1, 1, 20))
	check("granted", r.a, Tally{Granted: 30, Out: 30})
	r.at(t, 1, Command{Return: &Return{Session: 1, Returns: []lease.Return{{Lease: 1, Amount: 4}}}})
	check("returned", r.a, Tally{Granted: 30, Returned: 4, Spent: 6, Out: 20})
	check("restored", restored(t, r.a, nil), Tally{Granted: 26, Spent: 6, Out: 20})
	r.at(t, budget.Instant(time.Minute), ask(1, 2, 1, 5))
	check("in the next window", r.a, Tally{Granted: 35, Returned: 4, Spent: 6, Expired: 20, Out: 5})
	sizes := r.a.LeaseSizes()["m"]
	if sizes.Credits != 35 || sizes.Leases != [12]uint64{2: 2, 3: 1} {
		t.Errorf("got sizes %+v", sizes)
	}
	openAccount(r.a.ledger.Limit(1), "").Used-- // a bug: a credit that came back by itself
	if got := r.a.Unaccounted(); got != 1 {
		t.Errorf("%d credits are unaccounted for, want 1", got)
	}
}
