package main

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/leased-io/leased/internal/overview"
)

// style is how a terminal shows a line: the number of a control sequence.
type style string

const (
	styleNone style = ""
	styleHead style = "1"
	styleSoft style = "2"
	styleBad  style = "31"
	styleFull style = "33"
)

// topLine is a line of a frame.
type topLine struct {
	text  string
	style style
}

// styled returns a line, cut to a width, with its control sequences. Who wants no colours has those
// lines in bold.
func (l topLine) styled(width int) string {
	text, style := cut(l.text, width), l.style
	switch {
	case style == styleNone:
		return text
	case (style == styleBad || style == styleFull) && os.Getenv("NO_COLOR") != "":
		style = styleHead
	}
	return "\x1b[" + string(style) + "m" + text + "\x1b[0m"
}

// frame returns at most height lines of at most width characters. Limits get most of them.
func frame(d *overview.Document, width, height int) []topLine {
	head := topLine{text: d.Summary, style: styleHead}
	if d.Health != overview.HealthOK {
		head.style = styleBad
	}
	lines := []topLine{head, {style: styleSoft, text: fmt.Sprintf(
		"q quits; %s, %s%s, as seen by %s", counted(d.Total.Budgets, "budget"),
		counted(d.Total.Sessions, "limiter"), ofWhom(d), d.Node)}}
	room := height - len(lines)
	denials, holders := min(len(d.Denials), 3), min(len(d.Holders), 4)
	if height < 16 {
		denials, holders = min(denials, 1), 0
	}
	below := 0 // lines for denials and holders, with their headers
	for _, n := range []int{denials, holders} {
		if n > 0 {
			below += n + 1
		}
	}
	limits := min(len(d.Limits), max(1, room-below-1))
	lines = append(lines, limitLines(d, width, limits)...)
	lines = append(lines, denialLines(d, denials)...)
	return append(lines, holderLines(d, width, holders)...)
}

// ofWhom says for whom a document is that does not show all.
func ofWhom(d *overview.Document) string {
	switch {
	case !d.Partial:
		return ""
	case d.Client == "":
		return " visible to all clients"
	}
	return " visible to client " + d.Client
}

// plainWidth is how wide a frame is that is printed once.
const plainWidth = 100

// plainFrame returns all that the document has, for an output that is no terminal.
func plainFrame(d *overview.Document) (all []string) {
	lines := []topLine{{text: d.Summary}}
	if d.Partial {
		lines = append(lines, topLine{text: fmt.Sprintf("%s, %s%s", counted(d.Total.Budgets, "budget"),
			counted(d.Total.Sessions, "limiter"), ofWhom(d))})
	}
	for _, warning := range d.Warnings {
		lines = append(lines, topLine{text: "WARNING: " + d.Node + ": " + warning})
	}
	lines = append(lines, limitLines(d, plainWidth, len(d.Limits))...)
	lines = append(lines, denialLines(d, len(d.Denials))...)
	for _, l := range append(lines, holderLines(d, plainWidth, len(d.Holders))...) {
		all = append(all, strings.TrimRight(visible(l.text), " "))
	}
	return all
}

// reasons are those of denials, in words.
var reasons = map[string]string{
	"used_up": "exhausted", "shared": "remainder reserved for other tenants",
	"opening": "new limit, waiting for older leases to expire", "too_large": "cost exceeds the limit",
}

func denialLines(d *overview.Document, n int) (lines []topLine) {
	if n == 0 {
		return nil
	}
	lines = []topLine{{text: "DENIED", style: styleSoft}}
	for _, denial := range d.Denials[:n] {
		lines = append(lines, topLine{text: fmt.Sprintf("%s x %s, %s: %s, last %s ago",
			compact(int64(denial.Count)), denial.Budget, denial.Text,
			cmp.Or(reasons[denial.Reason], denial.Reason), short(denial.LastAgoMS))})
	}
	return lines
}

func holderLines(d *overview.Document, width, n int) (lines []topLine) {
	if n == 0 {
		return nil
	}
	name := min(32, width*2/5)
	lines = []topLine{{style: styleSoft,
		text: fill(fmt.Sprintf("HOLDER (%d total)", d.Total.Holders), name) + " HAS"}}
	for _, h := range d.Holders[:n] {
		var has []string
		for _, o := range h.Holdings {
			has = append(has, compact(o.Amount)+"/"+compact(o.Of)+" "+o.Text)
		}
		lines = append(lines, topLine{text: fill(strings.TrimSpace(fmt.Sprintf("#%d %s %s",
			h.Session, h.Budget, h.Labels)), name) + " " + strings.Join(has, ", ")})
	}
	return lines
}

// compact returns a number in at most seven characters.
func compact(n int64) string {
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

// short returns milliseconds in one unit.
func short(ms int64) string {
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
