package impactview

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/impact"
)

//go:embed page.html
var pageTemplate string

// HTML writes a report as one page that has no scripts and loads nothing.
func HTML(w io.Writer, r *impact.Report) error {
	page, err := template.New("page").Parse(pageTemplate)
	if err != nil {
		return err
	}
	return page.Execute(w, newView(r))
}

// chart is a stacked bar chart of a timeline.
type chart struct {
	Step   string
	XTicks []string // at the left edge, the middle and the right edge
	YTicks []string // at the top, the middle and the bottom
	Bars   []bar
}

// bar has heights in percent of the chart.
type bar struct {
	Admitted, Denied float64
	Label            string
}

// minBarPercent keeps a single denial visible among many requests.
const minBarPercent = 0.8

// newChart returns nil for an empty timeline.
func newChart(t impact.Timeline) *chart {
	if len(t.Points) == 0 {
		return nil
	}
	var peak int64
	for _, p := range t.Points {
		peak = max(peak, p.Requests)
	}
	top, end, layout := axisTop(peak), t.At(len(t.Points)), "Jan 2 15:04"
	step := time.Duration(t.StepSeconds) * time.Second
	if step < time.Minute {
		layout = time.TimeOnly
	} else if step >= 24*time.Hour {
		layout = time.DateOnly
	}
	start := t.At(0)
	c := &chart{Step: budget.FormatPer(step),
		YTicks: []string{impact.Number(top), impact.Number(top / 2), "0"},
		XTicks: []string{start.Format(layout), start.Add(end.Sub(start) / 2).Format(layout),
			end.Format(layout)}}
	height := func(n int64) float64 {
		if n <= 0 {
			return 0
		}
		return max(minBarPercent, 100*float64(n)/float64(top))
	}
	for i, p := range t.Points {
		c.Bars = append(c.Bars, bar{height(p.Requests - p.Denied), height(p.Denied),
			fmt.Sprintf("%s: would deny %s of %s", t.At(i).Format(layout), impact.Number(p.Denied),
				impact.Count(p.Requests, "request"))})
	}
	return c
}

// axisTop returns a round, even number that is at least peak.
func axisTop(peak int64) int64 {
	unit := int64(2)
	for peak/unit >= 20 {
		unit *= 10
	}
	return max(1, (peak+unit-1)/unit) * unit
}
