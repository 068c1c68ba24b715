package httpapi

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/admissiontest"
)

// TestAuditNamesTheCaller: records used to name only the agent. No header changes the name.
func TestAuditNamesTheCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		connect := newLogins(t, budget.KindSliding)
		mux := newMux(t, admission.DefaultConfig(connect("ops")))
		for _, c := range []struct{ token, path, body string }{
			{"app", "check", `{"budget":"logins","key":"alice"}`},
			{"app", "reset", `{"budget":"logins","key":"alice"}`},
			{"ops", "check", `{"budget":"search","key":"k","limit":{"amount":5,"per":"1m"}}`},
		} {
			r := post(t.Context(), c.path, c.body)
			r.Header.Set("Authorization", "Bearer "+c.token)
			r.Header.Set("X-Forwarded-For", "198.51.100.1")
			r.Header.Set("Leased-For-Client", "other")
			if w := admissiontest.Serve(mux, r); w.Code != 200 {
				t.Fatalf("%s: got %d %s", c.path, w.Code, w.Body)
			}
		}
		records, err := connect("ops").Admin().Audit(t.Context(), admin.AuditQuery{Limit: 2})
		var got []string
		for _, r := range records {
			got = append(got, fmt.Sprint(r.Action, " ", r.Client, " ", r.ForClient, " ", r.ForAddress))
		}
		want := []string{"budget.create ops ops 192.0.2.1", "account.reset ops app 192.0.2.1"}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
	})
}
