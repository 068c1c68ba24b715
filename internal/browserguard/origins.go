package browserguard

import (
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// anyOrigin is the entry of Origins that allows all web pages.
const anyOrigin = "*"

// Origins lists the origins, such as https://app.example, whose web pages may use a server.
//
// It is for a server whose callers are third-party SDKs and proxies. Those may send any Host, so
// unlike Guard.CheckAPI, Check rejects only requests that have a browser's headers.
type Origins []string

// Validate checks that each entry is an origin as browsers send it, or "*".
func (o Origins) Validate() error {
	for _, origin := range o {
		u, err := url.Parse(origin)
		if origin != anyOrigin && (err != nil || u.Host == "" || strings.Contains(origin, "*") ||
			!strings.EqualFold(origin, u.Scheme+"://"+u.Host)) {
			return fmt.Errorf("is %.100q, must be a scheme and a host without a path, such as "+
				"http://localhost:3000, or %s", origin, anyOrigin)
		}
	}
	return nil
}

// Check rejects the request of a web page whose origin is not listed, also through a proxy.
func (o Origins) Check(r *http.Request) error {
	origin := header(r, "Origin")
	switch {
	case isFromForeignPage(r):
	case isReboundRead(r):
		origin = "http://" + r.Host
	default:
		return nil
	}
	if slices.ContainsFunc(o, func(allowed string) bool {
		return allowed == anyOrigin || strings.EqualFold(allowed, origin)
	}) {
		return nil
	}
	return fmt.Errorf("the request is from a web page whose origin %.100q is not in --allow-origin",
		origin)
}

// isFromForeignPage covers every request that can change something. Browsers send Origin with
// WebSocket handshakes and all methods but GET and HEAD, also after DNS rebinding.
func isFromForeignPage(r *http.Request) bool {
	if site := header(r, "Sec-Fetch-Site"); site != "" {
		// Browsers send this header only over TLS or to localhost, where no name can be rebound.
		return site != "same-origin" && !isTyped(r)
	}
	// WebSocket libraries send Origin too. A page cannot change the User-Agent of a handshake.
	return header(r, "Origin") != "" &&
		(hasBrowserAgent(r) || !strings.EqualFold(header(r, "Upgrade"), "websocket"))
}

// isReboundRead reports whether a browser reads from a loopback address under a foreign name.
func isReboundRead(r *http.Request) bool {
	if r.Method != http.MethodGet || !hasBrowserAgent(r) {
		return false
	}
	local, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	g := New(local, nil)
	_, port := splitHost(r.Host)
	return g != nil && port == g.port && g.checkHost(r) != nil
}
