package daemon

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/leased-io/leased/internal/certs"
)

// TLSMaxAge is how long a listener uses its files before it reads them again.
const TLSMaxAge = time.Second

// TLSFiles configures a listener's TLS. The zero value means plaintext.
type TLSFiles struct {
	Cert, Key string
	// ClientCA, if set, requires client certificates that one of its CAs has issued. ClientName, if
	// set, is a DNS name that they must have.
	ClientCA, ClientName string
}

// Config returns a configuration that follows changes of the files, or nil for plaintext.
func (f TLSFiles) Config(log *slog.Logger) (*tls.Config, error) {
	if f == (TLSFiles{}) {
		return nil, nil
	}
	current, err := f.load()
	if err != nil {
		return nil, err
	}
	var (
		mu       sync.Mutex
		loadedAt = time.Now()
		failing  bool
	)
	return &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(loadedAt) >= TLSMaxAge {
			next, err := f.load()
			if err == nil {
				current = next
			} else if !failing {
				log.Warn("the TLS files are invalid: the previous ones stay in use", "error", err)
			}
			loadedAt, failing = time.Now(), err != nil
		}
		return current, nil
	}}, nil
}

func (f TLSFiles) load() (*tls.Config, error) {
	if f.Cert == "" || f.Key == "" || f.ClientName != "" && f.ClientCA == "" {
		return nil, errors.New("TLS needs a certificate and a key, and a client name needs a CA")
	}
	certPEM, certErr := certs.ReadPEM(f.Cert)
	keyPEM, keyErr := certs.ReadPEM(f.Key)
	certificate, err := tls.X509KeyPair(certPEM, keyPEM)
	if err := cmp.Or(certErr, keyErr, err); err != nil {
		return nil, fmt.Errorf("certificate %s with key %s: %w", f.Cert, f.Key, err)
	}
	c := &tls.Config{Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS12,
		NextProtos: []string{"h2", "http/1.1"}}
	if f.ClientCA == "" {
		return c, nil
	}
	pem, err := certs.ReadPEM(f.ClientCA)
	if err != nil {
		return nil, err
	}
	c.ClientAuth, c.ClientCAs = tls.RequireAndVerifyClientCert, x509.NewCertPool()
	if !c.ClientCAs.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s: has no PEM certificate", f.ClientCA)
	}
	if f.ClientName != "" {
		c.VerifyConnection = func(s tls.ConnectionState) error {
			return s.PeerCertificates[0].VerifyHostname(f.ClientName)
		}
	}
	return c, nil
}
