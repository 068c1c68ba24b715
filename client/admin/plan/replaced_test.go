package plan

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/budgetfile"
)

func TestDenialWarningShowsDollars(t *testing.T) {
	old := budget.Limit{Metric: money.Metric, Kind: "window", Amount: 5e6, Per: 24 * time.Hour}
	var s Step
	s.current.Limits = []budget.Limit{old}
	s.Desired.Limits = []budget.Limit{{Metric: money.Metric, Amount: 1e6, Per: time.Hour}}
	got := s.denialWarnings([]admin.LimitUsage{{Limit: old, Used: 3e6, EndsIn: time.Hour}})
	if len(got) != 1 || !strings.Contains(got[0], ": $3.00 is leased") {
		t.Errorf("got %q, want the amount in dollars", got)
	}
}

// The warning gave only the rest of the old limit's window or slot, and was missing if that was
// short, although the new limit counts the usage for its own period.
func TestDenialWarningCoversTheNewPeriod(t *testing.T) {
	for _, c := range []struct{ metric, old, next, want string }{
		{"requests", "per: 5m, kind: sliding", "amount: 5, per: 1h", "end, and for up to 1h more"},
		{"requests", "per: 5m", "amount: 5, per: 1h", "end (within 20s), and for up to 1h more"},
		{"requests", "per: 5m", "amount: 5, align: month", "up to one month more"},
		{"requests", "per: 5m", "amount: 5, per: 1h, kind: sliding", "up to 1h 6m more"},
		{"requests", "per: 5m", "amount: 5, per: 1h, kind: bucket", "up to 12m"},
		{"requests", "per: 5m", "amount: 100, per: 1h, kind: bucket, burst: 5", ""},
		{"tokens", "per: 5m", "amount: 100, per: 1h, kind: bucket, burst: 5", "3m 1s more, depend"},
		{"requests", "per: 5m", "amount: 5, per: 5m, kind: slots", ""},
		{"requests", "per: 20s, kind: slots", "amount: 5, per: 30s, kind: slots", ""},
		{"requests", "per: 5m, kind: slots", "amount: 5, per: 30s, kind: slots", "leases end: "},
		{"requests", "per: 1m, kind: bucket, burst: 480", "amount: 5, per: 1m", "up to 1m more"},
		{"requests", "per: 2m, kind: bucket, burst: 2", "amount: 5, per: 1m", ""},
		{"requests", "per: 5m, first_hit: true", "amount: 5, per: 1m", "up to 1m more"},
		{"requests", "per: 5m", "amount: 5, per: 1m", ""},
	} {
		limited := func(text string) budget.Budget {
			file := parsed(t, "budgets: [{name: b, limits: [{metric: "+c.metric+", "+text+"}]}]")
			return file.Budgets[0].Canonical()
		}
		s := Step{current: limited("amount: 8, " + c.old), Desired: limited(c.next)}
		usage := []admin.LimitUsage{{Limit: s.current.Limits[0], Used: 6, EndsIn: 20 * time.Second}}
		got := strings.Join(s.denialWarnings(usage), "; ")
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("{%s} replaced by {%s}: got %q, want %q", c.old, c.next, got, c.want)
		}
		s.Desired.Keyed = true // its keys start with empty accounts
		if got := s.denialWarnings(usage); got != nil {
			t.Errorf("{%s} replaced by a keyed {%s}: got %q, want no warning", c.old, c.next, got)
		}
	}
}

func TestAChangeOfRegionalLimitsIsAnnouncedAsLate(t *testing.T) {
	var s Step
	s.current.Limits = []budget.Limit{{Metric: "m", Kind: "bucket", Amount: 50, Per: time.Second}}
	s.current.Regional.Survive = 2 * time.Minute
	s.current = s.current.Canonical()
	s.Desired = s.current.Canonical()
	if got := s.regionalWarnings(); got != nil {
		t.Errorf("got %q without a change", got)
	}
	s.Desired.Limits[0].Amount--
	if got := s.regionalWarnings(); len(got) != 1 || !strings.HasSuffix(got[0], "up to 3m30s") {
		t.Errorf("got %q, want the duration of a regional lease", got)
	}
}

// An edit extended the windows of a first-hit limit, and apply did not say so.
func TestReplacingAFirstHitLimitIsDescribed(t *testing.T) {
	file := func(text string) *budgetfile.Parsed {
		return parsed(t, "budgets: [{name: b, "+text+"}]}]")
	}
	const keyed = "keyed: true, limits: [{metric: m, "
	existing := statusOf(file(keyed + "amount: 5, per: 1h, first_hit: true").Budgets)
	for text, want := range map[string]string{
		keyed + "amount: 9, per: 1h, first_hit: true":                           "",
		keyed + "amount: 5, per: 1m, first_hit: true":                           "up to 1m more",
		keyed + "amount: 5, per: 1h":                                            "up to 1h more",
		"key: '{id}', limits: [{metric: m, amount: 5, per: 1h, first_hit: true": "up to 1h more",
		"keyed: true, limits: [{metric: other, amount: 5, per: 1m":              "",
	} {
		p, err := newPlan(file(text), existing, nil)
		if err != nil {
			t.Fatal(err)
		}
		got := strings.Join(p.Notes, "; ")
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

// The note gave the period of the metric's first limit, which need not replace the first-hit one.
func TestFirstHitNoteNamesItsOwnSuccessor(t *testing.T) {
	file := func(label, firstHitPer string) *budgetfile.Parsed {
		return parsed(t, fmt.Sprintf("budgets: [{name: b, key: '{%s}', limits: ["+
			"{metric: m, amount: 10, per: 1s}, {metric: m, amount: 99, per: 1d}, "+
			"{metric: m, amount: 5, per: %s, first_hit: true}]}]", label, firstHitPer))
	}
	for per, want := range map[string]string{"1h": "up to 1h more", "10m": "up to 10m more"} {
		p, err := newPlan(file("id", per), statusOf(file("user", "1h").Budgets), nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(p.Notes, "; "); !strings.Contains(got, want) {
			t.Errorf("per %s: got %q, want %q", per, got, want)
		}
	}
}

// A new period ended all held slots without a warning, even together with a larger amount.
func TestReplacedConcurrencyLimitWarnsOfLostSlots(t *testing.T) {
	for name, c := range map[string]struct {
		next        string
		held        budget.Credits
		keyed, want bool
	}{
		"new period":   {next: "metric: m, amount: 8, per: 20s", held: 1, want: true},
		"no slot held": {next: "metric: m, amount: 8, per: 20s"},
		"keyed":        {next: "metric: m, amount: 8, per: 20s", keyed: true, want: true},
		"new amount":   {next: "metric: m, amount: 2, per: 10s", held: 3},
		"removed":      {next: "metric: n, amount: 4, per: 10s", held: 1, want: true},
	} {
		file := func(limit string) *budgetfile.Parsed {
			return parsed(t, fmt.Sprintf("budgets: [{name: b, keyed: %t, limits: [{kind: slots, %s}]}]",
				c.keyed, limit))
		}
		old := file("metric: m, amount: 4, per: 10s").Budgets[0].Canonical()
		existing := []admin.BudgetStatus{
			{Budget: old, Limits: []admin.LimitUsage{{Limit: old.Limits[0], Used: c.held}}}}
		warns := func(files *budgetfile.Parsed, pruned ...string) bool {
			p, err := newPlan(files, existing, pruned)
			if err != nil {
				t.Fatal(err)
			}
			// These are the warnings that --yes prints too.
			return strings.Contains(strings.Join(p.OverrideWarnings, "; "), "will lose any held slots")
		}
		if got := warns(file(c.next)); got != c.want {
			t.Errorf("%s: got a warning: %t, want %t", name, got, c.want)
		}
		if warns(&budgetfile.Parsed{}, "b") { // a deletion has its own confirmation
			t.Errorf("%s: the deletion of the budget has a warning", name)
		}
	}
}
