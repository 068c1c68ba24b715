package certs

import (
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc/credentials"
)

// TestOtherCAs: certificates as other CAs make them work: with a CA in between, from the second of
// two CAs of one name, with keys of each kind, without a subject, with text between the blocks, and
// for a name that is no address. A client that checks names by itself works, too.
func TestOtherCAs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := certify(nil, caTemplate("kubernetes"), year, nil)
		second := certify(nil, caTemplate("kubernetes"), year, nil)
		between := certify(second, caTemplate("between"), year, nil)
		_, edKey, err := ed25519.GenerateKey(rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		rsaKey := must(rsa.GenerateKey(rand.Reader, 2048))
		var dirs []string
		for _, by := range []struct {
			key crypto.Signer
			pem []byte
		}{
			{edKey, encode("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(edKey)))},
			{rsaKey, encode("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(rsaKey))},
		} {
			leaf := certify(between, x509.Certificate{
				DNSNames:    []string{"n1.example", ClusterName("prod")},
				IPAddresses: []net.IP{net.IPv4(10, 0, 0, 1)},
				ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
			}, year, by.key)
			dirs = append(dirs, directory(t, map[string][]byte{
				CAFile:   fmt.Appendf(nil, "# the first\n%s\n# the second\n%s", bundle(first), bundle(second)),
				CertFile: fmt.Appendf(nil, "%s\n%s", bundle(leaf), bundle(between)),
				KeyFile:  by.pem,
			}))
		}
		var log logged
		called := NewGate(open(t, dirs[1], true, log.to()), false, log.to())
		caller := NewGate(open(t, dirs[0], true, log.to()), false, log.to())
		conn, err := caller.Dial(network{echo(called)}.connect, timeout)
		if err != nil {
			t.Fatalf("%v, logged %s", err, log.String())
		}
		_ = conn.Close()
		if got := callAPI(t, called, ForClient(caller.store)); got != "\x00" {
			t.Errorf("a client: got %q, logged %s", got, log.String())
		}
		own := caller.store.now()
		foreign := credentials.NewTLS(&tls.Config{RootCAs: own.roots,
			Certificates: []tls.Certificate{*own.own}})
		if got := callAPI(t, called, foreign); got != "\x00" {
			t.Errorf("a client of another make: got %q, logged %s", got, log.String())
		}
	})
}
