package servecmd

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/leased-io/leased/agent"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/node/daemon"
)

// setEnvoyEnvironment sets the NAME=value pairs in text, and clears the agent's other variables.
func setEnvoyEnvironment(t *testing.T, text string) {
	for _, v := range EnvVars {
		t.Setenv(v.Name, "")
	}
	for pair := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(pair, "=")
		t.Setenv(name, value)
	}
}

func TestAgentListensOnLoopbackByDefault(t *testing.T) {
	agentSet, kitSet := NewAgent("").Flags(), NewThrottleKit("").Flags()
	for _, f := range []*pflag.Flag{agentSet.Lookup("http-listen"), agentSet.Lookup("listen"),
		agentSet.Lookup("node-listen"), kitSet.Lookup("host")} {
		if host, _, _ := strings.Cut(f.DefValue, ":"); host != "127.0.0.1" {
			t.Errorf("--%s is %q by default", f.Name, f.DefValue)
		}
	}
}

func TestAgentRejectsBadFlags(t *testing.T) {
	clitest.Offline(t)
	t.Chdir(t.TempDir())
	clitest.WriteFile(t, "bad.yaml", []byte("budgets:\n- {name: a, limit: []}\n"))
	const tls = "GRPC_SERVER_USE_TLS=1 GRPC_SERVER_TLS_CERT=c "
	for line, want := range map[string]string{
		"agent -f bad.yaml":                    "1m}]\nleased: bad.yaml:2:13: ",
		"agent -f none.yaml":                   "none.yaml: no such file",
		"agent --http-listen 8080":             `--http-listen is "8080": want host:port or unix:PATH`,
		"agent --listen unix:":                 `--listen is "unix:"`,
		"agent --metrics-listen x":             `--metrics-listen is "x"`,
		"agent --max-keys 0":                   "--max-keys: is 0",
		"agent --max-connections 0":            "--max-connections is 0",
		"agent --max-inline-limits -1":         "--max-inline-limits: is -1",
		"agent --tls-ca ca.crt":                "needs both --tls-cert and --tls-key",
		"agent --tls-cert c --tls-key k":       "certificate c with key k",
		"agent --tls-system-ca":                "--tls-system-ca needs --endpoints",
		"throttlekit":                          "--config is required",
		"throttlekit -c bad.yaml":              "bad.yaml",
		"throttlekit -c bad.yaml -p 65536":     "--port is 65536",
		"throttlekit -c bad.yaml --fail maybe": `--fail is "maybe": want open or closed`,
		"serve --http-api-listen 8080":         `--http-api-listen is "8080"`,

		"PORT=http":                   `PORT is "http": want a port number`,
		"GRPC_PORT=65536":             `GRPC_PORT is "65536"`,
		"SHADOW_MODE=yes":             `SHADOW_MODE is "yes": want true or false`,
		"NEAR_LIMIT_RATIO=NaN":        `NEAR_LIMIT_RATIO is "NaN"`,
		"NEAR_LIMIT_RATIO=80":         `NEAR_LIMIT_RATIO is "80"`,
		"GRPC_MAX_CONNECTION_AGE=-1h": `GRPC_MAX_CONNECTION_AGE is "-1h"`,
		"LIMIT_RESET_HEADER=a:b":      `LIMIT_RESET_HEADER is "a:b"`,
		"LOG_LEVEL=loud":              `LOG_LEVEL is "loud"`,
		"LOG_FORMAT=xml":              `LOG_FORMAT is "xml"`,

		"USE_PROMETHEUS=1 PROMETHEUS_ADDR=9090": `PROMETHEUS_ADDR is "9090"`,
		tls:                                     "GRPC_SERVER_TLS_KEY",

		tls + "GRPC_SERVER_TLS_KEY=k GRPC_CLIENT_TLS_SAN=a": "needs GRPC_CLIENT_TLS_CACERT",
	} {
		if strings.Contains(line, "=") {
			setEnvoyEnvironment(t, line)
			line = "agent --envoy-config none"
		}
		leased(t, "", strings.Fields(line)...).WantError(t, cli.ExitUsage,
			".*"+regexp.QuoteMeta(want)+".*")
	}
	if left, err := os.ReadDir("."); err != nil || len(left) != 1 {
		t.Errorf("the directory has %v, %v", left, err)
	}
}

// parseEnvoyEnvironment returns the configuration of an agent with an environment and flags.
func parseEnvoyEnvironment(t *testing.T, environment string, args ...string) *agentFlags {
	t.Helper()
	setEnvoyEnvironment(t, environment)
	f, flags := &agentFlags{cfg: agent.DefaultConfig()}, pflag.NewFlagSet("", pflag.ContinueOnError)
	f.cfg.Listeners = make([]agent.Listener, 2)
	flags.StringVar(&f.cfg.Listeners[0].Address, "http-listen", defaultAgentHTTP, "")
	flags.StringVar(&f.cfg.Listeners[1].Address, "listen", defaultAgentGRPC, "")
	f.addFlags(flags, "", "")
	if err := flags.Parse(args); err != nil {
		t.Fatal(err)
	}
	if err := f.readEnvoyEnvironment(flags); err != nil {
		t.Fatal(err)
	}
	return f
}

func TestEnvoyEnvironment(t *testing.T) {
	const all = "HOST=::1 PORT=1 GRPC_PORT=2 USE_PROMETHEUS=true PROMETHEUS_ADDR=localhost:3 " +
		"LOG_LEVEL=TRACE LOG_FORMAT=JSON"
	for _, c := range []struct{ environment, args, want string }{
		{"", "", "127.0.0.1:8080 127.0.0.1:8081  warn text"},
		{"GRPC_UDS=s GRPC_PORT=2 USE_PROMETHEUS=1", "", "127.0.0.1:8080 unix:s 127.0.0.1:9090 warn text"},
		{all, "", "[::1]:1 127.0.0.1:2 localhost:3 debug json"},
		{all + " GRPC_UDS=s", "--http-listen=unix:a --listen=unix:b --metrics-listen=unix:c " +
			"--log-level=info --log-format=text", "unix:a unix:b unix:c info text"},
	} {
		f := parseEnvoyEnvironment(t, c.environment, strings.Fields(c.args)...)
		got := strings.Join([]string{f.cfg.Listeners[0].Address, f.cfg.Listeners[1].Address,
			f.metricsListen, f.LogLevel, f.LogFormat}, " ")
		if got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}

	f := parseEnvoyEnvironment(t,
		`SHADOW_MODE=true QUOTA_MODE=1 STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT=True
		LIMIT_RESPONSE_HEADERS_ENABLED=true LIMIT_LIMIT_HEADER=L LIMIT_REMAINING_HEADER=R
		LIMIT_RESET_HEADER=T RESPONSE_DYNAMIC_METADATA=true NEAR_LIMIT_RATIO=0.5
		GRPC_MAX_CONNECTION_AGE=1m`)
	want := agent.Config{}.Envoy
	want.ShadowMode, want.QuotaMode, want.RefundOthers, want.Headers = true, true, true, true
	want.LimitHeader, want.RemainingHeader, want.ResetHeader = "L", "R", "T"
	want.DynamicMetadata, want.NearLimitRatio = true, 0.5
	if f.cfg.Envoy != want || f.cfg.MaxConnectionAge != time.Minute {
		t.Errorf("got %+v and %s", f.cfg.Envoy, f.cfg.MaxConnectionAge)
	}
}

// TestTLSFlagsKeepEnvoyClientVerification checks that --tls-cert does not disable
// GRPC_CLIENT_TLS_CACERT, which would accept any client.
func TestTLSFlagsKeepEnvoyClientVerification(t *testing.T) {
	f := parseEnvoyEnvironment(t,
		`GRPC_SERVER_USE_TLS=true GRPC_SERVER_TLS_CERT=a GRPC_SERVER_TLS_KEY=b
		GRPC_CLIENT_TLS_CACERT=ca GRPC_CLIENT_TLS_SAN=envoy`, "--tls-cert=c", "--tls-key=k")
	want := daemon.TLSFiles{Cert: "c", Key: "k", ClientCA: "ca", ClientName: "envoy"}
	if got := f.cfg.Listeners[1].TLS; got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
