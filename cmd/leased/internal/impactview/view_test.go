package impactview

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/impact"
)

func render(t *testing.T, r *impact.Report) (table, page string) {
	t.Helper()
	var text, html strings.Builder
	if err := errors.Join(Table(&text, r), HTML(&html, r)); err != nil {
		t.Fatal(err)
	}
	return text.String(), html.String()
}

func TestTextFromLogsStaysText(t *testing.T) {
	const text = "<script>\x1b[2J\u202e\nforged"
	table, page := render(t, &impact.Report{Notes: []string{text},
		Budgets: []impact.Budget{{Name: text, Notes: []string{text},
			Limits: []impact.Limit{{Key: text}}, TopKeys: []impact.Key{{Key: text, Plan: text}}}},
		Input: &impact.Input{Files: []impact.File{{Name: text}}, Unreadable: 1,
			Problems: []impact.Problem{{Cause: text, Examples: []impact.Line{{File: text, Text: text}}}}}})
	if strings.ContainsAny(table+page, "\x1b\u202e") || strings.Contains(table+page, "\nforged") ||
		strings.Contains(page, "<script") || !strings.Contains(page, "&lt;script&gt;") {
		t.Errorf("got\n%s\n%s", table, page)
	}
}

func TestTableAndPageSayTheSame(t *testing.T) {
	spend := budget.Limit{Metric: "microdollars", Amount: 5e6, Align: budget.AlignDay, Zone: "UTC",
		Per: 24 * time.Hour}
	b := impact.Budget{Name: "team", Counts: impact.Counts{Requests: 1_234_567, Denied: 1},
		Keys: 9, AffectedKeys: 1, Limits: append(
			slices.Repeat([]impact.Limit{{Budget: "team", Key: "a", Limit: spend}}, maxOverrideRows+2),
			impact.Limit{Budget: "org", Plan: "pro", Limit: spend, Smallest: impact.Amount{Amount: 75e5}})}
	b.Timeline.Add(time.Unix(0, 0), b.Counts)
	table, page := render(t, &impact.Report{Budgets: []impact.Budget{b}})
	for _, want := range []string{"would deny 1 of 1,234,567 requests", "0.1%", "$5.00 per day (UTC)",
		"plan pro of parent org", "7500000 ($7.50)", "omit 2 overrides", "omits 1 affected key"} {
		if !strings.Contains(table, want) || !strings.Contains(page, want) {
			t.Errorf("%q is missing from the page or from\n%s", want, table)
		}
	}
	if !strings.Contains(page, `class="deny" style="height:0.8%"`) {
		t.Errorf("the chart hides a single denial:\n%s", page)
	}
}
