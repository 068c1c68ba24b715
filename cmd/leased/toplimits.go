package main

import (
	"fmt"
	"strings"

	"github.com/leased-io/leased/internal/overview"
)

// whyNoLimits says more than an empty table.
func whyNoLimits(d *overview.Document) string {
	switch {
	case d.Find != "":
		return fmt.Sprintf("No budget, key or holder has %q in its name.", d.Find)
	case d.Partial:
		return "This client has no permission to read any budget."
	}
	return "There are no budgets: create one with 'leased budget apply -f FILE'."
}

// The widths of columns, with a space behind each.
const (
	barWidth    = 11
	shareWidth  = 6
	amountWidth = 16
	resetsWidth = 7
	// namesWidth is what a budget and its limit have together, before there is any other column than
	// that of the share. With wideNames there are bars as well.
	namesWidth = 24
	wideNames  = 34
	// limitWidth is enough for most names of limits, as other commands write them.
	limitWidth = 13
)

// limitColumns are the columns that a terminal has room for. What a row is of, and how much of that
// is used, is always there.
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
	text := fill(budget, c.budget-1) + " " + fill(limit, c.limit-1) + " "
	if c.bars {
		text += fill(bar, barWidth)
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
func limitLines(d *overview.Document, width, n int) []topLine {
	if d.Total.Limits == 0 {
		return []topLine{{text: whyNoLimits(d)}}
	}
	columns, name := columnsWithin(width), "BUDGET"
	if rest := d.Total.Limits - n; rest > 0 {
		name = fmt.Sprintf("BUDGET (%d more)", rest)
	}
	lines := []topLine{{style: styleSoft,
		text: columns.row(name, "LIMIT", "", "USED", "OF", "RESETS")}}
	for _, l := range d.Limits[:n] {
		lines = append(lines, limitLine(l, columns))
	}
	return lines
}

func limitLine(l overview.Limit, columns limitColumns) topLine {
	ends, share := "", fmt.Sprintf("%d%%", int(100*l.Share()))
	if l.Window != nil {
		ends = short(l.EndsInMS)
	}
	style := styleNone
	if l.Left == 0 {
		style = styleFull
	}
	full := min(barWidth-1, int(l.Share()*(barWidth-1)+0.5))
	bar := strings.Repeat("#", full) + strings.Repeat(".", barWidth-1-full)
	amount := compact(l.Used) + "/" + compact(l.Amount)
	if l.Keyed && l.Key == "" {
		bar, share, amount = "", "", compact(l.Amount)+" per key"
	}
	text := l.Text
	if columnsOf(text) >= columns.limit {
		// As other commands name it.
		text = strings.TrimSuffix(l.Metric+"/"+l.Per+"/"+l.Kind, "/window")
	}
	return topLine{style: style,
		text: columns.row(strings.TrimSpace(l.Budget+" "+l.Key), text, bar, share, amount, ends)}
}
