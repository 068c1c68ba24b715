//go:build integration

package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/agent/localagent"
	"github.com/leased-io/leased/agent/throttlekitv1"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/transport/leasedv1"
)

// listenerPolicy says what a command does with an address beyond loopback.
type listenerPolicy int

const (
	needsAuth    listenerPolicy = iota // it starts only with authentication or --insecure
	checksOnly                         // it opens nothing, but fails as needsAuth would
	loopbackOnly                       // it never starts
	metricsOnly                        // it starts, and serves nothing but metrics and probes
)

// listenerRow is one listener. Its settings are flags, or NAME=VALUE for the environment.
type listenerRow struct {
	command string
	set     string // the settings of the address, with $ADDRESS, or $HOST and $PORT
	policy  listenerPolicy
	name    string // of the listener in errors; empty: the first flag in set
	with    string // further settings of every start
	// Each entry of auth authenticates the callers. Each of weak looks as if it did.
	auth, weak []string
	// anonymous reports whether a caller without credentials is served.
	anonymous func(t *testing.T, address string) bool
	hasAPI    bool // it serves the HTTP decision API
}

func listenerTable() []listenerRow {
	const (
		at, nodeTLS, optional = "=$ADDRESS", "--tls-dir=$N1", "--tls-dir=$N1 --tls-optional"
		serverTLS             = "--tls-cert=$N1/tls.crt --tls-key=$N1/tls.key"
		clientCA              = serverTLS + " --tls-ca=$N1/ca.crt"
		envoy, kit            = "--envoy-config=envoy", "--throttlekit-config=policies.yaml"
		// An agent must also reject anonymous callers when it cannot reach its cluster.
		outage = "--require-token --endpoints=$DOWN --fail=open"
	)
	node, notNode := []string{nodeTLS, nodeTLS + " --tls-token-auth"}, []string{optional}
	agent, notAgent := []string{"--require-token", clientCA, outage}, []string{serverTLS, nodeTLS}
	embedded := []string{nodeTLS}
	check := httpProbe("/v1/check", `{"budget":"b"}`)
	inline := httpProbe("/v1/check", inlineCheck)
	llm := anyProbe(httpProbe("/v1/models", ""), httpProbe("/-/leased/status", ""))
	rows := []listenerRow{
		{command: "serve", set: "--listen" + at, auth: node, weak: notNode, anonymous: apiProbe},
		{command: "serve", set: "--raft-listen" + at, auth: node, weak: notNode, anonymous: memberProbe},
		{command: "serve", set: "--gossip-listen" + at, auth: node, weak: notNode,
			anonymous: memberProbe},
		{command: "serve", set: "--http-listen" + at, auth: node, weak: notNode,
			anonymous: httpProbe("/overview.json", "")},
		{command: "serve", set: "--http-api-listen" + at, auth: []string{nodeTLS, optional},
			anonymous: inline, hasAPI: true},

		{command: "agent", set: "--http-listen" + at, with: "-f budgets.yaml", auth: agent,
			weak: notAgent, anonymous: check, hasAPI: true},
		{command: "agent", set: "--listen" + at, with: envoy, auth: agent, weak: notAgent,
			anonymous: envoyProbe},
		{command: "agent", set: "--listen" + at, with: kit, auth: agent,
			weak: []string{"--fleet-secret=a --monitor-secret=b"}, anonymous: throttleKitProbe},
		{command: "agent", set: "--node-listen" + at, auth: embedded,
			weak: []string{"--require-token"}, anonymous: apiProbe},
		{command: "agent", set: "--metrics-listen" + at, policy: metricsOnly},
		{command: "agent", set: "HOST=$HOST PORT=$PORT", name: "--http-listen", with: envoy,
			auth: agent[:1], anonymous: httpProbe("/rlconfig", "")},
		{command: "agent", set: "GRPC_HOST=$HOST GRPC_PORT=$PORT", name: "--listen", with: envoy,
			auth: []string{serverTLS + " GRPC_SERVER_USE_TLS=true GRPC_CLIENT_TLS_CACERT=$N1/ca.crt"},
			weak: []string{"GRPC_CLIENT_TLS_CACERT=$N1/ca.crt"}, anonymous: envoyProbe},
		{command: "agent", set: "PROMETHEUS_ADDR" + at, with: envoy + " USE_PROMETHEUS=true",
			policy: metricsOnly},

		{command: "throttlekit", set: "--host=$HOST --port=$PORT",
			name: "the address of --host and --port",
			auth: agent, weak: notAgent, anonymous: throttleKitProbe},
		{command: "throttlekit", set: "--http-listen" + at, auth: agent[:2], weak: notAgent,
			anonymous: inline, hasAPI: true},
		{command: "throttlekit", set: "--node-listen" + at, auth: embedded, anonymous: apiProbe},
		{command: "throttlekit", set: "--metrics-listen" + at, policy: metricsOnly},

		{command: "gateway", set: "--listen" + at, with: "--config=open.yaml",
			auth: []string{"--config=keys.yaml"}, weak: []string{serverTLS, nodeTLS}, anonymous: llm},
		{command: "gateway", set: "--listen" + at, with: "--upstream=$UPSTREAM --rpm=9",
			weak: []string{"--key-file=provider.key"}, anonymous: llm},
		{command: "gateway", set: "--node-listen" + at, with: "--config=keys.yaml --node-auth=false",
			auth: embedded, weak: []string{"--node-auth=true"}, anonymous: apiProbe},
		{command: "gateway", set: "--metrics-listen" + at, with: "--config=keys.yaml",
			policy: metricsOnly},

		{command: "dev", set: "--listen" + at, policy: loopbackOnly},
		{command: "dev", set: "--http-listen" + at, policy: loopbackOnly},
		{command: "dev", set: "--ui-listen" + at, policy: loopbackOnly},
		{command: "cluster schedule-backups", set: "--metrics-listen" + at, policy: metricsOnly},
	}
	for _, row := range rows {
		if row.command == "serve" {
			row.command, row.policy = "doctor serve", checksOnly
			rows = append(rows, row)
		}
	}
	return rows
}

// commandSettings start each command on free loopback ports.
var commandSettings = map[string]string{
	"serve": "--data-dir=data --bootstrap-expect=1 --advertise-host=127.0.0.1 --listen=127.0.0.1:0 " +
		"--raft-listen=127.0.0.1:0 --gossip-listen=127.0.0.1:0",
	"doctor serve":             "--data-dir=data --bootstrap-expect=1 --advertise-host=127.0.0.1",
	"agent":                    "--data-dir=data --http-listen=127.0.0.1:0 GRPC_PORT=0",
	"throttlekit":              "--data-dir=data --config=policies.yaml --port=0",
	"gateway":                  "--data-dir=data --listen=127.0.0.1:0",
	"dev":                      "--data-dir=data",
	"cluster schedule-backups": "data --endpoints=$DOWN",
}

// TestListeners applies the listener policy to every listener of every command.
func TestListeners(t *testing.T) {
	rows := listenerTable()
	for _, setting := range addressSettings(newRoot("")) {
		if !slices.ContainsFunc(rows, func(r listenerRow) bool {
			return r.command == setting[0] && strings.Contains(" "+r.set, " "+setting[1]+"=")
		}) {
			t.Errorf("%s %s has no row in listenerTable, nor is it in notListeners", setting[0], setting[1])
		}
	}
	pki := issue(t, t.TempDir(), "n1")
	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"data":[]}`)
	}))
	defer upstream.Close()
	values := strings.NewReplacer("$N1", filepath.Join(pki, "n1"), "$UPSTREAM", upstream.URL,
		"$DOWN", testcluster.ReserveAddress(t))
	for _, row := range rows {
		t.Run(row.command+" "+row.set, func(t *testing.T) { listenerTest{row, values}.run(t) })
	}
}

// notListeners are the settings with an address that a command connects to, or tells others. A Unix
// socket is always local.
var notListeners = []string{"--endpoints", "--join", "--advertise", "--advertise-host",
	"--raft-advertise", "--gossip-advertise", "--otlp-endpoint", "--allow-host", "--raft-address",
	"GRPC_UDS"}

// addressSettings returns the command and name of each flag and variable that may be a listener's.
func addressSettings(cmd *cobra.Command) (settings [][2]string) {
	isAddress := regexp.MustCompile(`(?i)listen|bind|addr|(^|[-_ ])(host|port|socket|uds)s?($| )`)
	add := func(name, placeholder string) {
		if isAddress.MatchString(name+" "+placeholder) && !slices.Contains(notListeners, name) {
			settings = append(settings, [2]string{strings.TrimPrefix(cmd.CommandPath(), "leased "), name})
		}
	}
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		placeholder, _ := pflag.UnquoteUsage(f)
		add("--"+f.Name, placeholder)
	})
	if cmd.CommandPath() == "leased agent" { // no other command takes addresses from the environment
		for _, variable := range environmentTable {
			add(variable.Name, "")
		}
	}
	for _, sub := range cmd.Commands() {
		settings = append(settings, addressSettings(sub)...)
	}
	return settings
}

type listenerTest struct {
	listenerRow
	values *strings.Replacer
}

func (l listenerTest) run(t *testing.T) {
	if l.policy == metricsOnly {
		l.start(t, "0.0.0.0", "", func(t *testing.T, address string) {
			other := anyProbe(httpProbe("/overview.json", ""), httpProbe("/rlconfig", ""),
				httpProbe("/-/leased/status", ""), httpProbe("/v1/check", inlineCheck))
			if !httpProbe("/metrics", "")(t, address) || other(t, address) {
				t.Error("the listener must serve metrics and nothing else")
			}
		})
		return
	}
	if l.policy == loopbackOnly {
		l.wantRefusal(t, "0.0.0.0", cli.InsecureEnv+"=true", "want a loopback host")
		return
	}
	const explanation = "no authentication: .*, or set --insecure"
	for _, host := range []string{"0.0.0.0", "::", "192.0.2.1"} {
		l.wantRefusal(t, host, "", explanation)
	}
	if !strings.Contains(l.set, "$HOST") { // a setting cannot be empty
		l.wantRefusal(t, "", "", explanation)
	}
	for _, weak := range append([]string{cli.InsecureEnv + "=true --insecure=false"}, l.weak...) {
		l.wantRefusal(t, "0.0.0.0", weak, explanation)
	}
	if l.policy == checksOnly {
		return
	}
	wantServed := func(want bool) func(*testing.T, string) {
		return func(t *testing.T, address string) {
			if got := l.anonymous(t, address); got != want {
				t.Errorf("an anonymous caller is served: got %t, want %t", got, want)
			}
		}
	}
	l.start(t, "localhost", "", wantServed(true))
	l.start(t, "0.0.0.0", "--insecure", wantServed(true))
	for _, auth := range l.auth {
		l.start(t, "0.0.0.0", auth, wantServed(false))
	}
	if l.hasAPI {
		l.start(t, "0.0.0.0", "--insecure", wantDeclared(false))
		l.start(t, "0.0.0.0", "--insecure --caller-permission=change", wantDeclared(true))
	}
}

func wantDeclared(want bool) func(*testing.T, string) {
	const body = `{"budget":{"name":"new","limits":[{"metric":"requests","amount":1,"per":"1m"}]}}`
	return func(t *testing.T, address string) {
		if got := httpProbe("/v1/declare", body)(t, address); got != want {
			t.Errorf("an anonymous caller declares a budget: got %t, want %t", got, want)
		}
	}
}

// wantRefusal checks that the command fails with the listener's name before it writes anything.
func (l listenerTest) wantRefusal(t *testing.T, host, settings, pattern string) {
	t.Run("refuses "+host+" "+settings, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), probeTimeout)
		defer cancel()
		r := program.RunContext(ctx, "", l.prepare(t, host, "0", settings)...)
		name, _, _ := strings.Cut(l.set, "=")
		if l.name != "" {
			name = l.name
		}
		if r.Code != cli.ExitUsage || r.Out != "" ||
			!regexp.MustCompile("leased: "+name+" is .*"+pattern).MatchString(r.Err) {
			t.Errorf("got %+v", r)
		}
		if _, err := os.Stat("data"); err == nil {
			t.Error("the data directory was created")
		}
	})
}

// start runs the command, and calls check with the listener's port on loopback.
func (l listenerTest) start(t *testing.T, host, settings string, check func(*testing.T, string)) {
	t.Run("starts at "+host+" "+settings, func(t *testing.T) {
		address := testcluster.ReserveAddress(t)
		_, port, _ := net.SplitHostPort(address)
		defer program.Start(t, ".*", l.prepare(t, host, port, settings)...).Shutdown()
		check(t, address)
	})
}

// prepare enters a new directory with configuration files, sets the environment, and returns the
// command line. A later flag replaces an earlier one.
func (l listenerTest) prepare(t *testing.T, host, port, settings string) []string {
	t.Chdir(t.TempDir())
	t.Setenv(localagent.StateDirEnv, t.TempDir())
	t.Setenv(cli.EndpointsEnv, "")
	if err := os.Mkdir("envoy", 0o700); err != nil {
		t.Fatal(err)
	}
	const gateway = "budgets: budgets.yaml\n" +
		`deployments: [{name: a, upstream: "$UPSTREAM", key_file: provider.key, budget: b}]`
	for name, content := range map[string]string{
		"budgets.yaml":  "budgets: [{name: b, limits: [{metric: requests, amount: 9, per: 1m}]}]",
		"policies.yaml": "{version: 1, limiters: {p: {strategy: gcra, limit: 9, period: 1m}}}",
		"envoy/d.yaml": "{domain: d, descriptors: [{key: k, " +
			"rate_limit: {unit: minute, requests_per_unit: 9}}]}",
		"provider.key": "secret", "keys.yaml": gateway, "open.yaml": "authentication: none\n" + gateway,
	} {
		clitest.WriteFile(t, name, []byte(l.values.Replace(content)))
	}
	defaults := commandSettings[l.command]
	if l.name != "" && !strings.HasPrefix(l.set, "-") { // the flag would override the environment
		defaults = strings.Replace(defaults, l.name+"=127.0.0.1:0", "", 1)
	}
	address := strings.NewReplacer("$ADDRESS", net.JoinHostPort(host, port), "$HOST", host,
		"$PORT", port)
	args := strings.Fields(l.command)
	for word := range strings.FieldsSeq(defaults + " " + l.with + " " + l.set + " " + settings) {
		word = address.Replace(l.values.Replace(word))
		name, value, hasValue := strings.Cut(word, "=")
		if hasValue && !strings.HasPrefix(name, "-") {
			t.Setenv(name, value)
			continue
		}
		args = slices.DeleteFunc(args, func(arg string) bool { return strings.HasPrefix(arg, name+"=") })
		args = append(args, word)
	}
	return args
}

const inlineCheck = `{"budget":"b","key":"k","limit":{"amount":5,"per":"1m"}}`

// probeTimeout bounds a probe, and a command that should have failed.
const probeTimeout = 20 * time.Second

// anonymousTLS connects without a client certificate, to a server that the test has started.
var anonymousTLS = &tls.Config{InsecureSkipVerify: true}

func anyProbe(probes ...func(*testing.T, string) bool) func(*testing.T, string) bool {
	return func(t *testing.T, address string) bool {
		return slices.ContainsFunc(probes,
			func(probe func(*testing.T, string) bool) bool { return probe(t, address) })
	}
}

// httpProbe sends a GET request, or a POST if there is a body, both with and without TLS.
func httpProbe(path, body string) func(*testing.T, string) bool {
	c := &http.Client{Timeout: probeTimeout,
		Transport: &http.Transport{TLSClientConfig: anonymousTLS, DisableKeepAlives: true}}
	return func(t *testing.T, address string) bool {
		method := http.MethodGet
		if body != "" {
			method = http.MethodPost
		}
		return slices.ContainsFunc([]string{"http://", "https://"}, func(scheme string) bool {
			r, err := http.NewRequestWithContext(t.Context(), method, scheme+address+path,
				strings.NewReader(body))
			if err != nil {
				t.Fatal(err)
			}
			resp, err := c.Do(r)
			if err != nil {
				t.Log(err)
				return false
			}
			defer resp.Body.Close()
			text, _ := io.ReadAll(resp.Body)
			t.Logf("%s: %s %.200s", r.URL, resp.Status, text)
			return resp.StatusCode == http.StatusOK && len(text) > 0
		})
	}
}

// grpcProbe calls a method both with and without TLS.
func grpcProbe(method string, request, response proto.Message) func(*testing.T, string) bool {
	return func(t *testing.T, address string) bool {
		ctx, cancel := context.WithTimeout(t.Context(), probeTimeout)
		defer cancel()
		return slices.ContainsFunc([]credentials.TransportCredentials{
			insecure.NewCredentials(), credentials.NewTLS(anonymousTLS),
		}, func(c credentials.TransportCredentials) bool {
			conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(c))
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			err = conn.Invoke(ctx, method, request, response)
			t.Logf("%s: %v, %.200v", method, err, response)
			return err == nil
		})
	}
}

var (
	apiProbe = grpcProbe(leasedv1.Cluster_Status_FullMethodName, &leasedv1.StatusRequest{},
		&leasedv1.StatusResponse{})
	throttleKitProbe = grpcProbe(throttlekitv1.RateLimiter_Check_FullMethodName,
		&throttlekitv1.CheckRequest{Policy: "p", Key: "k", Cost: 1}, &throttlekitv1.CheckResponse{})
)

// envoyProbe reports whether a request is admitted. Envoy admits after an error, so an agent may
// reject a caller with a denial instead.
func envoyProbe(t *testing.T, address string) bool {
	var response rlsv3.RateLimitResponse
	request := &rlsv3.RateLimitRequest{Domain: "d", Descriptors: []*ratelimitv3.RateLimitDescriptor{
		{Entries: []*ratelimitv3.RateLimitDescriptor_Entry{{Key: "k", Value: "v"}}}}}
	probe := grpcProbe(rlsv3.RateLimitService_ShouldRateLimit_FullMethodName, request, &response)
	return probe(t, address) && response.GetOverallCode() == rlsv3.RateLimitResponse_OK
}

// memberProbe reports whether a Raft or gossip port reads from a peer that has no certificate.
func memberProbe(t *testing.T, address string) bool {
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(probeTimeout))
	_, _ = io.WriteString(conn, "hello\n")
	_ = conn.(*net.TCPConn).CloseWrite()
	answer, _ := io.ReadAll(conn) // a node that has read the greeting may reset the connection
	return !strings.Contains(string(answer), "requires TLS")
}

func TestInsecureVariable(t *testing.T) {
	const line = "agent --check --http-listen=:0"
	t.Setenv(cli.InsecureEnv, "true")
	program.Expect(t, cli.ExitOK, "", line, "is valid")
	t.Setenv(cli.InsecureEnv, "false")
	program.Expect(t, cli.ExitUsage, "", line, "or set --insecure")
	t.Setenv(cli.InsecureEnv, "yes")
	program.Expect(t, cli.ExitUsage, "", line, `LEASED_INSECURE is "yes": want true or false`)
}
