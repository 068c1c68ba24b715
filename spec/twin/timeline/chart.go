package timeline

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"github.com/leased-io/leased/spec/twin"
)

const (
	// The curves are drawn in a box of this size, which the page stretches.
	plotWidth, plotHeight = 2000, 1000
	// markColumns is how many marks fit side by side on a phone. Closer ones are merged.
	markColumns = 30
	// noCap or more is the cap of an account whose callers name the amount.
	noCap = 1 << 52
)

// chart is a twin.Chart as the template takes it.
type chart struct {
	Name, Limit, Peak string
	// Top and Middle label the vertical scale. Middle is empty if it is not a whole number.
	Top, Middle string
	// Counted, Admitted and Cap are SVG paths.
	Counted, Admitted, Cap string
	Edits                  []mark
	Violated               bool
	// Excess is where a violated account first grew beyond its cap, or nil.
	Excess *position
	// Exempt says that the account was above its cap without a violation.
	Exempt bool
}

// position is a place in a plot, in percent from its top left corner.
type position struct{ X, Y float64 }

// mark stands for the events near X percent of the axis. Its text is a tooltip, and never printed
// in the chart, so marks cannot overprint each other's labels.
type mark struct {
	X     float64
	Title string
}

func newChart(a axis, c *twin.Chart, changes []twin.Change) chart {
	top, capped := int64(1), true
	for _, p := range c.Points {
		top, capped = max(top, p.Counted, p.Admitted), capped && p.Cap < noCap
		if p.Cap < noCap {
			top = max(top, p.Cap)
		}
	}
	out := chart{
		Name: c.Name(), Limit: describeLimit(c.Account), Peak: describePeak(c),
		Top: c.Quantity(top), Violated: c.Violated,
		Counted:  curve(a, c.Points, top, true, func(p twin.Point) int64 { return p.Counted }),
		Admitted: curve(a, c.Points, top, true, func(p twin.Point) int64 { return p.Admitted }),
	}
	if capped {
		out.Cap = curve(a, c.Points, top, false, func(p twin.Point) int64 { return p.Cap })
	}
	if top%2 == 0 {
		out.Middle = c.Amount(top / 2)
	}
	for i, p := range c.Points {
		rose := i == 0 || p.Counted > c.Points[i-1].Counted
		if c.Violated && out.Excess == nil && rose && p.Counted > p.Cap {
			out.Excess = &position{a.percent(a.clusterTime(p.At)),
				100 - 100*float64(p.Counted)/float64(top)}
		}
		out.Exempt = out.Exempt || !c.Violated && p.Counted > p.Cap
	}
	var edits []event
	for _, change := range changes {
		applies := change.Budget == c.Budget && (change.Key == "" || change.Key == c.Key)
		if applies && !change.Initial {
			edits = append(edits, event{a.clusterTime(change.At), change.Text})
		}
	}
	out.Edits = newMarks(a, edits)
	return out
}

// newMarks returns marks for events in the order of time, and merges those that are too close.
func newMarks(a axis, events []event) []mark {
	var marks []mark
	for i := 0; i < len(events); {
		first, count := events[i], 1
		x := a.percent(first.at)
		for i+count < len(events) && a.percent(events[i+count].at) < x+100.0/markColumns {
			count++
		}
		i += count
		title := a.format(first.at) + " " + first.text
		if count > 1 {
			title += fmt.Sprintf("\nand %d more until %s", count-1, a.format(events[i-1].at))
		}
		marks = append(marks, mark{x, title})
	}
	return marks
}

// curve returns the SVG path of a value as steps, in a plot whose upper edge is the amount top.
// A filled curve begins and ends at zero. points must not be empty.
func curve(a axis, points []twin.Point, top int64, filled bool,
	value func(twin.Point) int64) string {
	x := func(p twin.Point) float64 { return a.x(a.clusterTime(p.At)) }
	y := func(p twin.Point) float64 {
		return math.Round(plotHeight - plotHeight*float64(max(0, value(p)))/float64(top))
	}
	level, end := y(points[0]), ""
	if filled {
		level, end = plotHeight, fmt.Sprint("V", plotHeight)
	}
	var path strings.Builder
	fmt.Fprintf(&path, "M%.0f %.0f", x(points[0]), level)
	for _, p := range points {
		if y(p) != level {
			level = y(p)
			fmt.Fprintf(&path, "H%.0fV%.0f", x(p), level)
		}
	}
	// The last point extends over the axis's margin, so that it can be seen.
	fmt.Fprintf(&path, "H%.0f%s", min(plotWidth, x(points[len(points)-1])+plotWidth/100), end)
	return path.String()
}

func describeLimit(a twin.Account) string {
	unit := cmp.Or(a.Metric, "credits")
	if unit == "microdollars" {
		unit = "dollars"
	}
	rate := unit + " per " + a.Period()
	switch a.Kind {
	case twin.KindSlots:
		return unit + " at once"
	case twin.KindSliding:
		return rate + ", sliding window"
	case twin.KindBucket:
		return unit + " taken from a token bucket, and not yet refilled"
	case twin.KindFirstHit:
		return rate + ", from the first request"
	}
	return rate
}

// describePeak returns the usage that the summary would name, and what else counted: a client does
// not record what it takes by a durable reservation, or leaves unused.
func describePeak(c *twin.Chart) string {
	text := "At its fullest: " + c.Fraction() + " admitted."
	var counted, admitted int64
	for _, p := range c.Points {
		counted, admitted = max(counted, p.Counted), max(admitted, p.Admitted)
	}
	if counted > admitted {
		return text + " Up to " + c.Amount(counted) + " counted."
	}
	return text
}
