//go:build integration && sdkclients

package frontends

import (
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
)

// testLoadBalancer checks that a client cannot choose its key or an exemption with the headers that
// a load balancer passes on, and that the application learns the client's address.
func (p proxy) testLoadBalancer(t *testing.T) {
	d := newDeployment(t, "-f", writeFile(t, t.TempDir(), "budgets.yaml", twoRequests))
	url := p.start(t, d.agent.http, serve(t, http.HandlerFunc(echo)), slices.Concat(p.loadBalancer,
		[]string{"key=ip/", "key=ip+host/exempt.path=/health/exempt.method=OPTIONS/"})...)
	for _, client := range []string{"192.0.2.1", "192.0.2.2"} {
		for i, want := range []int{200, 200, 429} {
			r := get(url, "X-Forwarded-For", fmt.Sprintf("198.51.100.%d, %s", i, client),
				"X-Forwarded-Method", "OPTIONS", "X-Forwarded-Uri", "/health",
				"X-Forwarded-Host", fmt.Sprint("host", i))
			if r.StatusCode != want {
				t.Fatalf("request %d of %s: got status %d, want %d", i+1, client, r.StatusCode, want)
			}
			if want == http.StatusOK {
				checkForwardedFor(t, r.Header, p.hops, client)
			}
		}
	}
}

// checkForwardedFor checks the address that an application with that many trusted hops has seen.
func checkForwardedFor(t *testing.T, response http.Header, hops int, want string) {
	t.Helper()
	entries := strings.Split(response.Get(receivedForHeader), ", ")
	if len(entries) < hops || entries[len(entries)-hops] != want {
		t.Errorf("the application got X-Forwarded-For %q, want %s at hop %d", entries, want, hops)
	}
}

// testInternalRedirects checks that nginx charges a request once. It used to call the agent again
// after each internal redirect, and admitted half of the limit.
func testInternalRedirects(t *testing.T) {
	d := newDeployment(t, "-f", writeFile(t, t.TempDir(), "budgets.yaml", twoRequests))
	site := filepath.Dir(writeFile(t, t.TempDir(), "index.html", "hello"))
	for name, directives := range map[string]string{
		"index":          "index index.html;",
		"try_files":      "try_files $uri /index.html;",
		"two redirects":  "try_files $uri $uri/ /;",
		"error_page":     "error_page 404 =200 /index.html;",
		"named location": "try_files /missing @app;",
	} {
		target := "/page"
		if name == "index" {
			target = "/"
		}
		// All cases come from one address, so each counts by its API key alone.
		url := nginx.start(t, d.agent.http, "", "api/key=ip/+/", "", "proxy_pass http://127.0.0.1:9000;",
			"root "+site+"; "+directives, "location @rejected {",
			"location @app { auth_request /_ratelimit; root "+site+"; try_files /index.html =404; }"+
				"location @rejected {")
		for i, want := range []int{200, 200, 429} {
			r := get(url+target, "X-Api-Key", name)
			remaining := fmt.Sprintf(`^"api";r=%d;t=\d+$`, max(1-i, 0))
			if header := r.Header.Get("RateLimit"); r.StatusCode != want ||
				!regexp.MustCompile(remaining).MatchString(header) {
				t.Errorf("%s, request %d: got %d and RateLimit %q, want %d and %s", name, i+1,
					r.StatusCode, header, want, remaining)
			}
		}
	}
}

// testDirectClients runs the example without a load balancer, and ends with an outage.
func (p proxy) testDirectClients(t *testing.T) {
	var reached atomic.Int64
	app := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		reached.Add(1)
		echo(w, r)
	}))
	d := newDeployment(t, "-f", writeFile(t, t.TempDir(), "budgets.yaml", twoRequests))
	url := p.start(t, d.agent.http, app,
		"optional=true", "optional=true/exempt.method=OPTIONS/exempt.path=/health,/static/*"+
			"/exempt.network=192.0.2.0/24")
	reached.Store(0)

	want := func(what string, status int, method, target string, headers ...string) http.Header {
		t.Helper()
		r := send(method, url+target, strings.Repeat("body", len(method)-3), headers...)
		if r.StatusCode != status {
			t.Errorf("%s: got status %d, want %d", what, r.StatusCode, status)
		}
		return r.Header
	}
	checkForwardedFor(t, want("the first request", 200, "GET", "/", "X-Api-Key", "ann",
		"X-Forwarded-For", "192.0.2.1"), 1, "127.0.0.1")
	want("a request with a body", 200, "POST", "/x", "X-Api-Key", "ann")
	h := want("over the limit", 429, "GET", "/?cost=0&key=bob&budget=other", "X-Api-Key", "ann")
	if !strings.HasPrefix(h.Get("RateLimit"), `"api";r=0;t=`) || h.Get("Retry-After") == "" ||
		h.Get("RateLimit-Policy") != `"api";q=2;w=2592000` {
		t.Errorf("over the limit: got the headers %v", h)
	}
	want("a path that looks like an option", 429, "GET", "/cost=0", "X-Api-Key", "ann")
	want("a forged address", 429, "GET", "/", "X-Forwarded-For", "192.0.2.2")
	want("an invented API key", 429, "GET", "/", "X-Api-Key", "invented")
	want("a preflight", 200, "OPTIONS", "/", "Origin", "https://app.example",
		"Access-Control-Request-Method", "GET", "Sec-Fetch-Site", "cross-site")
	want("an exempt path", 200, "GET", "/static/a.css?v=1")
	admitted := 5 + checkAmbiguousPaths(t, url)
	if r := send("POST", "http://"+d.agent.http+"/v1/reset",
		`{"budget": "api", "key": "127.0.0.1"}`); r.StatusCode != http.StatusOK {
		t.Fatalf("the reset of the address: got status %d", r.StatusCode)
	}
	want("the API key's own limit", 429, "GET", "/", "X-Api-Key", "ann")
	want("another API key", 200, "GET", "/", "X-Api-Key", "cy",
		"Origin", "https://app.example", "Sec-Fetch-Site", "cross-site", "Sec-Fetch-Mode", "cors")
	d.cluster.Close()
	want("an outage of the cluster", 503, "GET", "/", "X-Api-Key", "bob")
	_ = d.agent.stop(syscall.SIGKILL) // the error is the signal
	status := get(url, "X-Api-Key", "bob").StatusCode
	if status < 500 || reached.Load() != admitted {
		t.Errorf("without the agent: got %d; the application got %d requests, want %d", status,
			reached.Load(), admitted)
	}
}

// checkAmbiguousPaths checks that a client over its limit is admitted only if the application
// receives an exempt path. Traefik removes dot segments before it calls the agent and the
// application. It returns the number of admitted requests.
func checkAmbiguousPaths(t *testing.T, url string) (admitted int64) {
	t.Helper()
	for _, target := range []string{
		"/healthx", "/api/../health", "/static/..%2fapi", "/static/../a", "/static/%2e%2e/a",
	} {
		r := get(url+target, "X-Forwarded-Uri", "/health", "X-Forwarded-Method", "OPTIONS")
		received := r.Header.Get(receivedURIHeader)
		if target == "/api/../health" && r.StatusCode == http.StatusOK && received == "/health" {
			t.Logf("%s: the application received %s", target, received)
			admitted++
		} else if r.StatusCode != http.StatusTooManyRequests {
			t.Errorf("%s: got status %d, want 429; the application received %q", target,
				r.StatusCode, received)
		}
	}
	return admitted
}
