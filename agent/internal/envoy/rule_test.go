package envoy

import (
	"slices"
	"testing"

	"github.com/leased-io/leased/internal/keyname"
)

// The command line knows only the budgets' names, and missed the rules with wildcards.
func TestNamesSelectTheMatchingRule(t *testing.T) {
	c, err := parse(`domain: d
descriptors:
  - {key: path, rate_limit: &r {unit: day, requests_per_unit: 2}}
  - {key: path, value: /api/v1/login, rate_limit: *r}
  - {key: path, value: "/api/v1/*", rate_limit: *r,
     descriptors: [{key: user, rate_limit: *r}, {key: user, value: "*_bot", rate_limit: *r}]}
  - {key: path, value: "/é/*/z*", rate_limit: *r}
  - {key: "x-*", rate_limit: *r}`)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, b := range c.Budgets() {
		names = append(names, b.Name)
	}
	for _, descriptor := range []string{"path=/", "path=/api/v1/login", "path=/api/v1/",
		"path=/api/v1/a/b_c", "path=/api_v1/a", "path=/api/v1/a,user=u", "path=/api/v1/a,user=a_bot",
		"path=/é/1/2/zz", "path=/é/1", "x-team=a", "y=a"} {
		var want []string
		if r, _ := c.domains["d"].match(requestOf(descriptor).Descriptors[0].Entries); r != nil {
			want = []string{r.budget.Name}
		}
		if got, _ := keyname.MatchRules("envoy/d", descriptor, names); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", descriptor, got, want)
		}
	}
}
