package timeline

import (
	_ "embed"
	"encoding/json"
	"html/template"
	"io"
	"strings"

	"github.com/leased-io/leased/internal/look"
	"github.com/leased-io/leased/spec/twin"
)

// maxRows bounds each list on the page.
const maxRows = 1000

//go:embed page.html
var pageSource string

var pageTemplate = template.Must(template.New("page").Funcs(template.FuncMap{
	"baseStyle": func() template.CSS { return template.CSS(look.Style) },
	"json": func(v any) (string, error) {
		text, err := json.Marshal(v)
		return string(text), err
	},
}).Parse(pageSource))

// page is what the template takes.
type page struct {
	Report   *twin.Report
	Headline string // without the verdict
	Summary  []row
	Notes    []string

	Dated      bool
	Ticks      []tick
	Charts     []chart
	Elections  []mark
	Leaderless string

	History, Edits, Limits list
	// Truncated says that the history lacks events that were not kept in memory.
	Truncated bool
}

// row is a sentence with a heading or a time.
type row struct{ Label, Text string }

// list has the first maxRows rows, and the number of the others.
type list struct {
	Rows    []row
	Omitted int64
}

func (l *list) add(a axis, e event) {
	switch {
	case len(l.Rows) == maxRows:
		l.Omitted++
	case e.at == unplaced:
		l.Rows = append(l.Rows, row{"time unknown", e.text})
	default:
		l.Rows = append(l.Rows, row{a.format(e.at), e.text})
	}
}

// WriteHTML writes the page for the report of the check that t has observed. The notes are
// sentences about the selection of accounts, and stand above the charts.
func (t *Timeline) WriteHTML(w io.Writer, report *twin.Report, notes ...string) error {
	a := newAxis(newClockMap(t.terms), report)
	h := t.history(a)
	p := &page{Report: report, Notes: notes, Dated: a.dated, Ticks: a.ticks(),
		Elections: newMarks(a, h.elections), Leaderless: string(h.leaderless),
		Truncated: t.truncated}
	p.summarize(report)
	for i := range report.Charts {
		if c := &report.Charts[i]; len(c.Points) > 0 {
			p.Charts = append(p.Charts, newChart(a, c, report.Changes))
		}
	}
	for _, e := range h.events {
		p.History.add(a, e)
	}
	for _, change := range report.Changes {
		list := &p.Edits
		if change.Initial {
			list = &p.Limits
		}
		list.add(a, event{a.clusterTime(change.At), change.Text})
	}
	p.Edits.Omitted += report.UnlistedChanges
	return pageTemplate.Execute(w, p)
}

func (p *page) summarize(report *twin.Report) {
	lines := report.Summary()
	_, headline, _ := strings.Cut(lines[0], ": ")
	p.Headline = strings.ToUpper(headline[:1]) + headline[1:]
	for _, line := range lines[1:] {
		switch heading, text, _ := strings.Cut(line, ": "); heading {
		case "Violation", "Limit", "Changed", "Credited": // these have their own sections
		default:
			p.Summary = append(p.Summary, row{heading, text})
		}
	}
}
