// Package page is a node's page for people: how the cluster is, what is used, who holds it and what
// was denied. The page is one document with its own style and script, and draws the JSON that it
// asks for every two seconds. Nothing else is loaded, and nothing can be changed.
package page

import (
	"bytes"
	"embed"
	"errors"
	"fmt"
	"html/template"
	"io"
	"net/http"
	"strings"

	"github.com/leased-io/leased/internal/keyname"
	"github.com/leased-io/leased/internal/look"
	"github.com/leased-io/leased/internal/overview"
)

//go:embed assets
var assets embed.FS

var (
	pageStyle  = look.Style + look.Text(assets, "assets/page.css")
	pageScript = look.Script(assets, "assets", "words", "rows", "keys", "spend", "regional",
		"cluster", "main")
	pageHTML = render()
	// The page also asks this node for its data, and has an empty icon so that nobody asks for one.
	policy = look.Policy(pageStyle, pageScript) + "; connect-src 'self'; img-src data:; " +
		"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
)

func render() string {
	var b strings.Builder
	page := template.Must(template.New("page").Parse(look.Text(assets, "assets/page.html")))
	err := page.Execute(&b, struct {
		Style  template.CSS
		Script template.JS
	}{template.CSS(pageStyle), template.JS(pageScript)}) // our own, whole
	if err != nil {
		panic(err)
	}
	return b.String()
}

// Site is a node as its page sees it.
type Site struct {
	// Document returns what somebody may see of what has a text in its name; an empty text stands for
	// everything. It fails with a *Refusal if that is nothing.
	Document func(by Viewer, find string) ([]byte, error)
	// TLS says that the port also takes TLS.
	TLS bool
	// CertificateOnly says that a viewer needs a client certificate, even with a token.
	CertificateOnly bool
}

// Add serves the page at /, its data at /overview.json, /sign-in and /conceal.
func (s Site) Add(mux *http.ServeMux) {
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Security-Policy", policy)
		send(w, "text/html; charset=utf-8", []byte(pageHTML))
	})
	mux.HandleFunc("GET /overview.json", s.serveData)
	mux.HandleFunc("GET /sign-in", s.signIn)
	mux.HandleFunc("POST /conceal", conceal)
}

// conceal responds with a search text for the secret in the body, so that no URL has the secret. A
// browser can compute the hashes itself only over HTTPS.
func conceal(w http.ResponseWriter, r *http.Request) {
	secret, err := io.ReadAll(http.MaxBytesReader(w, r.Body, keyname.MaxSecret))
	if err != nil || len(bytes.TrimSpace(secret)) == 0 {
		http.Error(w, fmt.Sprintf("body: must be a secret of 1..%d bytes", keyname.MaxSecret),
			http.StatusBadRequest)
		return
	}
	send(w, "text/plain; charset=utf-8", []byte(keyname.Conceal(string(secret))))
}

func (s Site) serveData(w http.ResponseWriter, r *http.Request) {
	find := r.URL.Query().Get("find")
	if len(find) > overview.MaxSearch {
		http.Error(w, fmt.Sprintf("find: has %d bytes, at most %d", len(find), overview.MaxSearch),
			http.StatusBadRequest)
		return
	}
	data, err := s.Document(viewerOf(r), find)
	if err == nil {
		send(w, "application/json", data)
		return
	}
	status := http.StatusServiceUnavailable
	if refused, is := errors.AsType[*Refusal](err); is {
		status = refused.Status
	}
	if status == http.StatusUnauthorized {
		// Browsers would ask for a password at "Basic", each time that the page asks for its data.
		w.Header().Set("WWW-Authenticate", `Bearer realm="leased"`)
	}
	http.Error(w, err.Error(), status)
}

// send answers with what no other site may use, and nobody may keep.
func send(w http.ResponseWriter, kind string, body []byte) {
	h := w.Header()
	h.Set("Content-Type", kind)
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	_, _ = w.Write(body) // the reader may have gone
}
