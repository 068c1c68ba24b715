package access

import (
	"testing"

	"github.com/leased-io/leased/budget"
)

func TestReadingAccountsAndTheirAncestors(t *testing.T) {
	teams, err := budget.ParseTemplate("{org}/{team}")
	if err != nil {
		t.Fatal(err)
	}
	type labels = map[string]string
	for _, tt := range []struct {
		budget string
		labels labels
		// The accounts acme/red and acme/blue of the child, and acme and globex of its parent.
		want [4]bool
	}{
		{"team", nil, [4]bool{true, true, true, true}},
		{"other", nil, [4]bool{}},
		{"team", labels{"org": "acme"}, [4]bool{true, true, true, false}},
		{"t*", labels{"org": "ac*", "team": "red"}, [4]bool{true, false, true, false}},
		{"team", labels{"key": "acme/red"}, [4]bool{true, false, true, false}},
		{"team", labels{"key": "acme/*"}, [4]bool{true, true, true, false}},
		{"team", labels{"key": "*/red"}, [4]bool{}},
		{"team", labels{"key": "acme"}, [4]bool{}},
		{"team", labels{"key": "acme/red", "user": "ann"}, [4]bool{}},
		{"team", labels{"user": "ann"}, [4]bool{}},
	} {
		scopes := []Scope{{Budget: tt.budget, Labels: tt.labels}}
		for _, c := range []Client{{Lease: scopes}, {Read: scopes}, {Credit: scopes}, {Change: scopes}} {
			g := Grants{own: &c}
			got := [4]bool{
				g.MayReadKey("team", teams, "acme/red"), g.MayReadKey("team", teams, "acme/blue"),
				g.MayReadThrough("team", teams, budget.Labels{{Name: "org", Value: "acme"}}),
				g.MayReadThrough("team", teams, budget.Labels{{Name: "org", Value: "globex"}}),
			}
			if got != tt.want {
				t.Errorf("%+v: got %v, want %v", c, got, tt.want)
			}
		}
	}
}
