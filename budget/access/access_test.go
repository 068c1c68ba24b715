package access

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
)

func keyed(key string) budget.Labels { return budget.Labels{{Name: "key", Value: key}} }

// TestRights: each right is of what it names, and of nothing that only looks like it.
func TestRights(t *testing.T) {
	token := HashToken("secret")
	r := NewRights([]Client{
		{Name: "ops", Operate: true},
		{Name: "a", Tokens: []TokenHash{token}, Lease: []Scope{
			{Budget: "a"}, {Budget: "team-a/*"},
			{Budget: "users", Labels: map[string]string{"key": "acme"}},
			{Budget: "orgs", Labels: map[string]string{"org": "ac*", "team": "x"}}}},
		{Name: "writer", Change: []Scope{{Budget: "a"},
			{Budget: "users", Labels: map[string]string{"key": "acme"}}}},
		{Name: "viewer", Read: []Scope{{Budget: "*"}}},
		{Name: Everybody, Read: []Scope{{Budget: "public/*"}}},
	})
	of := func(c Caller) Grants {
		g, known := r.Of(c)
		if !known {
			t.Errorf("%+v is not known", c)
		}
		return g
	}
	a := of(Caller{Token: token, HasToken: true, Name: "ops"})
	if a.Name != "a" || a.Operates() || a != of(Caller{Name: "a"}) {
		t.Errorf("a token made its bearer %+v", a)
	}
	if _, known := r.Of(Caller{HasToken: true, Name: "ops", Member: true}); known {
		t.Error("a token is taken that nobody has")
	}
	acme := budget.Labels{{Name: "org", Value: "acme"}, {Name: "team", Value: "x"}}
	for _, tc := range []struct {
		name string
		is   bool
		want bool
	}{
		{"its budget", a.MayLease("a", nil), true},
		{"its budget, for a key", a.MayLease("a", keyed("x")), true},
		{"another one", a.MayLease("b", nil), false},
		{"one that begins like its own", a.MayLease("ab", nil), false},
		{"one of its team", a.MayLease("team-a/x", nil), true},
		{"one of another team", a.MayLease("team-b/x", nil), false},
		{"its key", a.MayLease("users", keyed("acme")), true},
		{"another key", a.MayLease("users", keyed("acme2")), false},
		{"no key", a.MayLease("users", nil), false},
		{"its labels", a.MayLease("orgs", acme), true},
		{"one of its labels", a.MayLease("orgs", acme[:1]), false},
		{"to change what it leases", a.MayChange("a", ""), false},
		{"to see it", a.MayRead("a", nil), true},
		{"to see another key", a.MayRead("users", keyed("apex")), false},
		{"to see what its keys are of", a.MaySee("users"), true},
		{"to see what is for everybody", a.MayRead("public/x", nil), true},
		{"to see everything", a.MayReadAll(), false},
		{"to see another one", a.MaySee("b"), false},
		{"a writer to change", of(Caller{Name: "writer"}).MayChange("a", ""), true},
		{"a writer to override a key", of(Caller{Name: "writer"}).MayChange("users", "acme"), true},
		{"a writer of a key to change all", of(Caller{Name: "writer"}).MayChange("users", ""), false},
		{"a writer to lease", of(Caller{Name: "writer"}).MayLease("a", nil), false},
		{"a viewer to see everything", of(Caller{Name: "viewer"}).MayReadAll(), true},
		{"a viewer to lease", of(Caller{Name: "viewer"}).MayLease("a", nil), false},
		{"an operator to change", of(Caller{Name: "ops"}).MayChange("b", ""), true},
		{"a member to operate", of(Caller{Name: "n1", Member: true}).Operates(), true},
		{"a stranger to see", of(Caller{Name: "who"}).MayRead("a", nil), false},
		{"a stranger to see what is for everybody", of(Caller{}).MayRead("public/x", nil), true},
		{"a stranger to be everybody", of(Caller{}).MayLease("public/x", nil), false},
	} {
		if tc.is != tc.want {
			t.Errorf("%s: got %t, want %t", tc.name, tc.is, tc.want)
		}
	}
}

// TestNotInForce: without an operator nobody could change rights any more, so they do not hold.
func TestNotInForce(t *testing.T) {
	r := NewRights([]Client{{Name: "a"}})
	if g, known := r.Of(Caller{HasToken: true}); !known || !g.Operates() || !g.MayLease("b", nil) {
		t.Error("rights are in force that nobody can change")
	}
}

func TestProblems(t *testing.T) {
	hash := HashToken("x")
	many := make([]Scope, MaxScopes+1)
	for name, tc := range map[string]struct {
		clients []Client
		want    string
	}{
		"no name":           {[]Client{{}}, "clients[0].name"},
		"a name twice":      {[]Client{{Name: "a"}, {Name: "a"}}, "clients[1].name"},
		"everybody as boss": {[]Client{{Name: "*", Operate: true}}, "clients[0].name"},
		"backups for all":   {[]Client{{Name: "*", Backup: true}}, "clients[0].name"},
		"a token twice": {[]Client{{Name: "a", Tokens: []TokenHash{hash}},
			{Name: "b", Tokens: []TokenHash{hash}}}, "clients[1].tokens"},
		"too many tokens": {[]Client{{Name: "a", Tokens: []TokenHash{{1}, {2}, {3}}}},
			"clients[0].tokens"},
		"too many scopes": {[]Client{{Name: "a", Read: many}}, "clients[0].read"},
		"no budget":       {[]Client{{Name: "a", Lease: []Scope{{}}}}, "clients[0].lease[0].budget"},
		"a star within": {[]Client{{Name: "a", Change: []Scope{{Budget: "a*b"}}}},
			"clients[0].change[0].budget"},
		"no label": {[]Client{{Name: "a", Lease: []Scope{{Budget: "a",
			Labels: map[string]string{"No": "x"}}}}}, "clients[0].lease[0].labels"},
		"too many": {make([]Client, MaxClients+1), "clients:"},
	} {
		err := Validate(tc.clients)
		if err == nil || !strings.HasPrefix(err.Error(), tc.want) {
			t.Errorf("%s: got %v, want a problem of %s", name, err, tc.want)
		}
	}
	big := make([]Client, MaxClients)
	for i := range big {
		big[i].Name = strings.Repeat("x", 100) + string(rune('a'+i%26)) + string(rune(0x100+i))
	}
	if err := Validate(big); err == nil || !strings.Contains(err.Error(), "bytes of names") {
		t.Errorf("too much text: got %v", err)
	}
}
