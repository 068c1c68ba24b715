package gatewayserver

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
	"github.com/leased-io/leased/test/testcluster"
)

func newConfig() Config {
	c := Config{Gateway: gateway.DefaultConfig(), IsSet: func(string) bool { return false }}
	c.Listen, c.Gateway.Logger = "127.0.0.1:0", slog.New(slog.DiscardHandler)
	return c
}

// newRemote returns a server for a cluster that is not embedded.
func newRemote(t *testing.T, c Config) *Server {
	t.Helper()
	s, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	s.isRemote = true
	return s
}

func writeFile(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestReload(t *testing.T) { synctest.Test(t, testReload) }

func testReload(t *testing.T) {
	c := testcluster.New(t, testcluster.Config{})
	const budgets = "{name: b, parent: p, limits: [{metric: requests, amount: 100, per: 1h}]}\n" +
		"- {name: p, limits: [{metric: requests, amount: 200, per: 1h}]}"
	dir := t.TempDir()
	write := func(name, more, budgets string) {
		writeFile(t, filepath.Join(dir, "budgets.yaml"), []byte("budgets:\n- "+budgets))
		writeFile(t, filepath.Join(dir, "gateway.yaml"), []byte("budgets: budgets.yaml\n"+
			"authentication: none\n"+more+
			"\ndeployments: [{name: "+name+", upstream: \"http://provider\", budget: b}]"))
	}
	write("first", "", budgets)
	servers := make([]*Server, 3)
	var starts sync.WaitGroup
	for i := range servers { // they race to create the budgets
		cfg := newConfig()
		cfg.File = filepath.Join(dir, "gateway.yaml")
		cfg.Gateway.Base = provider.Pipe(t, provider.New(provider.Config{}))
		s, own := newRemote(t, cfg), c.Client()
		servers[i] = s
		t.Cleanup(func() { _ = s.closeGateway(context.Background()) })
		starts.Go(func() {
			if err := s.openGateway(t.Context(), own); err != nil {
				t.Error(err)
			}
		})
	}
	if starts.Wait(); t.Failed() {
		return
	}
	s := servers[0]
	for _, step := range []struct {
		name, more, budgets, serves string
		amount                      budget.Credits
	}{
		{"second", "", strings.Replace(budgets, "100", "7", 1), "second", 7},
		{"third", "unknown: field", budgets, "second", 7},
		{"third", "listen: :1", budgets, "second", 7},
		{"third", "limits: [{budget: absent}]", strings.ReplaceAll(budgets, " p,", " new,"),
			"second", 7},
		{"third", "", strings.Replace(budgets, "parent: p", "parent: absent", 1), "second", 7},
		{"third", "", budgets, "third", 100},
	} {
		write(step.name, step.more, step.budgets)
		if err := s.reload(t.Context()); (err == nil) != (step.serves == step.name) {
			t.Errorf("%+v: got %v", step, err)
		}
		w := httptest.NewRecorder()
		s.gateway.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/v1/chat/completions",
			strings.NewReader(`{"model":"m"}`)))
		if got := w.Header().Get(gateway.DeploymentHeader); got != step.serves {
			t.Errorf("%+v: deployment %q responds with %s", step, got, w.Body)
		}
		all, err := c.Client().Admin().Budgets(t.Context())
		if err != nil || len(all) != 2 || all[0].Budget.Limits[0].Amount != step.amount {
			t.Errorf("%+v: the cluster has %+v, %v", step, all, err)
		}
	}
}

func TestEachMustFitTheBudget(t *testing.T) { synctest.Test(t, testEachMustFitTheBudget) }

func testEachMustFitTheBudget(t *testing.T) {
	c := testcluster.New(t, testcluster.Config{})
	start := func(each string, rpm int64) error {
		cfg := newConfig()
		cfg.ShortForm = ShortForm{Upstream: "http://provider", Budget: "llm", Each: each, RPM: rpm}
		s := newRemote(t, cfg)
		defer func() { s.budgetSync.close() }()
		return s.openGateway(t.Context(), c.Client())
	}
	for _, rpm := range []int64{100, 7, 100} { // an edit of the flag, and its rollback
		if err := start("org=header:X-Org,team=key", rpm); err != nil {
			t.Fatal(err)
		}
		st, err := c.Client().Admin().GetBudget(t.Context(), "llm", "")
		if err != nil || st.Budget.Template != "{org}/{team}" ||
			int64(st.Budget.Limits[0].Amount) != rpm {
			t.Errorf("--rpm %d: got %+v, %v", rpm, st.Budget, err)
		}
	}
	for _, each := range []string{"key", "org=key", "org=key,team=key,user=key"} {
		if err := start(each, 0); !errors.Is(err, client.ErrInvalid) ||
			!strings.Contains(err.Error(), "labels.") {
			t.Errorf("--each %s: got %v", each, err)
		}
	}
}

// The flags were ignored if another source had created the budget.
func TestFlagsEditTheBudgetOfAnotherSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.New(t, testcluster.Config{})
		c.Put(budget.Budget{Name: "llm", Template: "{team}", Limits: []budget.Limit{
			{Metric: "requests", Amount: 5, Per: time.Minute},
			{Metric: "tokens", Amount: 9, Per: time.Hour}}})
		for _, step := range []struct {
			each      string
			rpm, want int64
		}{{"", 7, 5}, {"org=key", 7, 5}, {"header:X-Team", 7, 7}, {"header:X-Team", 8, 8}} {
			cfg := newConfig()
			cfg.ShortForm = ShortForm{Upstream: "http://provider", Budget: "llm", Each: step.each,
				RPM: step.rpm}
			s := newRemote(t, cfg)
			err := s.openGateway(t.Context(), c.Client())
			s.budgetSync.close()
			st, _ := c.Admin().GetBudget(t.Context(), "llm", "")
			if b := st.Budget; (err == nil) != (step.want == step.rpm) || b.Template != "{team}" ||
				len(b.Limits) != 2 || int64(b.Limits[0].Amount) != step.want {
				t.Errorf("%+v: got %+v and %v", step, b, err)
			}
		}
	})
}
