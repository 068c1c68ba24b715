package budgetfile_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/budgetfile"
)

const hierarchyFile = `
budgets:
  - name: key
    key: "{org}/{team}/{key}"
    parent: team
    limits: [{metric: tokens, amount: 10, per: 1m}]
    weights: {tokens: {output: 5, input: 1}}
  - {name: team, key: "{org}/{team}", parent: org, limits: [{metric: tokens, amount: 9, per: 1m}]}
  - {name: org, key: "{org}", limits: [{metric: tokens, amount: 90, per: 1m}]}
  - {name: plain, key: "{key}", limits: [{metric: tokens, amount: 90, per: 1m}]}
`

func TestParseHierarchy(t *testing.T) {
	got, err := budgetfile.Parse([]byte(hierarchyFile))
	if err != nil {
		t.Fatal(err)
	}
	key := got[0]
	if key.Template != "{org}/{team}/{key}" || !key.Keyed || key.Parent != "team" ||
		!slices.Equal(key.Weights, []budget.Weight{
			{Metric: "tokens", Cost: "input", Times: 1}, {Metric: "tokens", Cost: "output", Times: 5}}) {
		t.Errorf("got %+v", key)
	}
	if plain := got[3]; !plain.Keyed || plain.Template != "" {
		t.Errorf("{key} is the same as keyed: got %+v", plain)
	}
}

func TestParseHierarchyRefuses(t *testing.T) {
	for _, c := range []struct{ old, becomes, want string }{
		{`"{org}/{team}", parent: org`, `"{org}/{team}/{key}", parent: key`, `5:13: budgets[0].parent: ` +
			"key < team < key is a cycle: remove one of these parents\n8:53: budgets[1].parent: " +
			"team < key < team is a cycle: remove one of these parents"},
		{"parent: org", "parent: team", `8:47: budgets[1].parent: "team" is not allowed; use another ` +
			"budget's name: 1..128 of a-z A-Z 0-9 . _ - / :, starting with a letter or digit"},
		{`"{org}"`, `"{region}"`, `5:13: budgets[0].parent: "org" has the key "{region}", but the key ` +
			`"{org}/{team}" of budget "team" lacks the label region: add {region} to it`},
		{"parent: org", `keyed: false`, "8:46: budgets[1].keyed: false is not allowed; use true, or " +
			"omit " +
			"the field, when key is set"},
		{"parent: org", `parent: ""`, "8:47: budgets[1].parent: \"\" is not allowed; use a non-empty " +
			"string, or omit the field"},
		{`"{org}"`, `"{org"`, `9:22: budgets[2].key: "{org" is not allowed; use text with 1..8 labels ` +
			`in ` +
			"braces, such as {org}/{team}"},
		{"output: 5", "output: 0", `7:32: budgets[0].weights.tokens.output: 0 is not allowed; use ` +
			"an integer, 1..1000000000"},
		{"output: 5", "output: -5", `7:32: budgets[0].weights.tokens.output: -5 is not allowed; use ` +
			"an integer, 1..1000000000"},
		{"output: 5", "output: 1.5", `7:32: budgets[0].weights.tokens.output: 1.5 is not allowed; use ` +
			"an integer, 1..1000000000"},
		{"output: 5", "Output: 5", `7:32: budgets[0].weights.tokens."Output": cost "Output" is not ` +
			"allowed; use 1..128 characters of a-z 0-9 _, starting with a letter or digit"},
		{"{tokens: {", "{requests: {", `7:34: budgets[0].weights.requests.output: metric "requests" ` +
			"is not allowed; use a metric of the budget's limits: tokens\n" +
			`7:44: budgets[0].weights.requests.input: metric "requests" is not allowed; use a metric of ` +
			"the budget's limits: tokens"},
		{"{output: 5, input: 1}", "5", `7:23: budgets[0].weights.tokens: 5 is not allowed; use ` +
			"a mapping of costs"},
	} {
		text := strings.Replace(hierarchyFile, c.old, c.becomes, 1)
		if text == hierarchyFile {
			t.Fatalf("%q is not in the file", c.old)
		}
		_, err := budgetfile.Parse([]byte(text))
		if err == nil || err.Error() != c.want {
			t.Errorf("with %s:\ngot  %v\nwant %s", c.becomes, err, c.want)
		}
	}
}

func sharingFile(sharing string) []byte {
	return []byte("budgets:\n- name: b\n  limits: [{metric: m, amount: 1, per: 1m}]\n" +
		"  sharing: " + sharing + "\n")
}

func TestParseSharing(t *testing.T) {
	got, err := budgetfile.Parse(sharingFile(
		`{by: team, weights: {web: 3, "7": 2}, guaranteed: {web: 20}, reserved: 10}`))
	want := &budget.Sharing{By: "team", Reserved: 10,
		Weights:    []budget.Portion{{Tenant: "7", N: 2}, {Tenant: "web", N: 3}},
		Guaranteed: []budget.Portion{{Tenant: "web", N: 20}}}
	if err != nil || !reflect.DeepEqual(got[0].Sharing, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	for _, c := range []struct{ sharing, want string }{
		{"team", `4:12: budgets[0].sharing: "team" is not allowed; use a mapping of by, weights, `},
		{"{}", "4:12: budgets[0].sharing.by: missing; want text"},
		{"{by: Team}", `4:17: budgets[0].sharing.by: "Team" is not allowed; use 1..64 characters of ` +
			`a-z 0-9 _`},
		{"{by: t, weight: {a: 1}}", `budgets[0].sharing."weight": unknown field`},
		{"{by: t, weights: [a]}", "4:29: budgets[0].sharing.weights: a list is not allowed; use a " +
			"mapping"},
		{"{by: t, weights: {a: 0}}",
			"4:33: budgets[0].sharing.weights.a: 0 is not allowed; use an integer, 1..1000"},
		{"{by: t, weights: {a: x}}",
			`4:33: budgets[0].sharing.weights.a: "x" is not allowed; use an integer, 1..1000`},
		{"{by: t, weights: {a b: 1001}}",
			`4:35: budgets[0].sharing.weights."a b": 1001 is not allowed; use an integer, 1..1000`},
		{"{by: t, guaranteed: {a: 60, b: 50}}",
			"4:32: budgets[0].sharing.guaranteed: 110 percent with what is reserved is not allowed"},
		{"{by: t, reserved: 101}", "4:30: budgets[0].sharing.reserved: 101 is not allowed; use a " +
			"percentage"},
		{"{by: t, reserved: 1.5}", "4:30: budgets[0].sharing.reserved: 1.5 is not allowed; use an " +
			"integer"},
	} {
		_, err := budgetfile.Parse(sharingFile(c.sharing))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v\nwant %s", c.sharing, err, c.want)
		}
	}
}

func TestParseRules(t *testing.T) {
	const file = `budgets:
  - name: b
    mode: %MODE
    degraded: %DEGRADED
    unlimited: %UNLIMITED
    limits:
      - {metric: requests, amount: 100, per: 1m}
`
	for _, c := range []struct {
		mode, degraded, unlimited string
		want                      budget.Rules
		err                       string
	}{
		{"leased", "closed", "[]", budget.Rules{}, ""},
		{"strict", "open", "[hits]", budget.Rules{Mode: budget.ModeStrict,
			Degraded: budget.DegradedOpen, Unlimited: []string{"hits"}}, ""},
		{"shadow", "{share: 1_0}", "[b, a]", budget.Rules{Mode: budget.ModeShadow,
			Degraded: budget.DegradedShare, Share: 10, Unlimited: []string{"a", "b"}}, ""},
		{"loose", "closed", "[]", budget.Rules{}, `3:11: budgets[0].mode: "loose" is not allowed`},
		{"leased", "share", "[]", budget.Rules{},
			`4:15: budgets[0].degraded: "share" is not allowed; use "closed", "open" or {share: n}`},
		{"leased", "[open]", "[]", budget.Rules{}, `budgets[0].degraded: a list is not allowed`},
		{"leased", "{share: 0}", "[]", budget.Rules{}, `budgets[0].degraded.share: 0 is not allowed`},
		{"leased", "{part: 2}", "[]", budget.Rules{}, `budgets[0].degraded.share: missing`},
		{"leased", "closed", "hits", budget.Rules{},
			`budgets[0].unlimited: "hits" is not allowed; use a list`},
		{"leased", "closed", "[on, true]", budget.Rules{},
			`5:21: budgets[0].unlimited[1]: true is not allowed; use a string`},
		{"leased", "closed", "[requests]", budget.Rules{}, `5:17: budgets[0].unlimited[0]: "requests"`},
		{"7", "closed", "[]", budget.Rules{}, `budgets[0].mode: "7" is not allowed; use one of leased`},
	} {
		text := strings.NewReplacer("%MODE", c.mode, "%DEGRADED", c.degraded, "%UNLIMITED",
			c.unlimited).Replace(file)
		got, err := budgetfile.Parse([]byte(text))
		switch {
		case c.err != "":
			if err == nil || !strings.Contains(err.Error(), c.err) {
				t.Errorf("%v: got %v", c, err)
			}
		case err != nil:
			t.Errorf("%v: %v", c, err)
		case !got[0].Rules.Equal(c.want):
			t.Errorf("%v: got %+v", c, got[0].Rules)
		}
	}
	got, err := budgetfile.Parse([]byte("budgets:\n  - {name: free, unlimited: [requests]}\n"))
	if err != nil || len(got[0].Limits) != 0 {
		t.Errorf("got %+v, %v", got, err)
	}
}
