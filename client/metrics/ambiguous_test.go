package metrics_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/client/metrics"
)

func TestAmbiguousLimitsCanBeScraped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := clienttest.NewCoordinator(budget.Budget{Name: "b", Limits: []budget.Limit{
			{Metric: "m", Amount: 10, Per: 24 * time.Hour},
			{Metric: "m", Amount: 20, Align: budget.AlignDay},
		}})
		defer cluster.Close()
		c := cluster.Client()
		_, err := c.Limiter(t.Context(), "b")
		if err != nil {
			t.Fatal(err)
		}
		registry := prometheus.NewRegistry()
		registry.MustRegister(metrics.Of(c))
		if _, err := registry.Gather(); err != nil {
			t.Error(err)
		}
	})
}
