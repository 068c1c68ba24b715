package servecmd

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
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
