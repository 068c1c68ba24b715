package client

import (
	"testing"
	"testing/synctest"

	"github.com/leased-io/leased/client/internal/fake"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// A clock may show zero, and an admission at that reading is spent once like any other.
func TestAdmissionsAtZeroAreSpentOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fake.New(t, 1)
		f.Put("llm", perMinute("requests", 1000))
		l := stocked(t, f, newClient(t, f, WithClock(func() lease.Reading { return lease.Reading{} })))
		held := l.Status().Limits[0].Live
		for i := range budget.Credits(40) {
			want(t, l.Allow(), Allowed)
			want(t, l.AllowCost(Cost{"requests": 1}), Allowed)
			s, spent := l.Status(), 2*(i+1)
			if s.Limits[0].Live != held-spent || s.Counters.Admitted != uint64(1+spent) {
				t.Fatalf("%d of %d are live after %d admissions: %+v", s.Limits[0].Live, held, spent, s)
			}
		}
	})
}

func TestAdmittedPathsDoNotAllocate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		one := plenty(t, perMinute("requests", 1))
		three := plenty(t, perMinute("a", 1), perMinute("b", 1), perMinute("c", 1))
		cost := Cost{"a": 1, "b": 20, "c": 300}
		synctest.Wait() // background requests allocate
		for name, allow := range map[string]func() Decision{
			"Allow":     one.Allow,
			"AllowN":    func() Decision { return one.AllowN(7) },
			"AllowCost": func() Decision { return three.AllowCost(cost) },
			"Admit": func() Decision { // the map stays on the stack
				res, _ := three.Admit(t.Context(), Request{Cost: Cost{"a": 1, "b": 20}})
				return res.Decision
			},
		} {
			if got := testing.AllocsPerRun(1000, func() { want(t, allow(), Allowed) }); got != 0 {
				t.Errorf("%s: got %v allocations, want 0", name, got)
			}
		}
	})
}
