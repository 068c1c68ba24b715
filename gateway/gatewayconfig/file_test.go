package gatewayconfig

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/gateway"
)

const one = "deployments: [{name: a, upstream: \"http://a\"}]\n"

func TestParse(t *testing.T) {
	f, err := Parse(filepath.Join("etc", "gateway.yaml"), []byte("\ufeff"+`
listen: ":80"
tls: {cert_file: c, key_file: k}
access_log: stdout
max_wait: 0s
object_ids: encrypted
legacy_object_teams: [search]
labels: {user: "header:X-User"}
deployments:
  - {name: a, upstream: "https://api.anthropic.com", key_file: a.key, response_timeout: 1m,
     headers: {anthropic-workspace-id: w}}
  - {name: b, upstream: "http://b", provider: bedrock, aws: {}, rename: {x: y}, apis: [openai]}
routes: [{models: ["*"], deployments: [a, b], strategy: round-robin}]
limits: [{budget: spend, models: [o3], missing_label: skip}]
`))
	if err != nil {
		t.Fatal(err)
	}
	want := Server{Listen: ":80", TLSCert: filepath.Join("etc", "c"),
		TLSKey: filepath.Join("etc", "k"), AccessLog: "stdout", VirtualKeys: true}
	a, b := f.Deployments[0], f.Deployments[1]
	if f.Server != want || *f.MaxWait != 0 || f.Each.String() != "user=header:X-User" ||
		a.ProviderName != "anthropic" || a.KeyFile != filepath.Join("etc", "a.key") ||
		a.ResponseTimeout != time.Minute || b.AWSCredentials != "default" || b.Rename["x"] != "y" ||
		len(b.APIs) != 1 || !f.Routes[0].RoundRobin || a.Headers["anthropic-workspace-id"] != "w" ||
		f.Limits[0].MissingLabel != gateway.MissingLabelSkip ||
		len(f.LegacyObjectTeams) != 1 {
		t.Errorf("got %+v", f)
	}
}

// Durations had only Go's syntax, which must keep working beside that of budget files.
func TestDurations(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"1min": time.Minute, "2 hours": 2 * time.Hour, "1d": 24 * time.Hour, "0": 0, "+5s": 5e9,
		".5s": 5e8, "1m30s": 9e10, "250us": 25e4,
	} {
		f, err := Parse("g.yaml", []byte(one+"max_wait: "+text))
		if err != nil || *f.MaxWait != want {
			t.Errorf("%s: got %+v, %v, want %v", text, f, err, want)
		}
	}
}

func TestValidForms(t *testing.T) {
	for name, text := range map[string]string{
		"document markers": "%YAML 1.2\n---\n" + one + "---\n",
		"no spaces":        `deployments: [{name:a,upstream:"http://a"}]`,
		"JSON with tabs":   "{\n\t\"deployments\": [{\"name\": \"a\", \"upstream\": \"http://a\"}]\n}",
		"free text":        "deployments: [{name: Bob’s, upstream: \"http://a\", key_file: a\u00a0b}]",
		"colons in names":  one + "routes: [{models: [a, llama3:8b], deployments: [a]}]",
		"many routes": one + "routes:\n" +
			strings.Repeat("  - {models: [m], deployments: [a]}\n", 3000),
	} {
		if f, err := Parse("g.yaml", []byte(text)); err != nil || len(f.Deployments) != 1 {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestInvalidFiles(t *testing.T) {
	for _, tt := range [][2]string{
		{"", "g.yaml: is empty"},
		{"# nothing\n", "g.yaml: is empty"},
		{"[1]", "a mapping of listen"},
		{"listen: [", "unclosed bracket"},
		{one + "---\n" + one, "more than one YAML document"},
		{"listen: :80", "deployments"},
		{"deployments: []", "1 or more"},
		{one + "limit: []", `g.yaml:2:1: "limit"`},
		{one + "limit: []", "did you mean limits?"},
		{one + "limits:", "a list"},
		{one + "budgets: [{name: b}]", "use the path of a separate file with the budgets"},
		{one + one, "is repeated"},
		{one + "object_ids: plain", "object_ids: new objects always get encrypted IDs: remove"},
		{one + "legacy_object_teams: search", "a list"},
		{one + "listen: 8080", "host:port"},
		{one + "authentication: tokens", "virtual-keys"},
		{one + "max_wait: 5", "a duration"},
		{one + "spend_alert_percent: 0.8", "an integer in 0..100"},
		{one + "spend_alert_percent: 101", "an integer in 0..100"},
		{one + "tls: {cert_file: c}", "tls.key_file"},
		{one + "labels: {model: \"header:X\"}", "does not set itself"},
		{one + "labels: {team: X-Team}", "header:NAME"},
		{one + "routes: [{models: gpt, deployments: [a]}]", "routes[0].models"},
		{one + "limits: [{budget: b, models: []}]", "limits[0].models"},
		{"deployments: [{name: a, upstream: \"http://a\", key: sk-secret}]", `deployments[0]."key"`},
		{"deployments: [{name: a, upstream: \"http://u:sk-secret@a b\"}]", "deployments[0].upstream"},
		{"deployments: [{name: a, upstream: \"http://a\", key_file: k, key_env: K}]", "a second key"},
		{"deployments: [&a {name: a, upstream: \"http://a\"}, *a]", "deployments[1]"},
		{strings.Repeat("#", MaxBytes+1), "1048577 bytes or more"},
		// The file had its own reader, which passed or did not explain the mistakes of pasted text.
		{one + "limits: [{budget: b, models: [gpt-4o\u00a0]}]", "g.yaml:2:37: U+00A0"},
		{one + "limits: [{budget: b\u200b}]", "U+200B"},
		{one + "routes: [{models: [“gpt-4o”], deployments: [a]}]", "typographic quote"},
		{"deployments: [{name: a, upstream: \"http://a\", rename: {x\u00a0: y}}]", "U+00A0"},
		{"deployments: [{name: a, upstream: \"http://u:sk-secret@a/v1\\u00a0\"}]", "invisible"},
		{one + "limits:\n\t- budget: b", "g.yaml:3:1: found a tab"},
		{"```yaml\n" + one + "```\n", "code fence"},
		{one + "max_wait:5s\n", "missing space after the colon"},
		{one + "max_wait: 5", "could mean 5s or 5m"},
		{one + "max_wait: -1s", "a duration of 0 or more"},
	} {
		_, err := Parse("g.yaml", []byte(tt[0]))
		if err == nil || !strings.Contains(err.Error(), tt[1]) || strings.Contains(err.Error(), "sk-") {
			t.Errorf("%.80s: got %v, want %s", tt[0], err, tt[1])
		}
	}
}
