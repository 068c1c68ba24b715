package agent

import (
	"testing"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/authz"
)

const (
	ofInline = `{"budget": "login", "key": "ann",
		"limit": {"amount": 9, "per": "1h", "kind": "sliding"}}`
	declareNew = `{"budget": {"name": "new",
		"limits": [{"metric": "requests", "amount": 1, "per": "1m"}]}}`
)

// wantPermission checks that a caller can decide, and can administer only as far as p allows.
func (f *fixture) wantPermission(p authz.Permission, refusal string, headers ...string) {
	f.t.Helper()
	want := func(allowed bool, path, body string) {
		f.t.Helper()
		if allowed {
			f.want(200, "", path, body, headers...)
		} else {
			f.want(403, refusal, path, body, headers...)
		}
	}
	want(true, "/v1/check", ofInline)
	want(true, "/v1/peek", ofInline)
	want(true, "/v1/reserve", `{"budget": "api", "id": "a"}`)
	want(true, "/v1/settle", `{"id": "a", "used": 0}`)
	want(true, "/v1/reserve", `{"budget": "api", "id": "b"}`)
	want(true, "/v1/release", `{"id": "b"}`)
	want(p != authz.Lease, "/v1/refund", ofInline)
	want(p != authz.Lease, "/v1/reset", ofInline)
	want(p != authz.Lease, "/v1/reset", checkAPI)
	want(p == authz.Change, "/v1/reset-all", `{"budget": "login"}`)
	want(p == authz.Change, "/v1/declare", declareNew)
}

// Any caller of the decision API could once reset keys and rewrite limits.
func TestCallersBeyondLoopbackOnlyDecide(t *testing.T) {
	for _, test := range []struct {
		ip               string
		configured, want authz.Permission
	}{
		{"0.0.0.0", "", authz.Lease},
		{"0.0.0.0", authz.Credit, authz.Credit},
		{"0.0.0.0", authz.Change, authz.Change},
		{"127.0.0.1", "", authz.Change},
		{"127.0.0.1", authz.Lease, authz.Lease},
	} {
		inBubble(t, func(_ *testing.T, f *fixture) {
			f.listenAt(test.ip)
			f.config.AllowedHosts, f.config.Admission.CallerPermission = []string{"http"}, test.configured
			f.start()
			f.wantPermission(test.want, "--caller-permission")
		})
	}
}

func TestAccessControlReplacesTheCallerPermission(t *testing.T) {
	all := []access.Scope{{Budget: "*"}}
	for p, web := range map[authz.Permission]access.Client{
		authz.Lease:  {Name: "web", Lease: all},
		authz.Credit: {Name: "web", Lease: all, Credit: all},
		authz.Change: {Name: "web", Lease: all, Change: all},
	} {
		inBubble(t, func(_ *testing.T, f *fixture) {
			f.listenAt("0.0.0.0")
			f.putAccess(web, access.Client{Name: "other", Lease: all})
			f.options = []client.Option{client.WithToken("ops"), client.TokenInPlainText()}
			f.start()
			f.wantPermission(p, "lacks the permission", asWeb...)
			for id, local := range map[string]string{"c": "false", "local:c": "true"} {
				f.want(200, "", "/v1/reserve", `{"budget": "api", "id": "c", "local": `+local+`}`, asWeb...)
				handle := `{"id": "` + id + `"}`
				f.want(404, "unknown_id", "/v1/settle", handle, "Authorization", "Bearer other")
				f.want(200, "", "/v1/release", handle, asWeb...)
			}
		})
	}
}
