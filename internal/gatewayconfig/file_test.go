package gatewayconfig

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/gateway"
)

func TestParse(t *testing.T) {
	f, err := Parse(filepath.Join("etc", "gateway.yaml"), []byte("\ufeff"+`
listen: ":80"
tls: {cert_file: c, key_file: k}
access_log: stdout
max_wait: 0s
labels: {user: "header:X-User"}
deployments:
  - {name: a, upstream: "https://api.anthropic.com", key_file: a.key, response_timeout: 1m}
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
		len(b.APIs) != 1 || !f.Routes[0].RoundRobin ||
		f.Limits[0].MissingLabel != gateway.MissingLabelSkip {
		t.Errorf("got %+v", f)
	}
}

func TestInvalidFiles(t *testing.T) {
	const one = "deployments: [{name: a, upstream: \"http://a\"}]\n"
	for _, tt := range [][2]string{
		{"", "g.yaml: is empty"},
		{"# nothing\n", "g.yaml: is empty"},
		{"[1]", "a mapping of listen"},
		{"listen: [", "g.yaml: "},
		{one + "---\n" + one, "more than one YAML document"},
		{"listen: :80", "deployments"},
		{"deployments: []", "1 or more"},
		{one + "limit: []", `g.yaml:2:1: "limit"`},
		{one + "limit: []", "did you mean limits?"},
		{one + "limits:", "a list"},
		{one + one, "a duplicate"},
		{one + "listen: 8080", "host:port"},
		{one + "authentication: tokens", "virtual-keys"},
		{one + "max_wait: 5", "a duration"},
		{one + "tls: {cert_file: c}", "tls.key_file"},
		{one + "labels: {model: \"header:X\"}", "does not set itself"},
		{one + "labels: {team: X-Team}", "header:NAME"},
		{one + "routes: [{models: gpt, deployments: [a]}]", "routes[0].models"},
		{one + "limits: [{budget: b, models: []}]", "limits[0].models"},
		{"deployments: [{name: a, upstream: \"http://a\", key: sk-secret}]", `deployments[0]."key"`},
		{"deployments: [{name: a, upstream: \"http://u:sk-secret@a b\"}]", "deployments[0].upstream"},
		{"deployments: [{name: a, upstream: \"http://a\", key_file: k, key_env: K}]", "a second key"},
		{"deployments: [&a {name: a, upstream: \"http://a\"}, *a]", "deployments[1]"},
		{strings.Repeat("#", MaxBytes+1), "larger than"},
	} {
		_, err := Parse("g.yaml", []byte(tt[0]))
		if err == nil || !strings.Contains(err.Error(), tt[1]) || strings.Contains(err.Error(), "sk-") {
			t.Errorf("%.80s: got %v, want %s", tt[0], err, tt[1])
		}
	}
}
