package keyname

import (
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/accountkey"
)

// addressRule is the budget of the example in docs/integrations/envoy.md.
const addressRule = "envoy/edge/remote_address/minute:f51a579a164c"

func TestParse(t *testing.T) {
	for _, tt := range []struct {
		budget, text string
		kind         Kind
		first        string
		warns        bool
	}{
		{"api", "acme", Plain, "acme", false},
		{"api", "Basic plan", Plain, "Basic plan", false},
		{"api", "acme ", Plain, "acme ", true},
		{"api", "10.0.0.1:5432", Plain, "10.0.0.1:5432", true},
		{"api", "example.com:8080", Plain, "example.com:8080", true},
		{"api", "sk_live_t0ken0123456789", Plain, "sk_live_t0ken0123456789", true},
		{"api", "user:42", Plain, "user:42", false},
		{"api", "192.0.2.*", Plain, "192.0.2.*", true},
		{"api", "192.0.2.0/33", Plain, "192.0.2.0/33", true},
		{"api", "10.1.0.0/8", Address, "10.0.0.0/8", false},
		{"api", "%2:203.0.113.9", Plain, "%2:203.0.113.9", false},
		{"api", "203.0.113.9", Address, "203.0.113.9", false},
		{"api", "203.0.113.9/32", Address, "203.0.113.9", false},
		{"api", "::ffff:203.0.113.9", Address, "203.0.113.9", false},
		{"api", "[2001:DB8::1]", Address, "2001:db8::/64", true},
		{"api", "2001:db8::/56", Address, "2001:db8::/56", false},
		{"api", "2001:db8:0:1::1/56", Address, "2001:db8::/56", false},
		{"api", "bearer  t0ken", Secret, accountkey.Bearer("t0ken"), true},
		{"api", "Authorization: Token t0ken", Secret,
			accountkey.Header("Authorization", "Token t0ken"), true},
		{"api", "basic YTpi", Secret, accountkey.Header("Authorization", "Basic YTpi"), true},
		{addressRule, "203.0.113.9", Descriptor, "remote_address=203.0.113.9", true},
		{"envoy/edge", "2001:DB8::1", Descriptor, "remote_address=2001:db8::1", true},
		{"envoy/edge", `a=1,b=x\,y`, Descriptor, `a=1,b=x\,y`, false},
		{"envoy/edge", "a=1, b=x=y", Descriptor, `a=1,b=x\=y`, true},
		{"envoy/edge", "ann", Descriptor, "ann", true},
	} {
		n := Parse(tt.budget, tt.text)
		if n.Kind != tt.kind || n.Keys[0] != tt.first || (n.Warning != "") != tt.warns ||
			strings.Contains(n.Warning, "t0ken") {
			t.Errorf("%q in %s: got %+v, want %+v", tt.text, tt.budget, n, tt)
		}
	}
}

func TestOwnsOnlyTheCallersKeys(t *testing.T) {
	for text, keys := range map[string]map[string]bool{
		"203.0.113.9": {"%7:203.0.113.9": true, "203.0.113.90": false},
		"2001:db8::1": {"%2:2001:db8::/48": true, "2001:db8::1": true, "2001:db8:0:1::/64": false},
		"ann":         {"ann": true, "%2:ann": true, "anna": false},
		Conceal("t0ken"): {accountkey.APIKey("t0ken"): true, accountkey.Cookie("t0ken"): true,
			"%2:" + accountkey.Bearer("t0ken"): true, accountkey.Bearer("T0ken"): false},
	} {
		for key, want := range keys {
			if got := Parse("api", text).Owns(key); got != want {
				t.Errorf("%q owns %q: got %t, want %t", text, key, got, want)
			}
		}
	}
}

// A block of a secret missed the accounts of secret:Authorization, and of a long header:NAME.
func TestSecretHasTheKeyOfEverySource(t *testing.T) {
	long := strings.Repeat("j", 300)
	for secret, key := range map[string]string{
		"t0ken":      accountkey.Hash(accountkey.Header("Authorization", "Bearer t0ken")),
		"basic YTpi": accountkey.Hash(accountkey.Header("Authorization", "Basic YTpi")),
		long:         accountkey.Header("X-Api-Key", long),
	} {
		if n := ParseSecret(secret); !n.Owns(key) || slices.Contains(n.Keys, secret) {
			t.Errorf("%.20q: got %v, want %s and only hashes", secret, n.Keys, key)
		}
	}
}

func TestRuleSuffixesPreferExactValues(t *testing.T) {
	var want []string
	for _, path := range []string{"a=1,b=2", "a=1,b=", "a=,b=2", "a=,b="} {
		want = append(want, accountkey.RuleSuffix([]byte(path)))
	}
	if got := ruleSuffixes("envoy/edge", "a=1,b=2"); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if !FitsRule(addressRule, "remote_address=192.0.2.1") || FitsRule(addressRule, "ip=192.0.2.1") {
		t.Error("the rule of remote_address must fit that entry, and no other")
	}
}

func TestNetworkWarning(t *testing.T) {
	for _, tt := range []struct {
		key, plan string
		bits      int
		warns     bool
	}{
		{"192.0.2.0/24", "", 64, false}, {"192.0.2.0/24", "pro", 64, false},
		{"2001:db8::/48", "", 64, false}, {"2001:db8::/48", "pro", 64, false},
		{"2001:db8::/48", "pro", 48, false}, {"2001:db8::1", "pro", 56, false},
		{"2001:db8::1", "pro", 128, false}, {"2001:db8::1", "", 60, true},
	} {
		k := budget.KeySettings{Key: tt.key, Plan: tt.plan, Blocked: true}
		if got := NetworkWarning(k, []int{tt.bits}); (got != "") != tt.warns {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}
