package gateway_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/gateway/internal/spendwatch"
	"github.com/leased-io/leased/test/testcluster"
)

// watchedGateway limits each team to $10 in 5 minutes, and to $50 an hour for each model.
type watchedGateway struct {
	*gateway.Gateway
	t        *testing.T
	cluster  *testcluster.Cluster
	cfg      gateway.Config
	tokens   map[string]string // by team
	log      accessLog
	registry *prometheus.Registry
}

func newWatchedGateway(t *testing.T, options ...func(*watchedGateway)) *watchedGateway {
	g := &watchedGateway{t: t, cluster: testcluster.New(t, testcluster.Config{}),
		cfg: gateway.DefaultConfig(), tokens: map[string]string{}, log: make(accessLog, 1000),
		registry: prometheus.NewRegistry()}
	const metric = dialect.Microdollars
	g.cluster.Put(
		budget.Budget{Name: "team", Keyed: true, Template: "{team}",
			Limits: []budget.Limit{{Metric: metric, Amount: 10e6, Per: 5 * time.Minute}}},
		budget.Budget{Name: "model", Keyed: true, Template: "{team}/{model}", Parent: "team",
			Limits: []budget.Limit{{Metric: metric, Amount: 50e6, Per: time.Hour, Kind: "sliding"}}},
		budget.Budget{Name: "provider", Limits: []budget.Limit{
			{Metric: metric, Amount: 99e6, Per: time.Hour},
			{Metric: "requests", Amount: 9, Per: time.Hour}}})
	openai, _ := dialect.Named("openai")
	c := &g.cfg
	c.Client, c.VirtualKeys, c.Base = g.cluster.Client(), true, &keyedUpstream{}
	c.Prices, c.Limits = flatPrices{}, []gateway.Limit{{Budget: "model"}}
	c.SpendAlertPercent = 80
	c.Logger, c.Registerer = slog.New(slog.NewTextHandler(g.log, nil)), g.registry
	for _, name := range []string{"a", "b"} {
		c.Deployments = append(c.Deployments, gateway.Deployment{Name: name, Budget: "provider",
			Upstream: &url.URL{Scheme: "https", Host: "provider.invalid"}, Provider: openai,
			Key: func() string { return "provider-key" }})
	}
	for _, team := range []string{"red", "red2", ""} {
		key, token := admin.NewVirtualKey("key" + team)
		if g.tokens[team] = token; team != "" {
			key.Labels = map[string]string{"team": team}
		}
		g.must(c.Client.Admin().CreateVirtualKeys(t.Context(), []access.VirtualKey{key}, nil))
	}
	for _, option := range options {
		option(g)
	}
	var err error
	g.Gateway, err = gateway.Open(t.Context(), *c)
	g.must(err)
	t.Cleanup(func() { _ = g.Close(context.Background()) })
	return g
}

func (g *watchedGateway) must(err error) {
	if g.t.Helper(); err != nil {
		g.t.Fatal(err)
	}
}

func (g *watchedGateway) reserve(team string, dollars int64) (settle func(dollars int64)) {
	id, all := client.NewReservationID(), g.cfg.Client.Reservations()
	_, err := all.TryReserve(g.t.Context(), id, "model",
		client.Cost{dialect.Microdollars: dollars * 1e6},
		client.WithLabels(map[string]string{"team": team, "model": "m"}))
	g.must(err)
	return func(dollars int64) {
		_, err := all.Settle(g.t.Context(), id, client.Cost{dialect.Microdollars: dollars * 1e6})
		g.must(err)
	}
}

// wantSpend checks the spend route once its cache has expired.
func (g *watchedGateway) wantSpend(team string, status int, want ...string) {
	g.t.Helper()
	<-time.After(time.Second)
	r, w := httptest.NewRequest("GET", "/-/leased/spend", nil), httptest.NewRecorder()
	r.Header.Set("X-Api-Key", g.tokens[team])
	g.ServeHTTP(w, r)
	var report spendwatch.Report
	g.must(json.Unmarshal(w.Body.Bytes(), &report))
	var got []string
	for _, b := range report.Budgets {
		if b.Shared { // the gateway's own limiter may hold a lease on it
			got = append(got, fmt.Sprintf("%s, shared: %s - %s", b.Budget, b.Limit, b.Spent))
			continue
		}
		got = append(got, fmt.Sprintf("%s %v: %s - %s - %s = %s", b.Budget, b.Labels,
			b.Limit, b.Spent, b.Reserved, b.Remaining))
		if in := time.Until(b.ResetsAt); b.Spent != "0.00" && (in < time.Minute || in > 2*time.Hour) {
			g.t.Errorf("%s resets in %s", b.Budget, in)
		}
	}
	if w.Code != status || !slices.Equal(got, want) {
		g.t.Errorf("got %d %q, want %d %q\n%s", w.Code, got, status, want, w.Body)
	}
}

// wantAlerts checks the new warnings and the firing series after several checks.
func (g *watchedGateway) wantAlerts(warnings int, want ...string) {
	g.t.Helper()
	<-time.After(45 * time.Second)
	logged := 0
	for len(g.log) > 0 {
		logged += strings.Count(<-g.log, "reached the alert threshold")
	}
	families, err := g.registry.Gather()
	g.must(err)
	var got []string
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if name, ok := strings.CutPrefix(f.GetName(), "leased_gateway_spend_alert_"); ok {
				got = append(got, fmt.Sprint(name, " ", m.GetGauge().GetValue()))
			}
			for _, l := range m.GetLabel() { // anyone can read metrics, and they once named the teams
				if strings.HasPrefix(l.GetValue(), "red") {
					g.t.Errorf("%s names the account %s", f.GetName(), l.GetValue())
				}
			}
		}
	}
	if logged != warnings || !slices.Equal(got, want) {
		g.t.Errorf("got %d warnings and %q, want %d and %q", logged, got, warnings, want)
	}
}

func TestKeyReadsOnlyItsOwnSpend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const shared = "provider, shared: 99.00 - 0.00"
		g := newWatchedGateway(t)
		g.reserve("red2", 1)(1)
		g.wantSpend("no key", http.StatusUnauthorized)
		g.wantSpend("", http.StatusOK, shared)
		g.wantSpend("red", http.StatusOK,
			"model map[model:* team:red]: 50.00 - 0.00 - 0.00 = 50.00",
			"team map[team:red]: 10.00 - 0.00 - 0.00 = 10.00", shared)
		settle := g.reserve("red", 4)
		g.wantSpend("red", http.StatusOK,
			"model map[model:m team:red]: 50.00 - 0.00 - 4.00 = 46.00",
			"team map[team:red]: 10.00 - 0.00 - 4.00 = 6.00", shared)
		settle(13)
		g.wantSpend("red", http.StatusOK,
			"model map[model:m team:red]: 50.00 - 13.00 - 0.00 = 37.00",
			"team map[team:red]: 10.00 - 13.00 - 0.00 = 0.00", shared)
		g.cluster.DisconnectClients()
		g.wantSpend("red", http.StatusServiceUnavailable)
		g.cluster.Heal()
	})
}

func TestSpendAlertFiresOncePerAccountAndPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newWatchedGateway(t)
		g.reserve("red2", 7)(7)
		settle := g.reserve("red", 10)
		g.wantAlerts(0) // a reservation is not spend
		settle(8)
		g.wantAlerts(1, "accounts 1", "ratio 0.8")
		_, err := g.cfg.Client.Admin().SetLimit(t.Context(), "team",
			admin.LimitSetting{Metric: dialect.Microdollars, Key: "red2", Amount: 7e6})
		g.must(err)
		g.wantAlerts(1, "accounts 2", "ratio 1")
		g.cluster.DisconnectClients()
		g.wantAlerts(0, "accounts 2", "ratio 1")
		g.cluster.Heal()
		<-time.After(2 * time.Minute) // into the next window
		g.wantAlerts(0)
		g.reserve("red", 9)(9)
		g.wantAlerts(1, "accounts 1", "ratio 0.9")
		g.cfg.SpendAlertPercent = 95
		g.must(g.Reload(t.Context(), g.cfg))
		g.wantAlerts(0)
	})
}

// The status showed the gateway's traffic to callers without a virtual key.
func TestStatusNeedsAVirtualKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newWatchedGateway(t)
		<-time.After(5 * time.Second) // the gateway loads the virtual keys
		for token, want := range map[string]int{"": 401, "wrong": 401, g.tokens["red"]: 200} {
			r, w := httptest.NewRequest("GET", "/-/leased/status", nil), httptest.NewRecorder()
			r.Header.Set("X-Api-Key", token)
			g.ServeHTTP(w, r)
			if w.Code != want || strings.Contains(w.Body.String(), `"calls"`) != (want == 200) {
				t.Errorf("token %q: got %d %s, want %d", token, w.Code, w.Body, want)
			}
		}
	})
}

func TestResponsesShowDollars(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, w := newWatchedGateway(t), httptest.NewRecorder()
		r := httptest.NewRequest("POST", "/v1/chat/completions",
			strings.NewReader(`{"model":"m","max_tokens":5}`))
		r.Header.Set("X-Api-Key", g.tokens["red"])
		g.ServeHTTP(w, r)
		if h := w.Header(); h.Get("X-Leased-Limit-Dollars") != "10.00" ||
			!strings.HasPrefix(h.Get("X-Leased-Remaining-Dollars"), "9.99") {
			t.Errorf("got %d %v %s", w.Code, h, w.Body)
		}
	})
}
