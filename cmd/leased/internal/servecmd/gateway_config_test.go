package servecmd

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/pflag"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
	"github.com/leased-io/leased/test/testcluster"
)

// writeGatewayFiles writes a configuration and a budget file, and returns the first one's path.
func writeGatewayFiles(t *testing.T, dir, config, budgets string) string {
	t.Helper()
	clitest.WriteFile(t, filepath.Join(dir, "budgets.yaml"), []byte("budgets:\n- "+budgets+"\n"))
	clitest.WriteFile(t, filepath.Join(dir, "gateway.yaml"), []byte("budgets: budgets.yaml\n"+config))
	return filepath.Join(dir, "gateway.yaml")
}

func TestGatewayCheck(t *testing.T) {
	clitest.Offline(t)
	const (
		one   = "deployments: [{name: a, upstream: \"http://a\", budget: b}]\n"
		plain = "{name: b, limits: [{metric: requests, amount: 1, per: 1m}]}"
	)
	with := func(field string) string { return strings.Replace(one, "}", ", "+field+"}", 1) }
	dir := t.TempDir()
	for _, tt := range [][3]string{
		{one + "routes: [{models: [m], deployments: [z]}]", plain,
			`gateway.yaml:3:37: routes[0].deployments: "z" is unknown`},
		{one + `routes: [{models: ["g*"], deployments: [a]}, {models: [gpt], deployments: [a]}]`, plain,
			`"gpt" never applies`},
		{one + "limits: [{budget: b}]", plain, "charge it twice"},
		{one + "limits: [{budget: c}]",
			plain + "\n- " + strings.Replace(plain, "b,", "c, parent: b,", 1), `both charge "b"`},
		{with("provider: openia"), plain, "deployments[0].provider: did you mean openai?"},
		{with("key_file: absent"), plain, "deployments[0].key_file: open " + dir},
		{with("key_env: sk-secret"), plain, "deployments[0].key_env: must name an environment variable"},
		{with("forward_key: true"), plain, "would send virtual keys to the provider"},
		{strings.Replace(one, "//a", "//a?key=sk-secret", 1), plain, "only a scheme, a host and a path"},
		{with("provider: openia"), plain + "\n- {name: c}", "budgets[1].limits: missing"},
		{one + "prices: absent", plain, "prices: "},
		{one, strings.Replace(plain, "requests", "microdollars", 1), "requires a price file"},
		{one, strings.Replace(plain, "requests", "tokns", 1), `no request uses the metric "tokns"`},
		{one + "authentication: none", strings.Replace(plain, "b,", `b, key: "{team}",`, 1),
			`needs the label "team"`},
	} {
		got := leased(t, "", "gateway", "--check", "--config", writeGatewayFiles(t, dir, tt[0], tt[1]))
		got.WantError(t, cli.ExitUsage, "(?s).*"+regexp.QuoteMeta(tt[2])+".*")
		if strings.Contains(got.Err, "sk-secret") {
			t.Errorf("the error shows a key: %s", got.Err)
		}
	}
	file := writeGatewayFiles(t, dir, one+"limits: [{budget: elsewhere}]", plain)
	if got := leased(t, "", "gateway", "--check", "--config", file); got.Code != 0 ||
		!strings.Contains(got.Out, `budget "elsewhere" is not checked`) {
		t.Errorf("got %+v", got)
	}
	leased(t, "", "gateway", "--config", file, "--rpm=1").WantError(t, cli.ExitUsage,
		"--rpm cannot be combined with --config.*")
}

// TestGatewayRepeatedFlags checks that a repeated flag is an error. If the last value won silently,
// all API keys could share one account.
func TestGatewayRepeatedFlags(t *testing.T) {
	clitest.Offline(t)
	for _, flags := range [][]string{
		{"--each=key", "--each=model"}, {"--upstream=http://b"}, {"--rpm=1", "--rpm=2"},
	} {
		args := append([]string{"gateway", "--check", "--upstream=http://a"}, flags...)
		leased(t, "", args...).WantError(t, cli.ExitUsage, "--[a-z]+ is repeated, but takes one value.*")
	}
}

// TestGatewayConfigInDocs checks the first configuration and budget file of the manual.
func TestGatewayConfigInDocs(t *testing.T) {
	clitest.Offline(t)
	dir := t.TempDir()
	page := string(clitest.ReadFiles(t, "../../../../docs/llm/configuration.md"))
	for _, m := range regexp.MustCompile("(?s)```yaml\n# (\\w+.yaml)\n(.*?)```").
		FindAllStringSubmatch(page, -1) {
		clitest.WriteFile(t, filepath.Join(dir, m[1]), []byte(m[2]))
	}
	for _, name := range []string{"OPENAI_API_KEY", "AZURE_OPENAI_API_KEY", "ANTHROPIC_API_KEY"} {
		t.Setenv(name, "sk-test")
	}
	got := leased(t, "", "gateway", "--check", "--config", filepath.Join(dir, "gateway.yaml"))
	if got.Code != 0 || strings.Contains(got.Out, "not checked") {
		t.Errorf("got %+v", got)
	}
}

func TestGatewayReload(t *testing.T) { clitest.InCluster(t, testGatewayReload) }

func testGatewayReload(t *testing.T, c *testcluster.Cluster) {
	const budgets = "{name: b, parent: p, limits: [{metric: requests, amount: 100, per: 1h}]}\n" +
		"- {name: p, limits: [{metric: requests, amount: 200, per: 1h}]}"
	dir := t.TempDir()
	write := func(name, more, budgets string) string {
		return writeGatewayFiles(t, dir, "authentication: none\n"+more+
			"\ndeployments: [{name: "+name+", upstream: \"http://provider\", budget: b}]", budgets)
	}
	gateways := make([]gatewayFlags, 3)
	var starts sync.WaitGroup
	for i := range gateways { // they race to create the budgets
		f := &gateways[i]
		f.cfg = gateway.DefaultConfig()
		f.addFlags(pflag.NewFlagSet("", pflag.ContinueOnError), strings.Join(c.Endpoints(), ","))
		f.cfg.Logger = slog.New(slog.DiscardHandler)
		f.cfg.Base = provider.Pipe(t, provider.New(provider.Config{}))
		f.configFile = write("first", "", budgets)
		if err := f.parse(); err != nil {
			t.Fatal(err)
		}
		client := c.Client()
		t.Cleanup(func() { _ = f.closeGateway(context.Background()) })
		starts.Go(func() {
			if _, err := f.newServer(t.Context(), client); err != nil {
				t.Error(err)
			}
		})
	}
	if starts.Wait(); t.Failed() {
		return
	}
	f := &gateways[0]
	for _, step := range []struct {
		name, more, budgets, serves string
		amount                      budget.Credits
	}{
		{"second", "", strings.Replace(budgets, "100", "7", 1), "second", 7},
		{"third", "unknown: field", budgets, "second", 7},
		{"third", "listen: :1", budgets, "second", 7},
		{"third", "limits: [{budget: absent}]", strings.ReplaceAll(budgets, " p,", " new,"), "second", 7},
		{"third", "", strings.Replace(budgets, "parent: p", "parent: absent", 1), "second", 7},
		{"third", "", budgets, "third", 100},
	} {
		write(step.name, step.more, step.budgets)
		f.reloadAndReport(t.Context(), io.Discard)
		w := httptest.NewRecorder()
		f.gateway.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/v1/chat/completions",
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
