package metricsdoc

import (
	"context"
	"log/slog"
	"net/url"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leased-io/leased/agent"
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin/backupschedule"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/internal/overview"
	"github.com/leased-io/leased/node/daemon"
	"github.com/leased-io/leased/node/internal/metrics"
)

// collect returns the metrics of every component. The agent's include the client's.
func collect(t *testing.T) catalog {
	cluster := clienttest.NewCoordinator(budget.Budget{Name: "api", Limits: []budget.Limit{
		{Metric: "requests", Amount: 10, Per: time.Hour}}})
	t.Cleanup(cluster.Close)
	c := cluster.Client()
	backups := prometheus.NewRegistry()
	backups.MustRegister(must(backupschedule.New(backupschedule.Config{Dir: t.TempDir()})))

	all := catalog{}
	for _, registry := range []*prometheus.Registry{
		nodeRegistry(), gatewayRegistry(t, c), agentRegistry(t, c), backups,
	} {
		all.add(t, registry)
	}
	return all
}

// nodeRegistry returns the metrics of a node whose state has every optional series.
func nodeRegistry() *prometheus.Registry {
	var regional metrics.Limit
	regional.Parts = 1
	return metrics.New(func() metrics.Look {
		return metrics.Look{Limits: []metrics.Limit{regional}, Denials: []overview.Denial{{Shadow: true}},
			CertificateExpiry: time.Unix(1, 0), Sizes: map[string]fsm.LeaseSizes{"requests": {}},
			Drifts: map[string]float64{"n2": 0}, Refused: map[string]uint64{"rate": 0},
			Memory: metrics.Memory{Accounts: metrics.Store{Capacity: 1, Budgets: []fsm.BudgetMemory{{}}}}}
	}).Registry()
}

func gatewayRegistry(t *testing.T, c *client.Client) *prometheus.Registry {
	registry, config := prometheus.NewRegistry(), gateway.DefaultConfig()
	config.Logger, config.Registerer = slog.New(slog.DiscardHandler), registry
	config.Upstream = must(url.Parse("https://provider.invalid")) // it gets no request
	config.Provider = must(dialect.Named("openai"))
	config.Client, config.Limiter = c, must(c.Limiter(t.Context(), "api"))
	g := must(gateway.New(config))
	stopAtEnd(t, g.Close)
	return registry
}

func agentRegistry(t *testing.T, c *client.Client) *prometheus.Registry {
	config := agent.DefaultConfig()
	config.Logger, config.EnvoyDir = slog.New(slog.DiscardHandler), "testdata/envoy"
	a := must(agent.New(config))
	var host daemon.Config
	a.Configure(&host)
	stopAtEnd(t, must(host.Open(t.Context(), &daemon.Daemon{}, c)))
	return a.Registry()
}

func stopAtEnd(t *testing.T, stop func(context.Context) error) {
	t.Cleanup(func() {
		if err := stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
}
