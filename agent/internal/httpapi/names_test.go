package httpapi

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/admissiontest"
	"github.com/leased-io/leased/internal/accountkey"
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
		account := accountkey.Secret("ann")
		exhaust(t, mux, account)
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
		wantStatus(t, mux, "ops", "check", account, 429)
	})
}

// Once the /64 had no usage, a retry found the /48, which other callers share.
func TestARepeatedResetKeepsItsAccount(t *testing.T) {
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket} {
		synctest.Test(t, func(t *testing.T) {
			ops := newLogins(t, kind)("ops")
			mux := newMux(t, admission.DefaultConfig(ops))
			exhaust(t, mux, "2001:db8:7:1::/64")
			exhaust(t, mux, "2001:db8:7::/48")
			target := admin.CreditTarget{Key: "2001:db8:7:1::9", ID: "same"}
			for i := range 3 {
				r, err := ops.Admin().CreditAccount(t.Context(), "logins", target, 3)
				if err != nil || r.Repeated != (i > 0) {
					t.Errorf("%s, credit %d: got %+v, %v", kind, i, r, err)
				}
				wantStatus(t, mux, "ops", "reset", target.Key, 200)
				wantStatus(t, mux, "ops", "peek", "2001:db8:7::/48", 429)
				time.Sleep(10 * time.Second) //nolint:forbidigo // virtual time
			}
		})
	}
}

// A user's name found the exhausted account of a client with the same name.
func TestPlainTextNamesNoLaterAlternative(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mux := newMux(t, admission.DefaultConfig(newLogins(t, budget.KindWindow)("ops")))
		exhaust(t, mux, "%2:dave")
		wantStatus(t, mux, "ops", "peek", "dave", 200)
		wantStatus(t, mux, "ops", "reset", "dave", 200)
		wantStatus(t, mux, "ops", "check", "%2:dave", 429)
	})
}

// A name without usage stood for its own text, which no rule charges or blocks.
func TestANameWithoutUsage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ops := newLogins(t, budget.KindWindow)("ops")
		mux, c := newMux(t, admission.DefaultConfig(ops)), ops.Admin()
		if _, err := c.SetKeys(t.Context(), "logins", []budget.KeySettings{
			{Key: accountkey.Secret("s3cret"), Blocked: true}, {Key: "2001:db8::1", Blocked: true},
		}, admin.SetKeysOptions{}); err != nil {
			t.Fatal(err)
		}
		wantStatus(t, mux, "ops", "peek", "s3cret", 429)
		wantStatus(t, mux, "ops", "peek", "2001:db8::2", 429)

		_, err := c.CreditAccount(t.Context(), "logins", admin.CreditTarget{Key: "2001:db8:1::9"}, 1)
		if err != nil {
			t.Fatal(err)
		}
		wantStatus(t, mux, "ops", "check", "2001:db8:1::/64", 200)
		exhaust(t, mux, "2001:db8:1::/64")

		for _, secret := range []string{"s3cret", "other-s3cret"} {
			wantStatus(t, mux, "ops", "reset", secret, 200)
			_, err := c.ResetAccount(t.Context(), "logins", admin.CreditTarget{Key: secret})
			if err != nil {
				t.Fatal(err)
			}
		}
		page, err := c.Audit(t.Context(), admin.AuditQuery{})
		if log := fmt.Sprint(page); err != nil || strings.Contains(log, "s3cret") ||
			!strings.Contains(log, "(no account)") {
			t.Errorf("got the audit log %s and %v, want resets without the secret", log, err)
		}
	})
}
