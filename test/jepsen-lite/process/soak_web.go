//go:build linux

package process

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"os"
	"path/filepath"

	"github.com/leased-io/leased/internal/certs"
)

// webTransport presents the operator's certificate to the nodes' web UI. It reads the files for
// each connection, because a soak replaces them.
func (s *stage) webTransport() *http.Transport {
	file := func(name string) string { return filepath.Join(s.tlsDir(operator), name) }
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		own, ownErr := tls.LoadX509KeyPair(file(certs.CertFile), file(certs.KeyFile))
		ca, caErr := os.ReadFile(file(certs.CAFile))
		if err := errors.Join(ownErr, caErr); err != nil {
			return nil, err
		}
		config := &tls.Config{Certificates: []tls.Certificate{own}, RootCAs: x509.NewCertPool(),
			ServerName: certs.ClusterName("test")}
		config.RootCAs.AppendCertsFromPEM(ca)
		return (&tls.Dialer{Config: config}).DialContext(ctx, network, address)
	}
	return &http.Transport{DialTLSContext: dial}
}
