//go:build integration

package servecmd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "github.com/leased-io/leased/agent/throttlekitv1"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
)

const (
	agentReady = `agent is ready: http (\S+), cluster (\S+)`
	// oneRequest is a token bucket that refills too slowly to matter.
	oneRequest = "budgets: [{name: a, limits: [{metric: m, kind: bucket, amount: 1, per: 1d}]}]"
	checkA     = `{"budget": "a"}`
)

// apiCaller sends requests to the HTTP API on the Unix socket "s" in the working directory.
type apiCaller struct {
	t     *testing.T
	tls   *tls.Config
	token string
}

// check returns the status and the body of a response to /v1/check, or 0 and the error.
func (c apiCaller) check(body string) (int, string) {
	url := "http://n1/v1/check"
	if c.tls != nil {
		url = "https://n1/v1/check"
	}
	r, err := http.NewRequestWithContext(c.t.Context(), http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+c.token)
	response, err := (&http.Transport{TLSClientConfig: c.tls, DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", "s")
		}}).RoundTrip(r)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, string(text)
}

func (c apiCaller) want(code int, body string) {
	c.t.Helper()
	if got, text := c.check(body); got != code {
		c.t.Errorf("%s: got %d %s, want %d", body, got, text, code)
	}
}

func sendSIGHUP(t *testing.T) {
	t.Helper()
	if err := syscall.Kill(os.Getpid(), syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
}

// TestAgent checks a standalone agent: SIGHUP reapplies the file, and counts survive a restart.
func TestAgent(t *testing.T) {
	t.Chdir(t.TempDir())
	clitest.WriteFile(t, "b.yaml", []byte(oneRequest))
	args, api := []string{"agent", "-f", "b.yaml", "--http-listen", "unix:s"}, apiCaller{t: t}
	a := program.Start(t, agentReady, args...)
	wantNodeVersion(t, a.Addrs[1])
	api.want(200, checkA)
	api.want(429, checkA)
	leased(t, "", args...).WantError(t, cli.ExitFailed,
		"--http-listen: address already in use: .* choose another with --http-listen")
	a.Stop(t)
	if _, err := os.Lstat("s"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the socket is left behind: %v", err)
	}

	a = program.Start(t, agentReady, args...)
	defer a.Stop(t)
	api.want(429, checkA)
	leased(t, "", "budget", "delete", "a", "--endpoints", a.Addrs[1]).WantOut(t, ".*")
	sendSIGHUP(t)
	testcluster.Eventually(t, "the unchanged file is applied again", func() bool {
		return leased(t, "", "budget", "get", "a", "--endpoints", a.Addrs[1]).Code == cli.ExitOK
	})
}

// TestAgentWithoutFilesSurvivesSIGHUP covers an agent with neither files nor an embedded node.
func TestAgentWithoutFilesSurvivesSIGHUP(t *testing.T) {
	t.Chdir(t.TempDir())
	clitest.StartCluster(t, testcluster.Config{Mode: testcluster.Loopback})
	defer program.Start(t, agentReady, "agent", "--http-listen", "unix:s").Stop(t)
	sendSIGHUP(t)
	apiCaller{t: t}.want(200, `{"budget": "a", "limit": {"amount": 1, "per": "1d"}}`)
}

// callerTLS trusts the CA in one directory, and presents the certificate in another, if any.
func callerTLS(t *testing.T, trusted, own string) *tls.Config {
	t.Helper()
	c := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS13}
	c.RootCAs.AppendCertsFromPEM(clitest.ReadFiles(t, trusted+"/ca.crt"))
	if own != "" {
		pair, err := tls.LoadX509KeyPair(own+"/tls.crt", own+"/tls.key")
		if err != nil {
			t.Fatal(err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c
}

// TestServeHTTPAPI checks that the API stays available with access control, for which the node's
// own client needs a token.
func TestServeHTTPAPI(t *testing.T) {
	const (
		twoBudgets = `budgets:
- {name: a, limits: [{metric: requests, amount: 600, per: 1d}]}
- {name: b, limits: [{metric: requests, amount: 600, per: 1d}]}
`
		policy = "clients: [{name: ops, operate: true}, {name: web, lease: a}]"
	)
	t.Chdir(t.TempDir())
	api, s := apiCaller{t: t}, program.Serve(t, "data", "--http-api-listen", "unix:s")
	leased(t, twoBudgets, "budget", "apply", "-f", "-").WantOut(t, ".*")
	api.want(200, checkA)
	ops := program.NewToken(t, ".", "ops")
	leased(t, policy, "access", "apply", "-f", "-", "--token-file", ops).WantOut(t, ".*")
	web := program.NewToken(t, ".", "web", "--token-file", ops)
	s.Stop(t)

	t.Setenv(cli.TokenEnv, strings.TrimSpace(string(clitest.ReadFiles(t, ops))))
	defer program.Serve(t, "data", "--http-api-listen", "unix:s").Stop(t)
	api.want(401, checkA)
	api.token = strings.TrimSpace(string(clitest.ReadFiles(t, web)))
	api.want(200, checkA)
	api.want(403, `{"budget": "b"}`)
}

// TestServeHTTPAPIWithTLS checks that a node with TLS rejects anonymous callers, even while access
// control is disabled.
func TestServeHTTPAPIWithTLS(t *testing.T) {
	t.Chdir(t.TempDir())
	leased(t, "", "cert", "--out", "pki", "n1,127.0.0.1").WantOut(t, ".*")
	defer program.Serve(t, "data", "--http-api-listen", "unix:s", "--tls-dir", "pki/n1").Stop(t)
	apiCaller{t: t, tls: callerTLS(t, "pki/n1", "")}.want(401, checkA)
}

func TestThrottleKitCommand(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv(monitorSecretEnv, "secret")
	clitest.WriteFile(t, "p.yaml",
		[]byte("version: 1\nlimiters: {api: {strategy: gcra, limit: 1, period: 24h}}"))
	start := func() (*clitest.Daemon, *grpc.ClientConn) {
		a := program.Start(t, `agent is ready: grpc (127.0.0.1:\d+), http s, cluster \S+`,
			"throttlekit", "-c", "p.yaml", "-p", "0", "--http-listen", "unix:s", "--fail", "closed")
		conn, err := grpc.NewClient(a.Addrs[0], grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		return a, conn
	}
	check := func(conn *grpc.ClientConn, key string, want bool) {
		t.Helper()
		r, err := pb.NewRateLimiterClient(conn).Check(t.Context(),
			&pb.CheckRequest{Policy: "api", Key: key, Cost: 1})
		if err != nil || r.GetDecision().GetAllowed() != want {
			t.Errorf("%s: got %v, %v, want allowed: %t", key, r, err, want)
		}
	}
	a, conn := start()
	check(conn, "k", true)
	check(conn, "k", false)
	for secret, want := range map[string]codes.Code{"": codes.Unauthenticated, "secret": codes.OK} {
		ctx := metadata.AppendToOutgoingContext(t.Context(), "x-monitor-secret", secret)
		_, err := pb.NewMonitorClient(conn).GetSnapshot(ctx, &pb.GetSnapshotRequest{})
		if status.Code(err) != want {
			t.Errorf("secret %q: got %v, want %s", secret, err, want)
		}
	}
	apiCaller{t: t}.want(404, checkA)
	a.Stop(t)

	a, conn = start() // a restart keeps the counts
	check(conn, "other", true)
	check(conn, "k", false)
	a.Stop(t)
}

func TestAgentTLSFlags(t *testing.T) {
	t.Chdir(t.TempDir())
	leased(t, "", "cert", "--out", "pki", "n1").WantOut(t, ".*")
	defer program.Start(t, agentReady, "agent", "--http-listen", "unix:s", "--tls-ca", "pki/n1/ca.crt",
		"--tls-cert", "pki/n1/tls.crt", "--tls-key", "pki/n1/tls.key").Stop(t)
	const inline = `{"budget": "a", "limit": {"amount": 1, "per": "1d"}}`
	apiCaller{t: t, tls: callerTLS(t, "pki/n1", "")}.want(0, inline)
	apiCaller{t: t, tls: callerTLS(t, "pki/n1", "pki/client")}.want(200, inline)
}

// The port of an embedded node is random, and a command did not say where to find it.
func TestCommandsNameAStandaloneProcess(t *testing.T) {
	t.Chdir(t.TempDir())
	switchUser(t)
	clitest.WriteFile(t, "b.yaml", []byte(oneRequest))
	a := program.Start(t, agentReady, "agent", "-f", "b.yaml", "--http-listen", "unix:s")
	g := startStandalone(t, cli.GatewayDataDir)
	other := startStandalone(t, "other")
	other.Stop(t) // the commands now have an endpoint without a node
	want := func(hint string) {
		t.Helper()
		leased(t, "", "budget", "list", "--timeout", "200ms").WantError(t, cli.ExitUnavailable,
			`the request to .*\nleased: check that a majority .*`+hint)
	}
	want("\nleased: for the standalone gateway in leased-gateway, pass --endpoints " + g.Addrs[0])
	g.Stop(t)
	want("\nleased: for the standalone agent in leased-agent, pass --endpoints " + a.Addrs[1])
	a.Stop(t)
	cli.PublishAddress(cli.AgentDataDir, a.Addrs[1]) // as a killed agent leaves it
	want("")
}
