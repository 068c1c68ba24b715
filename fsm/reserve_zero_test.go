package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// TestReservationOfZero: a cost of 0 needs no credits, and usage that its settlement reports is
// charged as an overrun. Such a reservation used to be refused as invalid.
func TestReservationOfZero(t *testing.T) {
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket} {
		limit := func(metric string, amount budget.Credits) budget.Limit {
			return budget.Limit{Metric: metric, Amount: amount, Per: time.Hour, Kind: kind}
		}
		child := put("b", limit("in", 100), limit("out", 100))
		child.PutBudget.Budget.Parent = "up"
		w := newUsageWorld(t, put("up", limit("out", 1000)), child)
		reserve := func(id byte, in, out budget.Credits) Command {
			return Command{Reserve: &Reserve{ID: ReservationID{id}, Whom: OpenSession{Budget: "b"},
				Cost:     []Cost{{Name: "in", N: in}, {Name: "out", N: out}},
				Lifetime: time.Minute, TTL: time.Second}}
		}
		settle := func(id byte, out budget.Credits) {
			w.do(Command{Settle: &Settle{ID: ReservationID{id}, Used: []Cost{{Name: "out", N: out}}}})
		}
		w.do(reserve(1, 0, 100))
		w.do(reserve(2, 10, 0)) // although no output is left
		w.do(reserve(3, 0, 0))
		w.do(replacing(2, reserve(4, 20, 0)))
		settle(1, 10)
		settle(4, 30)
		own, _ := w.a.Budget("b", "")
		up, _ := w.a.Budget("up", "")
		got := [...]budget.Credits{own.Limits[0].Left, own.Limits[1].Left, up.Limits[0].Left}
		if want := [...]budget.Credits{80, 60, 960}; got != want {
			t.Errorf("%s: %v are left, want %v", kind, got, want)
		}
		w.want(UsageQuery{Budget: "up", By: ByHour}, "14T22  40")
		w.do(reserve(5, 0, 0))
		w.do(Command{DeleteBudget: &DeleteBudget{Name: "b"}})
		settle(5, 1)
		w.pass(time.Hour) // reservation 3 expires
	}
}
