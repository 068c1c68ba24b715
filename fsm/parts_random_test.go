package fsm

import (
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/testseed"
)

// TestPredictionsWithParts applies random asks, grants, resets and edits. The predicted time of a
// need must be exact, and the predicted balance must not depend on the entries in between, which
// drop idle accounts, tables of parts and retired limits.
func TestPredictionsWithParts(t *testing.T) {
	for seed := range testseed.Range(t, uint64(sample(400))) {
		r, open := rand.New(rand.NewPCG(seed, 0)), sessionOn("b", "")
		s := newState(upgradeTo(LatestVersion), randomRegionalEdit(r), open, open, open)
		for step := range 40 {
			s.applyAt(s.t, randomPartsCommand(r, s))
			if err := Check(s); err != nil {
				t.Fatalf("%s=%d, step %d: %v", testseed.Env, seed, step, err)
			}
			l, need := s.budgets["b"].states[0], 1+budget.Credits(r.IntN(40))
			if at := l.ReadyAt("", need, s.t); l.PartsAt(s.t) > 0 &&
				(l.Available("", at) < need || at > s.t && l.Available("", at-1) >= need) {
				t.Fatalf("%s=%d, step %d: %+v has %d and then %d at %d, want %d", testseed.Env, seed, step,
					l.Spec(), l.Available("", at-1), l.Available("", at), at, need)
			}
			pause := time.Duration(r.Int64N(1 << (22 + r.IntN(13))))
			want := l.Available("", s.t.Add(4*pause))
			for range 4 {
				s.applyAt(s.t.Add(pause))
			}
			if got := l.Available("", s.t); got != want {
				t.Fatalf("%s=%d, step %d: %+v has %d, want %d", testseed.Env, seed, step, l.Spec(), got, want)
			}
		}
	}
}

func randomRegionalEdit(r *rand.Rand) Command {
	kinds := []budget.Kind{budget.KindBucket, budget.KindSliding, budget.KindWindow, budget.KindSlots}
	l := budget.Limit{Metric: "m", Kind: kinds[r.IntN(2<<r.IntN(2))], Amount: 40 << r.IntN(3),
		Per: time.Second << r.IntN(2)}
	if l.Refills() {
		l.Burst = 40 << r.IntN(3)
	}
	c := put("b", l)
	if l.Timed() {
		c.PutBudget.Budget.Regional = budget.Regional{Survive: time.Second, Percent: 25 << r.IntN(3)}
	}
	return c
}

func randomPartsCommand(r *rand.Rand, s *State) Command {
	n := 1 + budget.Credits(r.IntN(40))
	req := &lease.Request{Session: 1 + lease.SessionID(r.IntN(3)), Seq: s.index,
		Revision: s.budgets["b"].revision}
	switch choice := r.IntN(12); {
	case choice == 0:
		return randomRegionalEdit(r)
	case choice == 1:
		return Command{Credit: &Credit{ID: strconv.FormatUint(s.index, 10), Budget: "b", Reset: true}}
	case choice < 7:
		req.Asks = []lease.Ask{{Need: n, Want: n, TTL: time.Duration(r.IntN(3)) * time.Second / 4}}
	default:
		req.Parts = []lease.PartsAsk{{Limit: s.last.Limit - r.Uint64N(4)/3, Need: n, Want: 2 * n,
			Keep: budget.Credits(r.IntN(3) * 20)}}
	}
	return Command{Acquire: req}
}
