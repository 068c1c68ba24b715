package browserguard

import (
	"context"
	"net"
	"net/http"
	"testing"
)

func TestOriginsCheck(t *testing.T) {
	const (
		own, rebound = "127.0.0.1:8080", "page.example:8080"
		page, socket = "Origin=http://page.example:8080 ", "Upgrade=websocket "
	)
	ctx := context.WithValue(t.Context(), http.LocalAddrContextKey,
		&net.TCPAddr{IP: net.IPv6loopback, Port: 8080})
	for _, c := range []struct {
		name, method, host, headers string
		accepted                    bool
	}{
		{"SDK", "POST", own, "", true},
		{"Node's fetch", "POST", own, "Sec-Fetch-Mode=cors User-Agent=node", true},
		{"container", "GET", "host.docker.internal:8080", "", true},
		{"HAProxy without forwarding headers", "POST", "llm.example", "", true},
		{"sidecar on the same port", "POST", "llm.example:8080", forwarded, true},
		{"PowerShell", "POST", "llm.example:8080", browser, true},
		{"PowerShell through a proxy", "GET", "llm.example", browser, true},
		{"WebSocket library", "GET", "llm.example", socket + "Origin=http://llm.example", true},
		{"typed address", "GET", own, "Sec-Fetch-Site=none " + browser, true},
		{"the proxy's own page", "POST", own, page + "Sec-Fetch-Site=same-origin", true},
		{"listed origin", "POST", own, "Origin=http://app.example:8080 " + crossSite, true},
		{"read by a listed origin", "GET", "app.example:8080", browser, true},

		{"fetch", "POST", own, page + crossSite, false},
		{"preflight", "OPTIONS", own, page, false},
		{"sandboxed form", "POST", own, "Origin=null", false},
		{"image", "GET", own, crossSite, false},
		{"prefetch", "GET", own, "Sec-Fetch-Site=none Sec-Purpose=prefetch", false},
		{"another port", "POST", own, "Origin=http://app.example Sec-Fetch-Site=same-site", false},
		{"page through a proxy", "POST", "llm.example", page + forwarded, false},
		{"page's WebSocket", "GET", own, page + socket + browser, false},
		{"rebinding POST", "POST", rebound, page + "User-Agent=curl " + forwarded, false},
		{"rebinding GET", "GET", rebound, browser + " " + forwarded, false},
	} {
		r := request(c.host, c.headers).WithContext(ctx)
		r.Method = c.method
		if err := (Origins{"http://App.example:8080"}).Check(r); (err == nil) != c.accepted {
			t.Errorf("%s: got %v", c.name, err)
		}
		if err := (Origins{anyOrigin}).Check(r); err != nil {
			t.Errorf("%s, with all origins allowed: got %v", c.name, err)
		}
	}
}

func TestOriginsValidate(t *testing.T) {
	for origin, valid := range map[string]bool{"http://localhost:3000": true, "app://notes": true,
		"*": true, "": false, "null": false, "localhost:3000": false, "https://a.example/": false,
		"https://*.example": false, "http://[": false} {
		if err := (Origins{origin}).Validate(); (err == nil) != valid {
			t.Errorf("%q: got %v", origin, err)
		}
	}
}
