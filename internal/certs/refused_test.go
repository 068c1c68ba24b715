package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/credentials"
)

// TestExpiredMeanwhile: a certificate that ends while a program runs is refused, and both sides say
// so.
func TestExpiredMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours := authority(t)
		node, client := member("n1"), Subject{Name: "client"}
		for _, tc := range []struct {
			short          *Subject
			nodes, clients string
		}{
			{&client, "the certificate of CN=client expired at", "it has expired, or the clocks differ"},
			{&node, "rejected this side's certificate", "the certificate of CN=n1 expired at"},
		} {
			node.Valid, client.Valid = year, year
			tc.short.Valid = time.Hour
			var log logged
			gate := NewGate(open(t, issue(t, ours, node), true, log.to()), false, log.to())
			caller := ForClient(open(t, issue(t, ours, client), false, log.to()))
			time.Sleep(2 * time.Hour) //nolint:forbidigo // in a bubble
			got := callAPI(t, gate, caller)
			if !strings.Contains(got, tc.clients) || !strings.Contains(log.String(), tc.nodes) {
				t.Errorf("%s: the client got %q, the node logged %q", tc.short.Name, got, log.String())
			}
		}
	})
}

// An expired CA file or a wrong clock once counted as an outage, so clients failed open.
func TestEveryInvalidCertificateIsMisconfiguration(t *testing.T) {
	leaf, ca := &x509.Certificate{}, &x509.Certificate{}
	for _, invalid := range []x509.CertificateInvalidError{
		{Cert: leaf, Reason: x509.Expired}, {Cert: ca, Reason: x509.Expired},
		{Cert: &x509.Certificate{NotBefore: time.Now().Add(time.Hour)}, Reason: x509.Expired},
		{Cert: leaf, Reason: x509.IncompatibleUsage}, {Cert: leaf, Reason: x509.NotAuthorizedToSign},
	} {
		err := new(set).explainCert(invalid, leaf)
		if p, ok := errors.AsType[*Problem](err); !ok || !p.Untrusted {
			t.Errorf("%v: want Untrusted", err)
		}
	}
}

func TestOnlyAProxyWithoutANodeCountsAsDown(t *testing.T) {
	for status, want := range map[string]bool{"403": true, "407": true, "408": false, "503": false} {
		err := refusesPlain([]byte("HTTP/1.1 " + status + " Text\r\n\r\n"))
		if p, ok := errors.AsType[*Problem](err); !ok || p.Untrusted != want {
			t.Errorf("status %s: got %v, want Untrusted to be %t", status, err, want)
		}
	}
}

// TestAnotherName: a client takes a server that is no member only for the name that it called.
func TestAnotherName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := certify(nil, caTemplate("web"), year, nil)
		dir := tlsDir(t, bundle(ca))
		for host, want := range map[string]string{
			"10.0.0.1": "\x00", // which callAPI calls
			"10.0.0.2": "is for 10.0.0.2, and is neither for 10.0.0.1 nor a member certificate",
		} {
			leaf := certify(ca, x509.Certificate{IPAddresses: []net.IP{net.ParseIP(host)},
				ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}, year, nil)
			server := credentials.NewTLS(&tls.Config{Certificates: []tls.Certificate{
				{Certificate: [][]byte{leaf.Raw}, PrivateKey: leaf.key}}})
			got := callServer(t, func(raw net.Conn) {
				if conn, _, err := server.ServerHandshake(raw); err == nil {
					_, _ = conn.Write([]byte{0})
					_, _ = io.Copy(io.Discard, conn)
				}
			}, ForClient(open(t, dir, false, nil)))
			if !strings.Contains(got, want) {
				t.Errorf("a certificate for %s: got %q, want %q", host, got, want)
			}
		}
	})
}

// TestPageIsNoPortForClients: who called the port of a node's page was told to bring certificates.
func TestPageIsNoPortForClients(t *testing.T) {
	for said, want := range map[string]string{
		"HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n": "the address belongs to a web server",
		api.Refusal(errSpeaksPlain.Error()):                     "the node requires TLS",
		"\x15\x03\x01":                                          "the node requires TLS",
	} {
		if err := refusesPlain([]byte(said)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", said, err, want)
		}
	}
}
