package agent

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/node/daemon"
)

func newAuthority(t *testing.T) *certs.Authority {
	t.Helper()
	ca, err := certs.NewAuthority(time.Hour)
	must(t, err)
	return ca
}

func issue(t *testing.T, ca *certs.Authority, dir, host string) daemon.TLSFiles {
	t.Helper()
	must(t, ca.Issue(dir,
		certs.Subject{Name: host, Hosts: []string{host}, Cluster: "c", Valid: time.Hour}))
	return daemon.TLSFiles{Cert: filepath.Join(dir, certs.CertFile),
		Key: filepath.Join(dir, certs.KeyFile), ClientCA: filepath.Join(dir, certs.CAFile)}
}

// clientTLS returns the configuration of a client that has a certificate for a name.
func clientTLS(t *testing.T, ca *certs.Authority, name string) *tls.Config {
	t.Helper()
	files := issue(t, ca, t.TempDir(), name)
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	must(t, err)
	pem, err := os.ReadFile(files.ClientCA)
	must(t, err)
	c := &tls.Config{ServerName: "agent", RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12,
		Certificates: []tls.Certificate{pair}}
	c.RootCAs.AppendCertsFromPEM(pem)
	return c
}

// wantAccepted checks whether new HTTP and gRPC connections with a configuration are served.
func (f *fixture) wantAccepted(want bool, c *tls.Config) {
	f.t.Helper()
	f.transport.TLSClientConfig = c
	if status, text := f.send("https://http/livez", ""); (status == 200) != want {
		f.t.Errorf("HTTP: got %d %s, want accepted: %t", status, text, want)
	}
	_, err := healthv1.NewHealthClient(f.grpc(grpc.WithTransportCredentials(credentials.NewTLS(c)))).
		Check(f.t.Context(), &healthv1.HealthCheckRequest{})
	if (err == nil) != want {
		f.t.Errorf("gRPC: got %v, want accepted: %t", err, want)
	}
}

func TestTLS(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		first, second, dir := newAuthority(t), newAuthority(t), t.TempDir()
		files := issue(t, first, dir, "agent")
		files.ClientName = "envoy"
		f.config.Listeners[0].TLS, f.config.Listeners[1].TLS = files, files
		f.start()
		f.want(400, "HTTPS", "/livez", "")
		f.want(200, "ok", "http://metrics/livez", "")

		old, next := clientTLS(t, first, "envoy"), clientTLS(t, second, "envoy")
		anonymous, foreign := old.Clone(), old.Clone()
		anonymous.Certificates, foreign.Certificates = nil, next.Certificates
		f.wantAccepted(true, old)
		f.wantAccepted(false, anonymous)
		f.wantAccepted(false, foreign)
		f.wantAccepted(false, clientTLS(t, first, "other"))

		write(t, files.Key, "half a key")
		sleep(daemon.TLSMaxAge)
		f.wantAccepted(true, old)
		if !strings.Contains(f.log.String(), "the TLS files are invalid") {
			t.Errorf("no warning in:\n%s", &f.log)
		}
		issue(t, second, dir, "agent")
		sleep(daemon.TLSMaxAge)
		f.wantAccepted(true, next)
		old.RootCAs = next.RootCAs
		f.wantAccepted(false, old)
	})
}
