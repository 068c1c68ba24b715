// Package browserguard keeps web pages away from the HTTP servers that a browser can reach.
//
// A page has two ways in. It can make the browser send a cross-origin request without asking the
// server first, such as a form's POST or an image's GET. And it can point its own host name at the
// server's address (DNS rebinding), after which its requests are same-origin. The first kind has
// headers that only a browser sets, and the second has the page's name in Host.
//
// A reverse proxy passes on the end user's headers, and often the Host. It differs from a page in
// two ways. It adds headers that a cross-origin page cannot set. And its Host does not have the
// server's port, which a browser that has connected to the server always sends.
//
// A Guard is immutable. Packages agent and node have one for each HTTP listener. Package gateway
// uses Origins.
package browserguard

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// AnyHost is the allowed host that switches the check of Host off.
const AnyHost = "*"

// ErrWebPage is returned for a request that a web page has made.
var ErrWebPage = errors.New("requests from web pages are not served; a reverse proxy must set " +
	"X-Forwarded-For")

// proxyHeaders are set by reverse proxies. A cross-origin page could set them only after a CORS
// preflight, which no server here accepts.
var proxyHeaders = []string{
	"X-Forwarded-For", "X-Forwarded-Uri", "X-Forwarded-Method", "X-Forwarded-Host",
	"X-Forwarded-Proto", "Forwarded", "X-Real-Ip", "X-Original-Uri", "X-Leased-Token",
}

// Guard checks the requests of one listener. A nil Guard accepts all.
type Guard struct {
	loopback bool
	port     string
	allowed  []string // normalized
}

// New returns the guard for a listener. It is nil unless the listener uses TCP, because a browser
// cannot connect to a Unix socket. allowed has further host names: see ValidateHosts.
func New(listener net.Addr, allowed []string) *Guard {
	tcp, ok := listener.(*net.TCPAddr)
	if !ok {
		return nil
	}
	g := &Guard{loopback: tcp.IP.IsLoopback(), port: strconv.Itoa(tcp.Port)}
	for _, name := range allowed {
		g.allowed = append(g.allowed, normalize(name))
	}
	return g
}

// ValidateHosts checks that each name is a host name without a port, or AnyHost.
func ValidateHosts(names []string) error {
	for _, name := range names {
		if name != AnyHost && (name == "" || strings.ContainsAny(name, ":/*@ \t")) {
			return fmt.Errorf("is %.100q, must be a host name without scheme and port, or %s",
				name, AnyHost)
		}
	}
	return nil
}

// CheckAPI checks a request that only programs send.
func (g *Guard) CheckAPI(r *http.Request) error {
	if g == nil {
		return nil
	}
	if err := g.checkHost(r); err != nil {
		return err
	}
	return g.checkOrigin(r)
}

// CheckSubrequest checks a forward authentication request, which has the end user's headers.
func (g *Guard) CheckSubrequest(r *http.Request) error {
	if g == nil {
		return nil
	}
	if isProxied(r) {
		return g.CheckRead(r)
	}
	// Over plain HTTP, a browser sends Sec-Fetch-Site only to loopback addresses, and an image request
	// has no Origin. A page can suppress Referer, but not User-Agent.
	if header(r, "Sec-Fetch-Site") == "" && (header(r, "Referer") != "" || hasBrowserAgent(r)) {
		return ErrWebPage
	}
	return g.CheckAPI(r)
}

// CheckRead checks a request that changes nothing, and that may have come through a reverse proxy.
// The same-origin policy hides the response from a cross-origin page.
func (g *Guard) CheckRead(r *http.Request) error {
	if g == nil {
		return nil
	}
	if _, port := splitHost(r.Host); port != g.port && isProxied(r) {
		return nil
	}
	return g.checkHost(r)
}

// checkHost rejects a foreign Host on a loopback listener. Other listeners have names that the
// server does not know. With TLS, a browser has verified the name against the certificate.
func (g *Guard) checkHost(r *http.Request) error {
	if !g.loopback || g.isOwn(r) {
		return nil
	}
	return fmt.Errorf("header Host: is %.100q, must be localhost, an IP address or a name in "+
		"--allow-host", r.Host)
}

// checkOrigin rejects what a page has sent, unless its origin is a name of the server.
func (g *Guard) checkOrigin(r *http.Request) error {
	site, origin := header(r, "Sec-Fetch-Site"), header(r, "Origin")
	if isTyped(r) || site == "" && origin == "" { // a typed address, or a program
		return nil
	}
	_, originHost, _ := strings.Cut(origin, "://")
	if (site == "same-origin" || site == "" && originHost == r.Host) && g.isOwn(r) {
		return nil
	}
	return ErrWebPage
}

// isTyped reports whether the user has typed the address. A prefetch that a page has requested can
// have the site "none" too.
func isTyped(r *http.Request) bool {
	return header(r, "Sec-Fetch-Site") == "none" && header(r, "Sec-Purpose") == ""
}

func hasBrowserAgent(r *http.Request) bool {
	return strings.HasPrefix(header(r, "User-Agent"), "Mozilla/")
}

// isOwn reports whether a request's Host is one that no foreign page can have.
func (g *Guard) isOwn(r *http.Request) bool {
	host, _ := splitHost(r.Host)
	if host == "127.0.0.1" || host == "" || r.TLS != nil {
		return true
	}
	host = normalize(host)
	if host == "localhost" || strings.HasSuffix(host, ".localhost") ||
		slices.Contains(g.allowed, host) || slices.Contains(g.allowed, AnyHost) {
		return true
	}
	_, err := netip.ParseAddr(host)
	return err == nil
}

// isProxied reports whether a request has a sign of a reverse proxy. Without further settings,
// nginx speaks HTTP/1.0, or sends the name of its upstream block as Host.
func isProxied(r *http.Request) bool {
	isSet := func(name string) bool { return r.Header[name] != nil }
	return slices.ContainsFunc(proxyHeaders, isSet) || !r.ProtoAtLeast(1, 1) ||
		!strings.ContainsAny(r.Host, ".:") && normalize(r.Host) != "localhost"
}

// header is Header.Get for a canonical name.
func header(r *http.Request, name string) string {
	if values := r.Header[name]; len(values) > 0 {
		return values[0]
	}
	return ""
}

// splitHost returns the host of a Host header without brackets, and its port or else HTTP's.
func splitHost(text string) (host, port string) {
	host, port = text, "80"
	if i := strings.LastIndexByte(text, ':'); i > strings.LastIndexByte(text, ']') {
		host, port = text[:i], text[i+1:]
	}
	return strings.TrimSuffix(strings.TrimPrefix(host, "["), "]"), port
}

func normalize(host string) string { return strings.ToLower(strings.TrimSuffix(host, ".")) }
