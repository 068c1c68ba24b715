package top

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/overview"
)

// style is an ANSI SGR parameter.
type style string

const (
	styleNone   style = ""
	styleBold   style = "1"
	styleDim    style = "2"
	styleRed    style = "31"
	styleYellow style = "33"
)

// line is one line of a frame.
type line struct {
	text  string
	style style
}

// styled returns the line, truncated to a width, with its escape sequences. With NO_COLOR, colored
// lines are bold instead.
func (l line) styled(width int) string {
	text, style := display.Truncate(l.text, width), l.style
	switch {
	case style == styleNone:
		return text
	case (style == styleRed || style == styleYellow) && os.Getenv("NO_COLOR") != "":
		style = styleBold
	}
	return "\x1b[" + string(style) + "m" + text + "\x1b[0m"
}

// shownChanges bounds the audit records of a key in the live view.
const shownChanges = 3

// frame returns at most height lines of at most width characters. Key reports and limits get most
// of them.
func frame(d *overview.Document, width, height int) []line {
	head := line{text: d.Summary, style: styleBold}
	if d.Health != overview.HealthOK {
		head.style = styleRed
	}
	lines := []line{head, {style: styleDim, text: fmt.Sprintf(
		"q quits; %s, %s%s, as seen by %s", display.Count(d.Total.Budgets, "budget"),
		display.Count(d.Total.Sessions, "limiter"), visibleTo(d), d.Node)}}
	if d.ListsAgeMS > 2000 {
		lines[1].text += ", " + formatMillis(d.ListsAgeMS) + " ago"
	}
	if d.Scanning {
		lines[1].text += "; scanning keys"
	}
	denials, holders := min(len(d.Denials), 3), min(len(d.Holders), 4)
	if height < 16 {
		denials, holders = min(denials, 1), 0
	}
	regional := min(len(d.Regional), max(0, height-6)/4)
	if regional > 0 && height < 20 {
		holders = 0
	}
	below := 0 // lines below the limits, with their headers
	for _, n := range []int{regional, denials, holders} {
		if n > 0 {
			below += n + 1
		}
	}
	if d.DenialsError != "" {
		lines = append(lines, line{"Denials are unavailable: " + d.DenialsError, styleYellow})
	}
	for _, k := range d.Keys {
		report := append(keyLines(k, width, shownChanges), line{})
		lines = append(lines, report[:max(0, min(len(report), height-below-len(lines)))]...)
	}
	if room := height - below - len(lines) - 1; room > 0 || len(d.Keys) == 0 {
		lines = append(lines, limitLines(d, width, min(len(d.Limits), max(1, room)))...)
	}
	lines = append(lines, regionalLines(d, width, regional)...)
	lines = append(lines, denialLines(d, denials)...)
	return append(lines, holderLines(d, width, holders)...)
}

// visibleTo names the client whose permissions restrict a partial document.
func visibleTo(d *overview.Document) string {
	switch {
	case !d.Partial:
		return ""
	case d.Client == "":
		return " visible to all clients"
	}
	return " visible to client " + d.Client
}

// plainWidth is the width of the output of Lines.
const plainWidth = 100

// Lines renders the whole document as plain text, for an output that is not a terminal.
func Lines(d *overview.Document) (all []string) {
	lines := []line{{text: d.Summary}}
	if d.Partial {
		lines = append(lines, line{text: fmt.Sprintf("%s, %s%s", display.Count(d.Total.Budgets, "budget"),
			display.Count(d.Total.Sessions, "limiter"), visibleTo(d))})
	}
	for _, warning := range d.Warnings {
		lines = append(lines, line{text: "WARNING: " + d.Node + ": " + warning})
	}
	if d.DenialsError != "" {
		lines = append(lines, line{text: "WARNING: denials are unavailable: " + d.DenialsError})
	}
	for _, k := range d.Keys {
		lines = append(append(lines, keyLines(k, plainWidth, len(k.Changes))...), line{})
	}
	lines = append(lines, limitLines(d, plainWidth, len(d.Limits))...)
	lines = append(lines, regionalLines(d, plainWidth, len(d.Regional))...)
	lines = append(lines, denialLines(d, len(d.Denials))...)
	for _, l := range append(lines, holderLines(d, plainWidth, len(d.Holders))...) {
		all = append(all, strings.TrimRight(display.Escape(l.text), " "))
	}
	return all
}

// reasons describes the reasons for denials.
var reasons = map[string]string{
	"used_up": "exhausted", "shared": "remainder reserved for other tenants",
	"opening": "closed until older leases expire", "too_large": "cost exceeds the limit",
}

// shadowDenialsTitle names the unit, because limiters decide most requests without the cluster.
const shadowDenialsTitle = "WOULD BE DENIED (cluster calls; leased shadow counts requests)"

func denialLines(d *overview.Document, n int) (lines []line) {
	if n == 0 {
		return nil
	}
	lines = []line{{text: shadowDenialsTitle, style: styleDim}}
	for _, denial := range d.Denials[:n] {
		prefix := "(shadow, admitted) "
		if !denial.Shadow {
			prefix, lines[0].text = "", "DENIED"
		}
		text := cmp.Or(denial.Summary, denial.Text+": "+cmp.Or(reasons[denial.Reason], denial.Reason))
		lines = append(lines, line{text: prefix + fmt.Sprintf("%s x %s, %s, last %s ago",
			formatCount(int64(denial.Count)), denial.Budget, text, formatMillis(denial.LastAgoMS))})
	}
	if len(d.Keys) > 0 { // the lines above are about one key
		lines[0].text = "ALL KEYS: " + lines[0].text
	}
	return lines
}

func holderLines(d *overview.Document, width, n int) (lines []line) {
	if n == 0 {
		return nil
	}
	title := fmt.Sprintf("HOLDER (%d total)", d.Total.Holders)
	rows := [][3]string{{title, "CLIENT", "HAS"}}
	name, client := len(title), 0
	for _, h := range d.Holders[:n] {
		var has []string
		for _, o := range h.Holdings {
			has = append(has,
				o.WithAmount(formatAmount(o.Amount, o.Metric)+"/"+formatAmount(o.Of, o.Metric)))
		}
		row := [3]string{strings.TrimSpace(fmt.Sprintf("#%d %s %s", h.Session, h.Budget, h.Labels)),
			processName(h.Client, h.Program, h.Host), strings.Join(has, ", ")}
		name, client = max(name, display.Width(row[0])), max(client, display.Width(row[1]))
		rows = append(rows, row)
	}
	for _, row := range rows {
		text := display.Pad(row[0], min(name, width/3)) + "  "
		if client > 0 {
			text += display.Pad(row[1], min(max(client, len("CLIENT")), width/3)) + "  "
		}
		lines = append(lines, line{text: text + row[2]})
	}
	lines[0].style = styleDim
	return lines
}

func processName(client, program, host string) string {
	return strings.Trim(cmp.Or(client, program)+"@"+host, "@")
}

// formatAmount is formatCount for an amount of a metric. It truncates money to six characters.
func formatAmount(n int64, metric string) string {
	const cent, dollar = 10_000, 1_000_000
	switch {
	case metric != money.Metric:
		return formatCount(n)
	case n >= 100*dollar:
		return "$" + formatCount(n/dollar)
	case n > 0 && n < cent:
		return "<$0.01"
	}
	return money.Format(n - n%cent)
}

// formatCount formats a number in at most seven characters.
func formatCount(n int64) string {
	for _, unit := range []struct {
		name string
		of   int64
	}{{"T", 1e12}, {"G", 1e9}, {"M", 1e6}, {"k", 1e3}} {
		if n >= 10*unit.of {
			return fmt.Sprintf("%d%s", n/unit.of, unit.name)
		}
	}
	return fmt.Sprint(n)
}

// formatMillis formats a duration in milliseconds with a single unit.
func formatMillis(ms int64) string {
	d := time.Duration(ms) * time.Millisecond
	switch {
	case d < 100*time.Second:
		return fmt.Sprintf("%ds", int(d.Seconds()))
	case d < 100*time.Minute:
		return fmt.Sprintf("%dm", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%dh", int(d.Hours()))
	}
	return fmt.Sprintf("%dd", int(d.Hours()/24))
}
