package admission

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/clienttest"
)

func TestLayoutOfDoesNotAllocate(t *testing.T) {
	coordinator := clienttest.NewCoordinator(
		budget.Budget{Name: "api", Limits: []budget.Limit{{Metric: "calls", Amount: 1, Per: time.Hour}}},
		budget.Budget{Name: "users", Keyed: true,
			Limits: []budget.Limit{{Metric: "calls", Amount: 1, Per: time.Hour}}})
	defer coordinator.Close()
	c := coordinator.Client()
	api, err := c.Limiter(t.Context(), "api")
	if err != nil {
		t.Fatal(err)
	}
	users, err := c.Keyed(t.Context(), "users")
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range []limiter{api, users.For("ann")} {
		if n := testing.AllocsPerRun(1000, func() { layoutOf(l) }); n > 0 {
			t.Errorf("%T: got %v allocations, want 0", l, n)
		}
	}
}
