package certs

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"log/slog"
	"net"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc/credentials"
)

var discard = slog.New(slog.DiscardHandler)

// accepted is what callAPI returns if the handshake succeeds.
const accepted = "\x00"

func withURIs(c x509.Certificate, uris ...string) x509.Certificate {
	for _, uri := range uris {
		c.URIs = append(c.URIs, must(url.Parse(uri)))
	}
	return c
}

func clientOnly(c x509.Certificate) x509.Certificate {
	c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	return c
}

// roleAt returns what a gate takes the holder of a directory for at the API, and whether it may use
// a member port. The holder accepts any server, so that only the gate decides.
func roleAt(t *testing.T, gate *Gate, dir string) (role string, memberPort bool) {
	t.Helper()
	config := open(t, dir, false, discard).now().client(nil)
	config.NextProtos = []string{"h2"}
	role = "rejected"
	callServer(t, func(raw net.Conn) {
		_, info, err := gate.Credentials().ServerHandshake(raw)
		switch _, member := CallerOf(info); {
		case err != nil:
		case member:
			role = "member"
		case WithoutCertificate(info):
			role = "anonymous"
		default:
			role = "client"
		}
	}, credentials.NewTLS(config))
	conn := tls.Client(must(network{echo(gate)}.connect()), config)
	_, err := io.ReadFull(conn, make([]byte, len(welcome)))
	_ = conn.NetConn().Close()
	synctest.Wait()
	return role, err == nil
}

// TestRoles: the API took any certificate with a leased-server.* name for a member's, so a staging
// node could operate production.
func TestRoles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		root := certify(nil, caTemplate("root"), year, nil)
		dirOf := func(c x509.Certificate) string {
			return tlsDir(t, bundle(root), certify(root, c, year, nil))
		}
		node := func(names ...string) x509.Certificate { return leafTemplate("n", names...) }
		prod, staging := ClusterName("prod"), ClusterName("staging")
		clientCA := certify(root, clientOnly(caTemplate("clients")), year, nil)
		stranger := certify(certify(nil, caTemplate("other"), year, nil), node(prod), year, nil)
		for _, tc := range []struct{ name, dir, want string }{
			{"a member", dirOf(node(prod)), "member"},
			{"upper case", dirOf(node("LEASED-Server.Prod")), "member"},
			{"a member of two clusters", dirOf(node(staging, prod)), "member"},
			{"another cluster", dirOf(node(staging)), "rejected"},
			{"a longer domain", dirOf(node(prod + ".test")), "rejected"},
			{"a wildcard domain", dirOf(node("leased-server.*")), "rejected"},
			{"a foreign node bound to prod", dirOf(withURIs(node(staging), "leased://prod")), "rejected"},
			{"another CA", tlsDir(t, bundle(root), stranger), "rejected"},
			{"a wildcard host", dirOf(node("*.prod")), "client"},
			{"the name as common name", dirOf(leafTemplate(prod)), "client"},
			{"a client that names a node", dirOf(clientOnly(node(prod))), "client"},
			{"a node from a CA for clients",
				tlsDir(t, bundle(root), certify(clientCA, node(prod), year, nil), clientCA), "client"},
			{"bound to prod", dirOf(withURIs(node(), "leased://staging", "leased://PROD")), "client"},
			{"bound to staging", dirOf(withURIs(node(), "leased://staging")), "rejected"},
			{"no certificate", tlsDir(t, bundle(root)), "rejected"},
		} {
			for _, tokenAuth := range []bool{false, true} {
				gate, want := NewGate(open(t, dirOf(node(prod)), true, discard), false, discard), tc.want
				if tokenAuth {
					gate.AllowTokenAuth()
				}
				if tokenAuth && tc.name == "no certificate" {
					want = "anonymous"
				}
				if got, port := roleAt(t, gate, tc.dir); got != want || port != (want == "member") {
					t.Errorf("%s, token authentication %t: got %s and member port %t, want %s",
						tc.name, tokenAuth, got, port, want)
				}
			}
		}
	})
}

// publicCA replaces the system's CAs, which a process can do only once.
var publicCA = sync.OnceValue(func() *testCert {
	ca := certify(nil, caTemplate("public"), year, nil)
	x509.SetFallbackRoots(poolOf([]*x509.Certificate{ca.Certificate}))
	return ca
})

// TestServerVerification: clients accepted any leased-server.* name for any host, even from a
// public CA, and even if their own certificate named another cluster.
func TestServerVerification(t *testing.T) {
	t.Setenv("GODEBUG", "x509usefallbackroots=1")
	synctest.Test(t, func(t *testing.T) {
		root := publicCA()
		dirOf := func(c x509.Certificate) string {
			return tlsDir(t, bundle(root), certify(root, c, year, nil))
		}
		elsewhere := leafTemplate("p1", ClusterName("prod"))
		prod, staging := elsewhere, leafTemplate("s1", ClusterName("staging"))
		prod.IPAddresses = []net.IP{net.IPv4(10, 0, 0, 1)} // which callAPI dials
		staging.IPAddresses = prod.IPAddresses
		web := withURIs(leafTemplate("web"), "leased://prod")
		onlyCA, noCA := tlsDir(t, bundle(root)), tlsDir(t, nil, certify(root, web, year, nil))
		const otherCluster, otherHost = "member of another cluster", "must have the host name"
		for _, tc := range []struct {
			name, dir, expect string
			node              x509.Certificate
			want              string
		}{
			{"bound client", dirOf(web), "", elsewhere, accepted},
			{"bound client at staging", dirOf(web), "", staging, otherCluster},
			{"node certificate at staging", dirOf(prod), "", staging, otherCluster},
			{"unbound client", onlyCA, "", elsewhere, accepted},
			{"expected cluster", onlyCA, "Prod", elsewhere, accepted},
			{"unexpected cluster", onlyCA, "prod", staging, otherCluster},
			{"no ca.crt", noCA, "", prod, accepted},
			{"no ca.crt, another host", noCA, "", elsewhere, otherHost},
			{"system CAs", "", "", prod, accepted},
			{"system CAs, another host", "", "prod", elsewhere, otherHost},
		} {
			gate := NewGate(open(t, dirOf(tc.node), true, discard), false, discard)
			gate.AllowTokenAuth()
			client := ForClient(System())
			if tc.dir != "" {
				client = ForClient(open(t, tc.dir, false, discard))
			}
			if tc.expect != "" {
				client.ExpectCluster(tc.expect)
			}
			if got := callAPI(t, gate, client); !strings.Contains(got, tc.want) {
				t.Errorf("%s: got %q, want %q", tc.name, got, tc.want)
			}
		}

		// A node forwards tokens, so it calls members only, whatever host name a server has.
		server := leafTemplate("web")
		server.IPAddresses = prod.IPAddresses
		other := &Gate{store: open(t, dirOf(server), false, discard), log: NewQuietLog(discard),
			turns: newTurns()}
		raw := must(network{echo(other)}.connect())
		gate := NewGate(open(t, dirOf(prod), true, discard), false, discard)
		if _, err := gate.Call(t.Context(), raw, "10.0.0.1:7101"); err == nil ||
			!strings.Contains(err.Error(), "is not a member certificate") {
			t.Errorf("forwarding to a server that is no member: got %v", err)
		}
		_ = raw.Close()
	})
}

// TestIdentities: all certificates with the subject O=SPIRE,C=US were one client, and so were names
// that began with the same 100 bytes.
func TestIdentities(t *testing.T) {
	nameIn := func(c x509.Certificate) string {
		name, _ := CallerOf(credentials.TLSInfo{State: tls.ConnectionState{
			PeerCertificates: []*x509.Certificate{certify(nil, c, year, nil).Certificate}}})
		return name
	}
	const id = "spiffe://example.org/web"
	long := id + strings.Repeat("/a", 100)
	org := pkix.Name{Organization: []string{"SPIRE"}}
	dns := []string{"web.svc", "web"}
	for _, tc := range []struct {
		cert x509.Certificate
		want string
	}{
		{withURIs(leafTemplate("billing", dns...), id), "billing"},
		{withURIs(x509.Certificate{}, id), id},
		{withURIs(x509.Certificate{Subject: org}, long), long},
		{withURIs(x509.Certificate{Subject: org, DNSNames: dns}, "urn:x", id), id},
		{withURIs(x509.Certificate{Subject: org}, "leased://prod", "urn:x", "urn:y"), "urn:x"},
		{withURIs(x509.Certificate{DNSNames: dns}, id), "web.svc"},
		{withURIs(x509.Certificate{Subject: org, DNSNames: dns}, "leased://prod"), "web.svc"},
		{x509.Certificate{Subject: org, EmailAddresses: []string{"a@example.org"}}, "a@example.org"},
		{x509.Certificate{Subject: org}, "O=SPIRE"},
	} {
		if got := nameIn(tc.cert); got != tc.want {
			t.Errorf("got %q, want %q", got, tc.want)
		}
	}
	seen := map[string]bool{}
	for _, name := range []string{long + long + "1", long + long + "2", "a\nb", "a\tb", "a?b", `a"b`} {
		got := nameIn(leafTemplate(name))
		if seen[got] || len(got) > maxIdentity || strings.ContainsAny(got, "\n\t") {
			t.Errorf("%q: got %q, which is taken, too long or not printable", name, got)
		}
		seen[got] = true
	}
}
