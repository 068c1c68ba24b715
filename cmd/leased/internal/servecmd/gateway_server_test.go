package servecmd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/pflag"

	"github.com/leased-io/leased/agent/localagent"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/internal/memnet"
	"github.com/leased-io/leased/node/daemon"
	"github.com/leased-io/leased/test/provider"
	"github.com/leased-io/leased/test/testcluster"
)

func TestGatewayOperationFlagErrors(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing", "file")
	for flags, want := range map[string]string{
		"--metrics-listen=9090": `--metrics-listen is "9090": want host:port.*`,
		"--allow-origin=app":    `--allow-origin is "app", must be a scheme and a host .*`,
		"--tls-cert=c":          "TLS for callers needs both .*",
		"--tls-cert=" + missing + " --tls-key=" + missing: "TLS: certificate .*",
		"--access-log=" + missing:                         "access log: .*",
	} {
		args := strings.Fields("gateway --check --upstream=http://provider " + flags)
		leased(t, "", args...).WantError(t, cli.ExitUsage, want)
	}
}

// serveGateway runs a gateway in memory until the test ends or calls stop. The transport reaches
// the hosts gateway and metrics.
func serveGateway(
	t *testing.T, c *testcluster.Cluster, args ...string,
) (callers *http.Transport, stop func() error) {
	t.Helper()
	t.Setenv(localagent.StateDirEnv, t.TempDir())
	f, flags := gatewayFlags{}, &pflag.FlagSet{}
	f.addFlags(flags, strings.Join(c.Endpoints(), ","))
	f.cfg.Gateway.Base = provider.Pipe(t, provider.New(provider.Config{}))
	err := flags.Parse(append(args, "--upstream=http://provider", "--rpm=100", "--listen=gateway:1",
		"--insecure"))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(clitest.WithClientOptions(t.Context()))
	t.Cleanup(cancel)
	s, err := f.newServer(ctx, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	listeners := map[string]*memnet.Listener{}
	cfg := f.daemonConfig(ctx, f.cfg.Gateway.Logger, "gateway")
	cfg.Listen = func(_ context.Context, _, address string) (net.Listener, error) {
		listeners[address] = memnet.Listen(1 << 16)
		return listeners[address], nil
	}
	if _, err := s.Start(ctx, cfg, io.Discard); err != nil {
		t.Fatal(err)
	}
	callers = &http.Transport{Protocols: new(http.Protocols),
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return listeners[address].DialContext(ctx)
		}}
	stop = sync.OnceValue(func() error {
		cancel()
		return s.Wait(ctx, nil)
	})
	t.Cleanup(func() {
		callers.CloseIdleConnections()
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
	return callers, stop
}

// wantOK sends a request, a POST for API paths, and checks that the response contains want.
func wantOK(t *testing.T, via http.RoundTripper, url, want string) *http.Response {
	t.Helper()
	method, body := http.MethodGet, ""
	if strings.Contains(url, "/v1/") {
		method, body = http.MethodPost, `{"model":"m","stream":true}`
	}
	r, _ := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	resp, err := via.RoundTrip(r)
	if err != nil {
		t.Fatalf("%s: %v", url, err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != 200 || !strings.Contains(string(text), want) {
		t.Errorf("%s: got %s %s, %v; want %s", url, resp.Status, text, err, want)
	}
	return resp
}

// TestGatewayServesUnencryptedHTTP2 covers clients such as the AWS SDK for JavaScript.
func TestGatewayServesUnencryptedHTTP2(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		callers, _ := serveGateway(t, c)
		callers.Protocols.SetUnencryptedHTTP2(true)
		resp := wantOK(t, callers, "http://gateway:1/v1/chat/completions", "[DONE]")
		if resp.ProtoMajor != 2 {
			t.Errorf("got %s", resp.Proto)
		}
	})
}

func TestGatewayWithTLSMetricsAndAccessLog(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		dir := t.TempDir()
		ca, err := certs.NewAuthority(24 * time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		issue := func(name string) {
			err := ca.Issue(dir,
				certs.Subject{Name: name, Hosts: []string{"gateway"}, Cluster: "c", Valid: time.Hour})
			if err != nil {
				t.Fatal(err)
			}
		}
		issue("first")
		log := filepath.Join(dir, "access.log")
		callers, _ := serveGateway(t, c, "--metrics-listen=metrics:2", "--access-log="+log,
			"--tls-cert="+filepath.Join(dir, certs.CertFile),
			"--tls-key="+filepath.Join(dir, certs.KeyFile))
		callers.Protocols.SetHTTP1(true)
		callers.Protocols.SetHTTP2(true)
		callers.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
		callers.TLSClientConfig.RootCAs.AppendCertsFromPEM(
			clitest.ReadFiles(t, filepath.Join(dir, certs.CAFile)))

		before := wantOK(t, callers, "https://gateway:1/v1/chat/completions", "[DONE]")
		issue("second")
		time.Sleep(daemon.TLSMaxAge) //nolint:forbidigo // in a bubble
		callers.CloseIdleConnections()
		after := wantOK(t, callers, "https://gateway:1/-/leased/ready", "ready")
		if before.ProtoMajor != 2 ||
			before.TLS.PeerCertificates[0].Equal(after.TLS.PeerCertificates[0]) {
			t.Errorf("got %s, and perhaps the old certificate", before.Proto)
		}

		synctest.Wait()
		wantOK(t, callers, "http://metrics:2/metrics",
			`leased_gateway_requests_total{class="metered",code="200",deployment="default"} 1`)
		wantOK(t, callers, "http://metrics:2/metrics", "leased_client_decisions_total")
		wantOK(t, callers, "http://metrics:2/readyz", "ok")
		wantOK(t, callers, "http://metrics:2/livez", "ok")
		if got := string(clitest.ReadFiles(t, log)); strings.Count(got, "\n") != 1 ||
			!strings.Contains(got, before.Header.Get(gateway.RequestIDHeader)) {
			t.Errorf("got the access log %s", got)
		}
	})
}
