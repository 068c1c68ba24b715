package budgetcmd

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
)

func TestFormatFullIn(t *testing.T) {
	window := budget.Limit{Kind: budget.KindWindow, Amount: 10, Per: time.Minute}
	bucket := budget.Limit{Kind: budget.KindBucket, Amount: 10, Per: time.Minute, Burst: 5}
	slots := budget.Limit{Kind: budget.KindSlots, Amount: 10, Per: time.Minute}
	for _, tt := range []struct {
		limit      budget.Limit
		left       budget.Credits
		ends, full time.Duration
		hasAccount bool
		want       string
	}{
		{window, 3, 2 * time.Second, 2 * time.Second, true, "2s"},
		{window, 10, 2 * time.Second, 2 * time.Second, true, "now"},
		{window, 10, 2 * time.Second, 2 * time.Second, false, "2s"},
		{window, 0, 2 * time.Second, 62 * time.Second, true, "1m 2s"}, // it starts empty
		{bucket, 5, time.Second, 0, true, "now"},
		{bucket, 4, time.Second, 500 * time.Millisecond, true, "500ms"},
		{bucket, 1, time.Second, 24 * time.Second, true, "24s"},
		{bucket, 5, time.Second, 0, false, "(by key)"},
		{slots, 1, time.Second, 3 * time.Second, true, "on release"},
		{slots, 10, time.Second, 0, true, "now"},
		{slots, 10, time.Second, 0, false, "(by key)"},
	} {
		u := admin.LimitUsage{Limit: tt.limit, Left: tt.left, EndsIn: tt.ends, OpensIn: tt.full}
		if got := formatFullIn(u, tt.hasAccount); got != tt.want {
			t.Errorf("%+v: got %q, want %q", u, got, tt.want)
		}
	}
}

// TestRuleLines checks that the output quantifies what limiters may admit beyond the budget.
func TestRuleLines(t *testing.T) {
	b := admin.BudgetStatus{Budget: budget.Budget{Name: "b",
		Rules: budget.Rules{Mode: budget.ModeShadow, Degraded: budget.DegradedShare, Share: 20,
			Unlimited: []string{"hits"}},
		Limits: []budget.Limit{
			{Metric: "requests", Kind: budget.KindWindow, Amount: 610, Per: time.Minute},
			{Metric: "jobs", Kind: budget.KindSlots, Amount: 40, Per: time.Minute}}}}
	var text strings.Builder
	if err := printBudget(&text, cli.FormatText, []admin.BudgetStatus{b}, []string{""},
		keyDetails{}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"hits", "unlimited",
		"mode shadow: the limits deny nothing; limiters count the requests that they would deny\n",
		"degraded share 20: while no leader is reachable, each limiter admits up to 30 requests per " +
			"1m locally\n", "admits up to 2 jobs at a time locally\n"} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("got\n%s\nwant it to contain %q", &text, want)
		}
	}
	text.Reset()
	if err := printBudget(&text, cli.FormatJSON, []admin.BudgetStatus{b}, []string{""},
		keyDetails{}); err != nil ||
		!strings.Contains(text.String(), `"degraded": "share"`) {
		t.Errorf("got %v\n%s", err, &text)
	}
	b.Budget.Rules = budget.Rules{Mode: budget.ModeStrict, Degraded: budget.DegradedOpen}
	if got := ruleLines(b.Budget); len(got) != 2 {
		t.Errorf("got %q", got)
	}
	if got := ruleLines(budget.Budget{}); len(got) != 0 {
		t.Errorf("got %q for the default rules", got)
	}
}

// TestSharingLines checks the sharing settings in text and JSON output.
func TestSharingLines(t *testing.T) {
	b := admin.BudgetStatus{Budget: budget.Budget{Name: "b", Limits: []budget.Limit{
		{Metric: "requests", Kind: budget.KindWindow, Amount: 10, Per: time.Minute}},
		Sharing: &budget.Sharing{By: "team", Weights: []budget.Portion{{Tenant: "a", N: 3},
			{Tenant: "b", N: 2}}, Guaranteed: []budget.Portion{{Tenant: "a", N: 20}}, Reserved: 60}}}
	var text strings.Builder
	if err := printBudget(&text, cli.FormatText, []admin.BudgetStatus{b}, []string{""},
		keyDetails{}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`shared by team: `, `by demand and weight: "a" 3, "b" 2`,
		"\nguaranteed while they have demand: \"a\" 20 %\n",
		"\nreserved: the last 60 % are for high priority only; low priority leaves 100 %\n"} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("got\n%s\nwant it to contain %q", &text, want)
		}
	}
	text.Reset()
	if err := printBudget(&text, cli.FormatJSON, []admin.BudgetStatus{b}, []string{""},
		keyDetails{}); err != nil ||
		!strings.Contains(text.String(), `"by": "team"`) {
		t.Errorf("got %v\n%s", err, &text)
	}
	if got := sharingLines(nil); got != nil {
		t.Errorf("got %q without sharing", got)
	}
}

func TestCalendarLimitView(t *testing.T) {
	at := time.Date(2026, 3, 1, 23, 0, 0, 0, time.UTC)
	daily := budget.Limit{Kind: budget.KindWindow, Amount: 10, Align: "day", Zone: "Asia/Tokyo"}
	view := newBudgetView(admin.BudgetStatus{Limits: []admin.LimitUsage{
		{Limit: daily, Window: budget.Window(at.Unix())}}}, "").Limits[0]
	if view.WindowStart != "2026-03-01T23:00:00Z" || view.Align != "day" ||
		formatKind(daily) != "day of Asia/Tokyo" {
		t.Errorf("got %+v, %s", view, formatKind(daily))
	}
}

func TestTheCeilingOfRequestAmountsIsNotShown(t *testing.T) {
	l := budget.Limit{Kind: budget.KindWindow, Amount: budget.RequestAmountCeiling, Per: time.Minute}
	b := admin.BudgetStatus{Limits: []admin.LimitUsage{{Limit: l, Used: 3, Left: l.Amount - 3}}}
	row := strings.Join(budgetRows(b, true)[0], " ")
	if want := "(by request) 1m 3 (by request)"; !strings.Contains(row, want) {
		t.Errorf("got %q, want %q", row, want)
	}
}

func TestPartsAreNotShownAsSpent(t *testing.T) {
	limit := budget.Limit{Metric: "calls", Kind: budget.KindSliding, Amount: 50, Per: time.Second}
	b := admin.BudgetStatus{Limits: []admin.LimitUsage{{Limit: limit, Used: 25, Left: 25, Parts: 20}}}
	row := budgetRows(b, true)[0]
	if row[5] != "25 (20 in regional shares)" || row[7] != "on release" {
		t.Errorf("got %q", row)
	}
	if got := newBudgetView(b, "").Limits[0].Parts; got != 20 {
		t.Errorf("got %d parts in JSON, want 20", got)
	}
}
