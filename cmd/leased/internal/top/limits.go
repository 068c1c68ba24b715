package top

import (
	"fmt"
	"strings"

	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/overview"
)

// emptyMessage explains why there are no limits to show.
func emptyMessage(d *overview.Document) string {
	switch {
	case d.Scanning:
		return "Scanning keys."
	case d.Find != "":
		return fmt.Sprintf("No budget, key or holder has %q in its name.", d.Find)
	case d.Partial:
		return "This client has no permission to read any budget."
	}
	return "There are no budgets: create one with 'leased budget apply -f FILE'."
}

// Column widths, including one space of padding.
const (
	barWidth    = 11
	shareWidth  = 6
	amountWidth = 16
	resetsWidth = 7
	// namesWidth is reserved for the budget and limit names before any optional column is added, and
	// wideNames before the bars are.
	namesWidth = 24
	wideNames  = 34
	// limitWidth fits most limit names in their short form.
	limitWidth = 13
)

// limitColumns are the columns that fit into a terminal. The names and the used share are always
// shown.
type limitColumns struct {
	budget, limit        int // their widths
	amount, resets, bars bool
}

func columnsWithin(width int) limitColumns {
	left := width - shareWidth
	fits := func(column, names int) bool {
		if left < names+column {
			return false
		}
		left -= column
		return true
	}
	c := limitColumns{amount: fits(amountWidth, namesWidth),
		resets: fits(resetsWidth, namesWidth), bars: fits(barWidth, wideNames)}
	c.limit = max(left*3/7, min(limitWidth, left/2))
	c.budget = left - c.limit
	return c
}

// row returns a row of the table.
func (c limitColumns) row(budget, limit, bar, share, amount, resets string) string {
	text := display.Pad(budget, c.budget-1) + " " + display.Pad(limit, c.limit-1) + " "
	if c.bars {
		text += display.Pad(bar, barWidth)
	}
	text += fmt.Sprintf("%*s", shareWidth-1, share)
	if c.amount {
		text += fmt.Sprintf(" %*s", amountWidth-1, amount)
	}
	if c.resets {
		text += fmt.Sprintf(" %*s", resetsWidth-1, resets)
	}
	return text
}

// limitLines returns a header and n limits.
func limitLines(d *overview.Document, width, n int) []line {
	if d.Total.Limits == 0 {
		if len(d.Keys)+len(d.Holders)+len(d.Regional) > 0 {
			return nil
		}
		return []line{{text: emptyMessage(d)}}
	}
	columns, name := columnsWithin(width), "BUDGET"
	if rest := d.Total.Limits - n; rest > 0 {
		name = fmt.Sprintf("BUDGET (%d more)", rest)
	}
	lines := []line{{style: styleDim,
		text: columns.row(name, "LIMIT", "", "USED", "OF", "RESETS")}}
	for _, l := range d.Limits[:n] {
		lines = append(lines, limitLine(l, d.Limits, columns))
	}
	return lines
}

func limitLine(l overview.Limit, all []overview.Limit, columns limitColumns) line {
	ends, share := "", fmt.Sprintf("%d%%", int(100*l.Share()))
	if l.Window != nil {
		ends = formatMillis(l.EndsInMS)
	}
	style := styleNone
	if l.Left == 0 && !l.Shadow {
		style = styleYellow
	}
	full := min(barWidth-1, int(l.Share()*(barWidth-1)+0.5))
	bar := strings.Repeat("#", full) + strings.Repeat(".", barWidth-1-full)
	amount := formatAmount(l.Used, l.Metric) + "/" + formatAmount(l.Amount, l.Metric)
	if l.Keyed && l.Key == "" {
		bar, share, amount = "", "", formatAmount(l.Amount, l.Metric)+" per key"
	}
	if overview.IsByRequest(l.Amount) {
		bar, share, amount = "", "", "by request"
	}
	if l.Blocked {
		bar, share, amount, ends = "", "", "blocked", ""
	}
	text := l.Text
	if display.Width(text) >= columns.limit {
		text = l.Short(all)
	}
	name := strings.TrimSpace(l.Budget + " " + l.Key)
	if l.Shadow {
		name = "(shadow) " + name // first, because a long name is truncated
	}
	if l.Parts > 0 {
		name += " (" + formatAmount(l.Parts, l.Metric) + " in shares)"
	}
	return line{style: style, text: columns.row(name, text, bar, share, amount, ends)}
}
