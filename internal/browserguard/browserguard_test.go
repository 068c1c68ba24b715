package browserguard

import (
	"crypto/tls"
	"net"
	"net/http"
	"strings"
	"testing"
)

const (
	crossSite = "Sec-Fetch-Site=cross-site"
	browser   = "User-Agent=Mozilla/5.0"
	forwarded = "X-Forwarded-For=203.0.113.9"
)

func request(host, headers string) *http.Request {
	r := &http.Request{Host: host, Header: http.Header{}, ProtoMajor: 1, ProtoMinor: 1}
	for field := range strings.FieldsSeq(headers) {
		switch name, value, _ := strings.Cut(field, "="); name {
		case "HTTP/1.0":
			r.ProtoMinor = 0
		case "TLS":
			r.TLS = &tls.ConnectionState{}
		default:
			r.Header.Set(name, value)
		}
	}
	return r
}

func TestChecks(t *testing.T) {
	guards := map[string]*Guard{
		"loopback": New(&net.TCPAddr{IP: net.IPv6loopback, Port: 8080}, []string{"Agent.Example."}),
		"any":      New(&net.TCPAddr{IP: net.IPv6loopback, Port: 8080}, []string{AnyHost}),
		"wildcard": New(&net.TCPAddr{Port: 8080}, nil),
		"unix":     New(&net.UnixAddr{Name: "agent.sock"}, nil),
	}
	// accepted has a for CheckAPI, s for CheckSubrequest and r for CheckRead.
	for _, c := range []struct{ name, guard, host, headers, accepted string }{
		{"curl", "loopback", "127.0.0.1:8080", "", "asr"},
		{"IPv6", "loopback", "[::1]:8080", "", "asr"},
		{"IPv6 without a port", "loopback", "[::1]", "", "asr"},
		{"localhost", "loopback", "LocalHost.:9000", "", "asr"},
		{"below localhost", "loopback", "agent.localhost:8080", "", "asr"},
		{"allowed name", "loopback", "agent.example:8080", "", "asr"},
		{"all names allowed", "any", "page.example:8080", "", "asr"},
		{"name in a certificate", "loopback", "own.example:8080", "TLS", "asr"},
		{"Node's fetch", "loopback", "localhost:8080", "Sec-Fetch-Mode=cors User-Agent=node", "asr"},
		{"typed address", "loopback", "localhost:8080", "Sec-Fetch-Site=none " + browser, "asr"},
		{"Unix socket", "unix", "agent.example", "", "asr"},
		{"service name", "wildcard", "leased.prod.svc:8080", "", "asr"},

		{"nginx", "loopback", "leased", forwarded + " " + crossSite + " " + browser, "sr"},
		{"nginx without headers", "loopback", "leased", crossSite + " " + browser, "sr"},
		{"nginx with HTTP/1.0", "loopback", "127.0.0.1:8080", "HTTP/1.0 " + crossSite, "sr"},
		{"Caddy", "loopback", "shop.example", forwarded + " Origin=https://a.example", "sr"},
		{"Caddy on a port", "loopback", "shop.example:8000", forwarded + " " + crossSite, "sr"},
		{"Traefik", "loopback", "127.0.0.1:8080", forwarded + " " + crossSite, "sr"},
		{"remote proxy", "wildcard", "leased.prod.svc:8080", forwarded + " " + crossSite, "sr"},

		{"rebinding", "loopback", "page.example:8080", "", ""},
		{"rebinding through a tunnel", "loopback", "page.example", "", ""},
		{"rebinding as a proxy", "loopback", "page.example:8080", forwarded, ""},
		{"single label", "loopback", "page:8080", forwarded, ""},
		{"localhost as a prefix", "loopback", "localhost.page.example:8080", "", ""},
		{"localhost as a suffix", "loopback", "notlocalhost:8080", "", ""},
		{"address as a prefix", "loopback", "127.0.0.1.page.example:8080", "", ""},
		{"rebinding POST", "wildcard", "page.example:8080", "Origin=http://page.example:8080", "r"},
		{"image", "loopback", "127.0.0.1:8080", crossSite, "r"},
		{"image from another port", "loopback", "localhost:8080", "Sec-Fetch-Site=same-site", "r"},
		{"image without fetch metadata", "wildcard", "10.0.0.1:8080", browser, "ar"},
		{"prefetch", "loopback", "127.0.0.1:8080", "Sec-Fetch-Site=none Sec-Purpose=prefetch", "r"},
		{"form", "loopback", "127.0.0.1:8080", "Origin=https://page.example", "r"},
		{"sandboxed form", "any", "127.0.0.1:8080", "Origin=null", "r"},
	} {
		g, r, got := guards[c.guard], request(c.host, c.headers), ""
		for i, err := range []error{g.CheckAPI(r), g.CheckSubrequest(r), g.CheckRead(r)} {
			if err == nil {
				got += "asr"[i : i+1]
			}
		}
		if got != c.accepted {
			t.Errorf("%s: got %q, want %q", c.name, got, c.accepted)
		}
	}
}

func TestUsualRequestsAllocateNothing(t *testing.T) {
	g := New(&net.TCPAddr{IP: net.IPv6loopback, Port: 8080}, nil)
	direct, proxied := request("localhost:8080", ""), request("leased", forwarded)
	if n := testing.AllocsPerRun(10, func() {
		_, _ = g.CheckAPI(direct), g.CheckSubrequest(proxied)
	}); n != 0 {
		t.Errorf("got %g allocations", n)
	}
}

func TestValidateHosts(t *testing.T) {
	for name, valid := range map[string]bool{"a.example": true, "*": true, "": false,
		"a.example:80": false, "http://a": false, "*.example": false} {
		if err := ValidateHosts([]string{name}); (err == nil) != valid {
			t.Errorf("%q: got %v", name, err)
		}
	}
}
