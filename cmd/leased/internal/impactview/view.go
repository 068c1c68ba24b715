package impactview

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/impact"
)

// The widths at which text from a log is truncated. Every key fits, unless it needs escapes.
const (
	maxCellColumns   = 2 * budget.MaxKeyLen
	maxSampleColumns = 96
)

// maxOverrideRows bounds the overrides in the table of limits, since every key may have one.
const maxOverrideRows = 10

// view is a report in words. All its text is printable.
type view struct {
	Title, Period string
	Budgets       []budgetView
	Unreadable    string
	Problems      []problemView
	Notes         []string
}

type budgetView struct {
	Name, Summary string
	Tables        [][][]string // the first row of each is its header
	Notes         []string
	Chart         *chart
}

type problemView struct {
	Cause    string
	Examples []string
}

func newView(r *impact.Report) view {
	v := view{Title: "Shadow mode report", Notes: printable(r.Notes...)}
	if !r.From.IsZero() {
		v.Period = fmt.Sprintf("%s to %s UTC", r.From.UTC().Format(time.DateTime),
			r.To.UTC().Format(time.DateTime))
	}
	for _, b := range r.Budgets {
		v.Budgets = append(v.Budgets, newBudgetView(b))
	}
	in := r.Input
	if in == nil {
		return v
	}
	source := impact.Count(int64(len(in.Files)), "file")
	if len(in.Files) == 1 {
		source = fmt.Sprintf("%s (%s)", oneLine(in.Files[0].Name), in.Files[0].Format)
	}
	v.Title = fmt.Sprintf("Replay of %s from %s", impact.Count(in.Requests, "request"), source)
	if in.Unreadable > 0 {
		v.Unreadable = fmt.Sprintf("Skipped %s (%s)", impact.Count(in.Unreadable, "unreadable line"),
			percent(in.Unreadable, in.Unreadable+in.Requests))
	}
	for _, p := range in.Problems {
		problem := problemView{Cause: impact.Count(p.Count, "line") + ": " + oneLine(p.Cause)}
		for _, l := range p.Examples {
			problem.Examples = append(problem.Examples, fmt.Sprintf("%s:%d: %s", oneLine(l.File), l.Line,
				display.Truncate(l.Text, maxSampleColumns)))
		}
		v.Problems = append(v.Problems, problem)
	}
	return v
}

func newBudgetView(b impact.Budget) budgetView {
	v := budgetView{Name: oneLine(b.Name), Chart: newChart(b.Timeline),
		Summary: fmt.Sprintf("would deny %s of %s (%s)", impact.Number(b.Denied),
			impact.Count(b.Requests, "request"), percent(b.Denied, b.Requests))}
	if b.Keys > 0 {
		v.Summary += fmt.Sprintf(", affecting %s of %s", impact.Number(b.AffectedKeys),
			impact.Count(b.Keys, "key"))
	}
	overrides := int64(0)
	b.Limits = slices.DeleteFunc(slices.Clone(b.Limits), func(l impact.Limit) bool {
		if l.Key != "" {
			overrides++
		}
		return l.Key != "" && overrides > maxOverrideRows
	})
	if more := overrides - maxOverrideRows; more > 0 {
		v.Notes = append(v.Notes,
			fmt.Sprintf("The limits omit %s. Use -o json to see all.", impact.Count(more, "override")))
	}
	for _, rows := range [][][]string{limitRows(b), keyRows(b)} {
		if len(rows) > 1 {
			v.Tables = append(v.Tables, dropEmptyColumns(rows))
		}
	}
	if more := b.AffectedKeys - int64(len(b.TopKeys)); more > 0 {
		v.Notes = append(v.Notes,
			fmt.Sprintf("The list omits %s. Use --top to see more.", impact.Count(more, "affected key")))
	}
	if b.Blocked > 0 {
		v.Notes = append(v.Notes,
			fmt.Sprintf("Blocks deny %s, whatever the amounts.", impact.Count(b.Blocked, "request")))
	}
	v.Notes = append(v.Notes, printable(b.Notes...)...)
	return v
}

func limitRows(b impact.Budget) [][]string {
	rows := [][]string{{"LIMIT", "SET BY", "WOULD DENY", "SMALLEST AMOUNT THAT DENIES NOTHING"}}
	for _, l := range b.Limits {
		setBy := "budget"
		switch {
		case l.Key != "":
			setBy = "key " + l.Key
		case l.Plan != "":
			setBy = "plan " + l.Plan
		}
		if l.Budget != b.Name {
			setBy = strings.TrimPrefix(setBy+" of parent "+l.Budget, "budget of ")
		}
		denied, smallest := impact.Number(l.Denied), "-"
		if s := l.Smallest; l.Skipped != "" {
			denied, smallest = "-", "not evaluated: "+l.Skipped
		} else if s.Amount > 0 {
			smallest = fileAmount(s, l.Limit.Metric)
		}
		rows = append(rows, printable(describe(l.Limit), setBy, denied, smallest))
	}
	return rows
}

func keyRows(b impact.Budget) [][]string {
	rows := [][]string{{"KEY", "PLAN", "REQUESTS", "WOULD DENY", "SHARE", "NEEDS"}}
	for _, k := range b.TopKeys {
		var needs []string
		if k.Blocked {
			needs = append(needs, "unblocking")
		}
		for _, l := range k.Needs {
			needs = append(needs, describe(l))
		}
		rows = append(rows, printable(k.Key, k.Plan, impact.Number(k.Requests), impact.Number(k.Denied),
			percent(k.Denied, k.Requests), strings.Join(needs, "; ")))
	}
	return rows
}

// dropEmptyColumns removes the columns that have only a header, and marks other empty cells.
func dropEmptyColumns(rows [][]string) [][]string {
	for c := range slices.Backward(rows[0]) {
		used := slices.ContainsFunc(rows[1:], func(row []string) bool { return row[c] != "" })
		for i, row := range rows {
			if !used {
				rows[i] = slices.Delete(row, c, c+1)
			} else if row[c] == "" {
				row[c] = "-"
			}
		}
	}
	return rows
}

// describe formats a limit, such as "60 requests per 1m, sliding".
func describe(l budget.Limit) string {
	text := amount(l.InForce(), l.Metric)
	if l.Metric != money.Metric {
		text += " " + l.Metric
	}
	if l.Concurrent() {
		return text + " at a time"
	}
	text += " per " + l.ID().Period()
	if l.Zone != "" {
		text += " (" + l.Zone + ")"
	}
	if l.Kind == budget.KindSliding {
		text += ", sliding"
	}
	if !l.Blocked {
		text += burst(l.Burst, l.Metric)
	}
	return text
}

func amount(n budget.Credits, metric string) string {
	if metric == money.Metric {
		return money.Amount(n, metric)
	}
	return impact.Number(int64(n))
}

// fileAmount formats an amount as a budget file accepts it: without separators, and money in
// microdollars.
func fileAmount(a impact.Amount, metric string) string {
	text := fmt.Sprint(a.Amount)
	if metric == money.Metric {
		text += " (" + amount(a.Amount, metric) + ")"
	}
	if a.Burst > 0 {
		text += fmt.Sprint(", burst ", a.Burst)
	}
	return text
}

func burst(n budget.Credits, metric string) string {
	if n == 0 {
		return ""
	}
	return ", burst " + amount(n, metric)
}

// percent formats a share. It never rounds to none or to all.
func percent(part, whole int64) string {
	switch share := 100 * float64(part) / float64(max(1, whole)); {
	case part == 0 || part == whole:
		return fmt.Sprintf("%.0f%%", share)
	case share < 0.1:
		return "<0.1%"
	case share > 99.9:
		return ">99.9%"
	default:
		return fmt.Sprintf("%.1f%%", share)
	}
}

func oneLine(text string) string { return display.Truncate(text, maxCellColumns) }

func printable(texts ...string) (out []string) {
	for _, text := range texts {
		out = append(out, oneLine(text))
	}
	return out
}
