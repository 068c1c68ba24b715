package httpapi

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/core/access"
	"github.com/leased-io/leased/internal/admission"
	"github.com/leased-io/leased/internal/admission/admissiontest"
)

// wantStatus sends a request for a key of the budget logins, and returns the body.
func wantStatus(t *testing.T, mux *http.ServeMux, token, path, key string, want int) string {
	t.Helper()
	r := post(t.Context(), path, fmt.Sprintf(`{"budget":"logins","key":%q}`, key))
	r.Header.Set("Authorization", "Bearer "+token)
	w := admissiontest.Serve(mux, r)
	if w.Code != want {
		t.Errorf("%s %s as %s: got %d %s, want %d", path, key, token, w.Code, w.Body, want)
	}
	return w.Body.String()
}

func exhaust(t *testing.T, mux *http.ServeMux, key string) {
	t.Helper()
	for _, want := range []int{200, 200, 200, 429} {
		wantStatus(t, mux, "ops", "check", key, want)
	}
}

// The APIs took a caller's name for the stored key, so a reset succeeded on an empty account.
func TestANameFindsItsAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		connect := newLogins(t, budget.KindWindow)
		ops := connect("ops")
		policy, _ := ops.Admin().GetAccess(t.Context())
		policy.Clients = append(policy.Clients, access.Client{Name: "login",
			Tokens: []access.TokenHash{access.HashToken("login")}, Credit: []access.Scope{{Budget: "*"}}})
		if _, err := ops.Admin().PutAccess(t.Context(), policy, false); err != nil {
			t.Fatal(err)
		}
		mux, login := newMux(t, admission.DefaultConfig(ops)), connect("login").Admin()
		const neighbor = "2001:db8:1:3::/64"
		exhaust(t, mux, neighbor)
		for name, key := range map[string]string{"2001:db8:1:2::9": "2001:db8:1:2::/64",
			"192.0.2.7": "%2:192.0.2.7", "%3:192.0.2.8": "%3:192.0.2.8"} {
			exhaust(t, mux, key)
			wantStatus(t, mux, "login", "peek", name, 429)
			body := wantStatus(t, mux, "login", "status", name, 200)
			if !strings.Contains(body, `"remaining":0`) {
				t.Errorf("the status of %s: got %s, want nothing remaining", name, body)
			}
			wantStatus(t, mux, "login", "reset", name, 200)
			exhaust(t, mux, key)

			b, err := login.GetBudget(t.Context(), "logins", name)
			if err != nil || b.Limits[0].Used != 3 || b.Accounts[0].Key != key {
				t.Errorf("GetBudget of %s: got %+v, %v, want the account %s", name, b, err, key)
			}
			target := admin.CreditTarget{Key: name}
			if r, err := login.CreditAccount(t.Context(), "logins", target, 1); err != nil ||
				r.Limits[0].Before != 0 {
				t.Errorf("CreditAccount of %s: got %+v, %v, want an exhausted account", name, r, err)
			}
			if r, err := login.ResetAccount(t.Context(), "logins", target); err != nil ||
				r.Limits[0].Before != 1 || r.Limits[0].Left != 3 {
				t.Errorf("ResetAccount of %s: got %+v, %v, want 1 left before and 3 after", name, r, err)
			}
		}
		wantStatus(t, mux, "ops", "peek", neighbor, 429)
	})
}

func TestAResetCoversAnAddressInEveryAlternative(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mux := newMux(t, admission.DefaultConfig(newLogins(t, budget.KindWindow)("ops")))
		after := map[string]int{"192.0.2.1": 200, "%2:192.0.2.1": 200, "ann": 200, "%2:ann": 429}
		for key := range after {
			exhaust(t, mux, key)
		}
		wantStatus(t, mux, "ops", "reset", "192.0.2.1", 200)
		wantStatus(t, mux, "ops", "reset", "ann", 200)
		for key, want := range after {
			wantStatus(t, mux, "ops", "check", key, want)
		}
	})
}

// The client app may credit the keys "a*". The agent's own client may credit all.
func TestANameDoesNotWidenAScope(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		connect := newLogins(t, budget.KindWindow)
		mux := newMux(t, admission.DefaultConfig(connect("ops")))
		exhaust(t, mux, "%2:ann")
		wantStatus(t, mux, "app", "reset", "ann", 403)
		_, err := connect("app").Admin().ResetAccount(t.Context(), "logins",
			admin.CreditTarget{Key: "ann"})
		if !errors.Is(err, admin.ErrNotAllowed) {
			t.Errorf("ResetAccount: got %v, want ErrNotAllowed", err)
		}

		policy, _ := connect("ops").Admin().GetAccess(t.Context())
		policy.Clients = append(policy.Clients, access.Client{Name: "reader",
			Tokens: []access.TokenHash{access.HashToken("reader")},
			Read:   []access.Scope{{Budget: "logins", Labels: map[string]string{"key": "ann"}}}})
		if _, err := connect("ops").Admin().PutAccess(t.Context(), policy, false); err != nil {
			t.Fatal(err)
		}
		wantStatus(t, mux, "reader", "peek", "ann", 403)
		_, err = connect("reader").Admin().GetBudget(t.Context(), "logins", "ann")
		if !errors.Is(err, admin.ErrNotAllowed) {
			t.Errorf("GetBudget: got %v, want ErrNotAllowed", err)
		}
		wantStatus(t, mux, "ops", "check", "%2:ann", 429)
	})
}
