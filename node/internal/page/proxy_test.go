//go:build nightly

package page

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// TestPageBehindProxies looks at the page through proxies that have it below a path, without a
// slash behind it, and that ask for a sign-in of their own: a node that was up was said not to
// answer.
func TestPageBehindProxies(t *testing.T) {
	b := openBrowser(t)
	site := http.NewServeMux()
	Site{Document: func(_ Viewer, find string) ([]byte, error) {
		return json.Marshal(fleet(1000, find))
	}}.Add(site)
	var ended atomic.Value // how the proxy answers once a session has ended
	ended.Store("")
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		how, _ := ended.Load().(string)
		switch {
		case r.URL.Path == "/leased":
			r.URL.Path = "/"
		case !strings.HasPrefix(r.URL.Path, "/leased/"):
			http.NotFound(w, r)
			return
		case how == "redirect":
			http.Redirect(w, r, "http://127.0.0.1:1/login", http.StatusFound)
			return
		case how != "":
			w.Header().Set("Content-Type", "text/html")
			if how == "refuse" {
				w.WriteHeader(http.StatusUnauthorized)
			}
			_, _ = w.Write([]byte("<html><h1>Log in</h1></html>"))
			return
		default:
			r.URL.Path = strings.TrimPrefix(r.URL.Path, "/leased")
		}
		site.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	at := proxy.URL + "/leased?find=database-24"
	b.open(at, 1280, "light")
	b.until(`document.querySelectorAll("#limits > li").length === 11`)
	b.eval(`[...document.querySelectorAll("#limits a")].find((a) => a.text.endsWith("0")).click()`)
	b.until(`document.querySelectorAll("#limits > li").length === 1 &&
		location.search === "?find=database-240"`)
	if to := b.eval(`document.getElementById("sign-in").href`); to != proxy.URL+"/leased/sign-in" {
		t.Errorf("one signs in at %s", to)
	}
	b.eval("history.back()")
	b.until(`document.querySelectorAll("#limits > li").length === 11`)
	for _, how := range []string{"redirect", "refuse", "page"} {
		ended.Store(how)
		b.until(`document.body.innerText.includes(
			"Your session at the proxy in front of this node has expired")`)
		if to := b.eval(`document.getElementById("sign-in").href`); !strings.Contains(to, "?find=") {
			t.Errorf("%s: one signs in at %s", how, to)
		}
		ended.Store("")
		b.open(at, 1280, "light")
	}
}
