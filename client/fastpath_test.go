package client

import (
	"testing"
	"testing/synctest"

	"github.com/leased-io/leased/client/internal/fake"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// A clock may show zero, and an admission at that reading is spent once like any other.
func TestAdmissionsAtZeroAreSpentOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fake.New(t, 1)
		f.Put("llm", perMinute("requests", 100))
		f.Grant = func(_, left budget.Credits) budget.Credits { return left }
		l := open(t, newClient(t, f, WithClock(func() lease.Reading { return lease.Reading{} })), "llm")
		for range 60 {
			want(t, l.Allow(), Allowed)
			want(t, l.AllowCost(Cost{"requests": 1}), Allowed)
			if s := l.Status(); s.Limits[0].Live+budget.Credits(s.Counters.Admitted) != 100 {
				t.Fatalf("%d live after %d admissions of 100", s.Limits[0].Live, s.Counters.Admitted)
			}
			if l.Status().Counters.Admitted == 80 {
				return
			}
		}
		t.Error("fewer than 80 admissions were counted")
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
		} {
			if got := testing.AllocsPerRun(1000, func() { want(t, allow(), Allowed) }); got != 0 {
				t.Errorf("%s: got %v allocations, want 0", name, got)
			}
		}
	})
}
