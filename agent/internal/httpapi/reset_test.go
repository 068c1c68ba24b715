package httpapi

import (
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/admissiontest"
	"github.com/leased-io/leased/client/clienttest"
)

// TestReset: after a reset at one agent, another agent that has denied the key admits it again, and
// so does a request that waits. A caller resets only the keys in its scope.
func TestReset(t *testing.T) {
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket} {
		t.Run(string(kind), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testReset(t, kind) })
		})
	}
}

// newLogins starts a cluster that allows 3 login attempts for each key.
func newLogins(t *testing.T, kind budget.Kind) (connect func(token string) *client.Client) {
	cluster := clienttest.NewCoordinator(budget.Budget{Name: "logins", Keyed: true,
		Limits: []budget.Limit{{Metric: "attempts", Kind: kind, Amount: 3, Per: 5 * time.Minute}}})
	t.Cleanup(cluster.Close)
	connect = func(token string) *client.Client {
		return cluster.Client(client.WithToken(token), client.TokenInPlainText())
	}
	token := func(text string) []access.TokenHash { return []access.TokenHash{access.HashToken(text)} }
	policy, err := connect("ops").Admin().GetAccess(t.Context())
	if err == nil {
		policy.Clients = []access.Client{{Name: "ops", Operate: true, Tokens: token("ops")},
			{Name: "app", Tokens: token("app"), Lease: []access.Scope{{Budget: "*"}},
				Credit: []access.Scope{{Budget: "logins", Labels: map[string]string{"key": "a*"}}}}}
		_, err = connect("ops").Admin().PutAccess(t.Context(), policy, false)
	}
	if err != nil {
		t.Fatal(err)
	}
	return connect
}

func testReset(t *testing.T, kind budget.Kind) {
	connect := newLogins(t, kind)
	first := newMux(t, admission.DefaultConfig(connect("ops")))
	second := newMux(t, admission.DefaultConfig(connect("ops")))
	want := func(mux *http.ServeMux, path, fields string, codes ...int) {
		t.Helper()
		for _, code := range codes {
			r := post(t.Context(), path, `{"budget":"logins",`+fields+`}`)
			r.Header.Set("Authorization", "Bearer app")
			if w := admissiontest.Serve(mux, r); w.Code != code {
				t.Errorf("%s %s: got %d %s, want %d", path, fields, w.Code, w.Body, code)
			}
		}
	}
	const alice = `"key":"alice"`
	want(first, "check", alice, 200, 200, 200, 429)
	want(second, "check", alice, 429)
	want(second, "reset", alice+`,"id":"1"`, 200)
	synctest.Wait()
	want(second, "check", alice, 200)
	want(first, "check", alice, 200, 200, 429)
	want(second, "reset", alice+`,"id":"1"`, 200)
	synctest.Wait()
	want(first, "check", alice, 429)

	began, admitted := time.Now(), make(chan struct{})
	go func() {
		defer close(admitted)
		want(first, "wait", alice+`,"timeout_ms":600000`, 200)
	}()
	synctest.Wait()
	want(second, "reset", alice, 200)
	if <-admitted; time.Since(began) > time.Second {
		t.Errorf("the waiting request was admitted after %s", time.Since(began))
	}

	want(first, "reset", `"key":"bob"`, 403)
	want(first, "reset", alice+`,"cost":1`, 400)
	want(first, "reset", `"labels":{"key":"alice","org":"acme"}`, 400)

	app := connect("app").Admin()
	for key, want := range map[string]error{"ann": nil, "bob": admin.ErrNotAllowed} {
		_, err := app.CreditAccount(t.Context(), "logins", admin.CreditTarget{Key: key}, 1)
		if !errors.Is(err, want) {
			t.Errorf("credit %s at the cluster: got %v, want %v", key, err, want)
		}
	}
}
