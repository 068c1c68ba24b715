package node

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/node/internal/page"
	"github.com/leased-io/leased/test/certstest"
)

// TestPageAsksWhoLooks: the page's data is for whom a token names, in plain text on this machine
// and by TLS from anywhere, and the probes are for everybody as before.
func TestPageAsksWhoLooks(t *testing.T) {
	certDir := certstest.Member(t, "127.0.0.1")
	n := startSingle(t, func(cfg *Config) {
		cfg.ListenHTTP, cfg.TLSDir, cfg.TLSTokenAuth = "127.0.0.1:0", certDir, true
	})
	for _, name := range []string{"team-a", "team-b"} {
		propose(t, n, fsm.Command{PutBudget: &fsm.PutBudget{Budget: budget.Budget{Name: name,
			Limits: []budget.Limit{{Metric: "requests", Amount: 5, Per: time.Minute}}}}})
	}
	token := func(of string) []access.TokenHash { return []access.TokenHash{access.HashToken(of)} }
	propose(t, n, fsm.Command{PutAccess: &fsm.PutAccess{Clients: []access.Client{
		{Name: "ops", Tokens: token("t-ops"), Operate: true},
		{Name: "a", Tokens: token("t-a"), Read: []access.Scope{{Budget: "team-a*"}}},
		{Name: "idle", Tokens: token("t-idle")}}}})

	roots := x509.NewCertPool()
	ca, err := os.ReadFile(filepath.Join(certDir, certs.CAFile))
	if err != nil || !roots.AppendCertsFromPEM(ca) {
		t.Fatal("no CA", err)
	}
	browser := &http.Client{Timeout: realPatience,
		Transport:     &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	t.Cleanup(browser.CloseIdleConnections)
	get := func(url, by string) (int, http.Header, string) {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
		if err != nil {
			t.Fatal(err)
		}
		if scheme, token, shown := strings.Cut(by, " "); shown && scheme == "Basic" {
			req.SetBasicAuth("anybody", token)
		} else if shown {
			req.Header.Set("Authorization", by)
		}
		resp, err := browser.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		return resp.StatusCode, resp.Header, string(text)
	}
	for _, scheme := range []string{"http://", "https://"} {
		at := scheme + n.HTTPAddr()
		for _, tc := range []struct {
			by, path string
			status   int
			has      string
			lacks    string
		}{
			{"", "/", http.StatusOK, "<title>leased</title>", "team"},
			{"", "/livez", http.StatusOK, "ok", ""},
			{"Bearer t-old", "/metrics", http.StatusOK, "leased_ready", ""},
			{"", "/overview.json", http.StatusUnauthorized, "needs a token", "team"},
			{"Bearer t-ops", "/overview.json", http.StatusOK, `"team-b"`, `"partial"`},
			{"Bearer t-a", "/overview.json", http.StatusOK, `"team-a"`, "team-b"},
			{"Basic t-a", "/overview.json", http.StatusOK, `"client":"a"`, "team-b"},
			{"Bearer t-idle", "/overview.json", http.StatusForbidden, `client "idle" lacks the`, "team"},
			{"Bearer t-old", "/overview.json", http.StatusUnauthorized, "the token is not known", "team"},
			{"", "/sign-in", http.StatusUnauthorized, "your token as the password", ""},
			{"Basic t-old", "/sign-in", http.StatusUnauthorized, "", ""},
			{"Basic t-a", "/sign-in", http.StatusSeeOther, "", ""},
		} {
			status, _, text := get(at+tc.path, tc.by)
			if status != tc.status || !strings.Contains(text, tc.has) ||
				tc.lacks != "" && strings.Contains(text, tc.lacks) {
				t.Errorf("%s%s by %q: got %d: %.300s", scheme, tc.path, tc.by, status, text)
			}
		}
	}
}

// TestTokenInPlainText: a token that others on a network may have read is refused, also a good one,
// unless everybody may do everything.
func TestTokenInPlainText(t *testing.T) {
	rights := access.NewRights([]access.Client{{Name: "ops", Operate: true,
		Tokens: []access.TokenHash{access.HashToken("t")}}})
	for _, tc := range []struct {
		rights  *access.Rights
		private bool
		ok      bool
	}{{rights, true, true}, {rights, false, false}, {nil, false, true}} {
		g, err := viewerAuth{}.authorize(tc.rights, page.Viewer{Token: "t", Private: tc.private})
		if (err == nil) != tc.ok || g.Operates() != tc.ok {
			t.Errorf("%+v: got %+v, %v", tc, g, err)
		}
	}
}

// The web UI of a cluster with mutual TLS showed all keys to callers without a certificate.
func TestViewersNeedTheCredentialsOfTheAPI(t *testing.T) {
	all := []access.Scope{{Budget: "*"}}
	rights := access.NewRights([]access.Client{{Name: access.Everybody, Read: all},
		{Name: "ops", Operate: true, Tokens: []access.TokenHash{access.HashToken("t")}}})
	mutual, tokens := viewerAuth{required: true, certificateOnly: true}, viewerAuth{required: true}
	admin := viewerAuth{adminToken: "admin"}
	for _, tc := range []struct {
		auth        viewerAuth
		rights      *access.Rights
		name, token string
		ok          bool
	}{
		{mutual, nil, "", "", false}, {mutual, nil, "", "t", false}, {mutual, nil, "web", "", true},
		{mutual, rights, "", "", false}, {mutual, rights, "", "t", false},
		{mutual, rights, "web", "", true}, {mutual, rights, "web", "wrong", false},
		{tokens, nil, "", "t", false}, {tokens, rights, "", "", false}, {tokens, rights, "", "t", true},
		{admin, nil, "", "", false}, {admin, nil, "", "admin", true}, {admin, rights, "", "t", true},
		{viewerAuth{}, nil, "", "", true}, {viewerAuth{}, rights, "", "", true},
	} {
		_, err := tc.auth.authorize(tc.rights, page.Viewer{Name: tc.name, Token: tc.token, Private: true})
		if (err == nil) != tc.ok {
			t.Errorf("%+v: got %v", tc, err)
		}
	}
}
