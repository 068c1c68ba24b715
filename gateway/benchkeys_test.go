package gateway_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/prices"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/testcluster"
)

const (
	// benchKeys are configured, of benchTeams teams. Callers use openStreams of them.
	benchKeys  = 10_000
	benchTeams = 20
)

// virtualKeyGateway starts a gateway as a platform team would: it has virtual keys, a dollar budget
// for each team, its deployment's rate limits, metrics and an access log. Its cluster is one node
// in another process.
func virtualKeyGateway(b *testing.B, upstream *url.URL) way {
	b.Helper()
	must := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	c := testcluster.New(b, testcluster.Config{Mode: testcluster.Subprocess, Nodes: 1}).Client()
	for _, spec := range []budget.Budget{
		{Name: "teams", Keyed: true, Template: "{team}", Limits: []budget.Limit{
			{Metric: dialect.Microdollars, Amount: 1e12, Per: 30 * 24 * time.Hour}}},
		{Name: "upstream", Limits: []budget.Limit{
			{Metric: dialect.Requests, Kind: budget.KindSliding, Amount: 1e9, Per: time.Minute},
			{Metric: dialect.Tokens, Kind: budget.KindSliding, Amount: 1e12, Per: time.Minute}}},
	} {
		_, err := c.Admin().PutBudget(b.Context(), spec)
		must(err)
	}
	keys, tokens := make([]access.VirtualKey, benchKeys), make([]string, benchKeys)
	for i := range keys {
		keys[i], tokens[i] = admin.NewVirtualKey(fmt.Sprint("key-", i))
		keys[i].Labels = map[string]string{"team": fmt.Sprint("team-", i%benchTeams)}
	}
	must(c.Admin().CreateVirtualKeys(b.Context(), keys, nil))

	openai, err := dialect.Named("openai")
	must(err)
	cfg := gateway.DefaultConfig()
	cfg.Client, cfg.VirtualKeys, cfg.Limits = c, true, []gateway.Limit{{Budget: "teams"}}
	cfg.Deployments = []gateway.Deployment{{Name: "upstream", Upstream: upstream, Provider: openai,
		Budget: "upstream", Key: func() string { return "sk-0123456789abcdefghijklmnopqrstuvwxyz" }}}
	cfg.Registerer = prometheus.NewRegistry()
	cfg.AccessLog = slog.New(slog.NewJSONHandler(io.Discard, nil))
	cfg.Prices, err = prices.Parse("prices.yaml", []byte("prices: [{model: m, input: 2, output: 8}]"))
	must(err)
	g, err := gateway.Open(b.Context(), cfg)
	must(err)
	server := httptest.NewServer(g)
	b.Cleanup(func() {
		server.Close()
		must(g.Close(context.WithoutCancel(b.Context())))
	})
	testcluster.Eventually(b, "readiness", func() bool { return g.Ready(b.Context()) == nil })
	return way{url: server.URL, keys: tokens[:openStreams]}
}
