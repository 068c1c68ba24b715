package plan

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/budgetfile"
)

func TestCallerWarnings(t *testing.T) {
	expand := strings.NewReplacer("RATE", "amount: 9, per: 1m",
		"SLOT", "amount: 9, per: 1m, kind: slots")
	parse := func(text string) *budgetfile.Parsed {
		parsed, err := budgetfile.ParseFiles(budgetfile.File{Name: "f", Data: []byte(expand.Replace(
			"budgets: [{name: org, limits: [{metric: bytes, RATE}]}, " +
				"{name: shared, limits: [{metric: bytes, RATE}], sharing: {by: user}}, " +
				"{name: api, " + text + "}]"))})
		if err != nil {
			t.Fatal(err)
		}
		return parsed
	}
	const tokens = "limits: [{metric: tokens, RATE}]"
	const perUser = tokens + `, key: "{user}"`
	const withSlots = "limits: [{metric: tokens, RATE}, {metric: jobs, SLOT}]"
	for _, tt := range []struct{ before, after, want string }{
		{tokens, "limits: [{metric: tokens, RATE}, {metric: requests, RATE}]", "^$"},
		{tokens, tokens + ", parent: org", "^$"},
		{tokens, "limits: [{metric: calls, RATE}], unlimited: [tokens]", "^$"},
		{tokens, "limits: [{metric: calls, RATE}]", "names tokens will fail.*calls instead of tokens"},
		{tokens + ", parent: org", tokens, "^budget api: requests whose cost names bytes will fail"},
		{tokens, tokens + ", weights: {tokens: {a: 1, b: 2}}", "fail unless default_metric is set"},
		{tokens, withSlots, "reservations that the cluster stores will fail"},
		{withSlots, tokens, "calls that acquire a slot will fail"},
		{tokens, "limits: [{metric: tokens, SLOT}]", "tokens will fail unless they acquire a slot"},
		{tokens + ", sharing: {by: team}", tokens, "with the label team will fail"},
		{perUser + ", mode: shadow", perUser, "^budget api: requests without the label user will fail"},
		{perUser + ", mode: shadow, parent: org", perUser + ", parent: org", "without the label user"},
		{perUser + ", mode: shadow, parent: org", perUser + ", mode: shadow, parent: shared",
			"without the label user"},
		{perUser + ", mode: shadow, parent: shared", perUser + ", parent: shared", "^$"},
		{perUser, perUser + ", mode: shadow", "^$"},
		{tokens + ", mode: shadow", tokens, "^$"},
	} {
		var existing []admin.BudgetStatus
		for _, b := range parse(tt.before).Budgets {
			existing = append(existing, admin.BudgetStatus{Budget: b})
		}
		p, err := order(parse(tt.after), existing, nil)
		if err != nil {
			t.Fatal(err)
		}
		got := strings.Join(p.callerWarnings(existing), "; ")
		if !regexp.MustCompile(tt.want).MatchString(got) {
			t.Errorf("%s to %s: got %q, want %s", tt.before, tt.after, got, tt.want)
		}
	}
}

func TestAnImpliedDefaultMetricIsDescribed(t *testing.T) {
	const tokens = "budgets: [{name: api, limits: [{metric: tokens, amount: 9, per: 1m}"
	existing := statusOf(parsed(t, tokens+"]}]").Budgets)
	both := parsed(t, tokens+", {metric: requests, amount: 9, per: 1m}]}]")
	const want = `^\[\] \[.*would count requests.*'default_metric: tokens'.*\] ` +
		`.*\+ default_metric: tokens`
	p, err := newPlan(both, existing, nil)
	if err != nil {
		t.Fatal(err)
	}
	p.describeCallers(&reader{budgets: existing}, both.Budgets)
	got := fmt.Sprint(p.DenialWarnings, p.Notes, p.Preview()[0].Diff)
	if !regexp.MustCompile(want).MatchString(got) {
		t.Errorf("got %s, want %s", got, want)
	}
}

// A budget with an outage share of 0 failed closed, and apply did not say so.
func TestOutageShareNotes(t *testing.T) {
	const org = "budgets: [{name: org, limits: [{metric: bytes, amount: 5, per: 1m}]}"
	const nine = "limits: [{metric: calls, amount: 9, per: 1m}], degraded: "
	for text, want := range map[string]string{
		nine + "{share: 9}":                "^$",
		nine + "open":                      "^$",
		nine + "{share: 10}, mode: shadow": "^$",
		nine + "{share: 10}":               `^budget api: .*share: 10.* of calls/1m rounds down to 0`,
		nine + "{share: 9}, parent: org":   "share of bytes/1m of budget org rounds",
		nine + "{share: 9}, keyed: true, plans: {free: [{metric: calls, amount: 8}], " +
			"closed: [{metric: calls, amount: 0}]}": "share of calls/1m in plan free rounds",
		"limits: [{metric: calls, amount: 0, per: 1m}], degraded: {share: 2}": "^$",
	} {
		files := parsed(t, org+", {name: api, "+text+"}]")
		for _, c := range []struct {
			existing []budget.Budget
			want     string
		}{{nil, want}, {files.Budgets, "^$"}} {
			p, err := newPlan(files, statusOf(c.existing), nil)
			if err != nil {
				t.Fatal(err)
			}
			p.describeCallers(&reader{budgets: statusOf(c.existing)}, nil)
			if got := strings.Join(p.Notes, "; "); !regexp.MustCompile(c.want).MatchString(got) {
				t.Errorf("%s: got %q, want %s", text, got, c.want)
			}
		}
	}
}
