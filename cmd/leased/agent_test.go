//go:build integration

package main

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

	pb "github.com/leased-io/leased/internal/frontend/throttlekit/throttlekitv1"
	"github.com/leased-io/leased/internal/testcluster"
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

func hangUp(t *testing.T) {
	t.Helper()
	if err := syscall.Kill(os.Getpid(), syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
}

// TestAgent: one command is enough, SIGHUP reapplies the file, and counts survive a restart.
func TestAgent(t *testing.T) {
	t.Chdir(t.TempDir())
	writeFile(t, "b.yaml", []byte(oneRequest))
	args, api := []string{"agent", "-f", "b.yaml", "--http-listen", "unix:s"}, apiCaller{t: t}
	a := startDaemon(t, agentReady, args...)
	api.want(200, checkA)
	api.want(429, checkA)
	wantError(t, leased(t, "", args...), exitFailed, "--http-listen: .*address already in use")
	a.end(t)
	if _, err := os.Lstat("s"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the socket is left behind: %v", err)
	}

	a = startDaemon(t, agentReady, args...)
	defer a.end(t)
	api.want(429, checkA)
	wantOut(t, leased(t, "", "budget", "delete", "a", "--endpoints", a.addrs[1]), ".*")
	hangUp(t)
	testcluster.Eventually(t, "the unchanged file is applied again", func() bool {
		return leased(t, "", "budget", "get", "a", "--endpoints", a.addrs[1]).code == exitOK
	})
}

// SIGHUP once terminated an agent that had neither files nor an embedded node.
func TestAgentWithoutFilesSurvivesSIGHUP(t *testing.T) {
	t.Chdir(t.TempDir())
	startCluster(t, testcluster.Config{Mode: testcluster.Loopback})
	defer startDaemon(t, agentReady, "agent", "--http-listen", "unix:s").end(t)
	hangUp(t)
	apiCaller{t: t}.want(200, `{"budget": "a", "limit": {"amount": 1, "per": "1d"}}`)
}

// callerTLS trusts the CA in one directory, and presents the certificate in another, if any.
func callerTLS(t *testing.T, trusted, own string) *tls.Config {
	t.Helper()
	c := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS13}
	c.RootCAs.AppendCertsFromPEM(readAll(t, trusted+"/ca.crt"))
	if own != "" {
		pair, err := tls.LoadX509KeyPair(own+"/tls.crt", own+"/tls.key")
		if err != nil {
			t.Fatal(err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c
}

// The API once had no token for its own node, so access control made it unavailable.
func TestServeHTTPAPI(t *testing.T) {
	t.Chdir(t.TempDir())
	api, s := apiCaller{t: t}, startServe(t, "data", "--http-api-listen", "unix:s")
	wantOut(t, leased(t, twoBudgets, "budget", "apply", "-f", "-"), ".*")
	api.want(200, checkA)
	ops := tokenOf(t, ".", "ops")
	wantOut(t, leased(t, rightsOfWeb, "access", "apply", "-f", "-", "--token-file", ops), ".*")
	web := tokenOf(t, ".", "web", "--token-file", ops)
	s.end(t)

	t.Setenv(tokenEnv, strings.TrimSpace(string(readAll(t, ops))))
	defer startServe(t, "data", "--http-api-listen", "unix:s").end(t)
	api.want(401, checkA)
	api.token = strings.TrimSpace(string(readAll(t, web)))
	api.want(200, checkA)
	api.want(403, `{"budget": "b"}`)
}

// A node with TLS serves no anonymous caller, even while access control is disabled.
func TestServeHTTPAPIWithTLS(t *testing.T) {
	t.Chdir(t.TempDir())
	issue(t, "pki", "n1,127.0.0.1")
	defer startServe(t, "data", "--http-api-listen", "unix:s", "--tls-dir", "pki/n1").end(t)
	apiCaller{t: t, tls: callerTLS(t, "pki/n1", "")}.want(401, checkA)
}

func TestThrottleKitCommand(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("TMPDIR", t.TempDir())
	t.Setenv(monitorSecretEnv, "secret")
	writeFile(t, "p.yaml",
		[]byte("version: 1\nlimiters: {api: {strategy: gcra, limit: 1, period: 24h}}"))
	a := startDaemon(t, `agent is ready: grpc (127.0.0.1:\d+), http s, cluster \S+`,
		"throttlekit", "-c", "p.yaml", "-p", "0", "--http-listen", "unix:s", "--fail", "closed")
	conn, err := grpc.NewClient(a.addrs[0], grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, want := range []bool{true, false} {
		r, err := pb.NewRateLimiterClient(conn).Check(t.Context(),
			&pb.CheckRequest{Policy: "api", Key: "k", Cost: 1})
		if err != nil || r.GetDecision().GetAllowed() != want {
			t.Errorf("got %v, %v, want allowed: %t", r, err, want)
		}
	}
	for secret, want := range map[string]codes.Code{"": codes.Unauthenticated, "secret": codes.OK} {
		ctx := metadata.AppendToOutgoingContext(t.Context(), "x-monitor-secret", secret)
		_, err := pb.NewMonitorClient(conn).GetSnapshot(ctx, &pb.GetSnapshotRequest{})
		if status.Code(err) != want {
			t.Errorf("secret %q: got %v, want %s", secret, err, want)
		}
	}
	apiCaller{t: t}.want(404, checkA)
	a.end(t)
	if left, err := os.ReadDir(os.TempDir()); err != nil || len(left) > 0 {
		t.Errorf("the temporary directory has %v, %v", left, err)
	}
}

func TestAgentTLSFlags(t *testing.T) {
	t.Chdir(t.TempDir())
	issue(t, "pki", "n1")
	defer startDaemon(t, agentReady, "agent", "--http-listen", "unix:s", "--tls-ca", "pki/n1/ca.crt",
		"--tls-cert", "pki/n1/tls.crt", "--tls-key", "pki/n1/tls.key").end(t)
	const inline = `{"budget": "a", "limit": {"amount": 1, "per": "1d"}}`
	apiCaller{t: t, tls: callerTLS(t, "pki/n1", "")}.want(0, inline)
	apiCaller{t: t, tls: callerTLS(t, "pki/n1", "pki/client")}.want(200, inline)
}
