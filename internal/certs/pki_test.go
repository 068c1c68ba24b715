package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// testCert is a certificate with its key, as a CA other than ours issues it.
type testCert struct {
	*x509.Certificate
	key crypto.Signer
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// certify issues a certificate. A nil issuer makes it self-signed, and a nil key is generated.
func certify(
	issuer *testCert, c x509.Certificate, valid time.Duration, key crypto.Signer,
) *testCert {
	if key == nil {
		key = must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	}
	c.NotBefore, c.NotAfter = time.Now().Add(-year), time.Now().Add(valid)
	if issuer == nil {
		issuer = &testCert{&c, key}
	}
	der := must(x509.CreateCertificate(rand.Reader, &c, issuer.Certificate, key.Public(), issuer.key))
	return &testCert{must(x509.ParseCertificate(der)), key}
}

func caTemplate(name string) x509.Certificate {
	return x509.Certificate{Subject: pkix.Name{CommonName: name},
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
}

func leafTemplate(name string, dnsNames ...string) x509.Certificate {
	return x509.Certificate{Subject: pkix.Name{CommonName: name}, DNSNames: dnsNames}
}

func bundle(certs ...*testCert) (text []byte) {
	for _, c := range certs {
		text = append(text, encodeCerts(c.Certificate)...)
	}
	return text
}

func (c *testCert) keyPEM() []byte {
	return encode("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(c.key)))
}

// directory writes files into a new directory. It omits empty ones.
func directory(t *testing.T, files map[string][]byte) string {
	t.Helper()
	dir := t.TempDir()
	for name, data := range files {
		if len(data) == 0 {
			continue
		}
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// tlsDir returns a directory with a ca.crt and, unless chain is empty, a certificate and its key.
func tlsDir(t *testing.T, cas []byte, chain ...*testCert) string {
	t.Helper()
	files := map[string][]byte{CAFile: cas, CertFile: bundle(chain...)}
	if len(chain) > 0 {
		files[KeyFile] = chain[0].keyPEM()
	}
	return directory(t, files)
}
