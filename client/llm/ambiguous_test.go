package llm_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/client/llm"
)

func TestPauseSkipsAmbiguousLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := clienttest.NewCoordinator(budget.Budget{Name: "b", Limits: []budget.Limit{
			{Metric: "requests", Amount: 10, Per: 24 * time.Hour},
			{Metric: "requests", Amount: 20, Align: budget.AlignDay},
			{Metric: "requests", Amount: 30, Per: 48 * time.Hour},
		}})
		defer cluster.Close()
		c := cluster.Client()
		_, err := llm.Pause(t.Context(), c.Admin(), "b", "", time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		got, err := c.Admin().GetBudget(t.Context(), "b", "")
		if err != nil || len(got.Overrides) != 1 || got.Overrides[0].Limit != 2 {
			t.Errorf("got %+v, %v; want an override of the last limit", got.Overrides, err)
		}
	})
}
