package timeline

import (
	"embed"
	"encoding/json"
	"html/template"
	"io"

	"github.com/leased-io/leased/internal/base/look"
	"github.com/leased-io/leased/spec/twin"
)

//go:embed page
var pages embed.FS

// scripts are the parts of the page's script, in order.
var scripts = []string{"data", "view", "head", "leaders", "lanes", "draw", "tip", "main"}

var (
	pageTemplate = template.Must(template.ParseFS(pages, "page/page.html", "page/tables.html"))
	pageStyle    = look.Style + look.Plot + look.Text(pages, "page/page.css")
	pageScript   = look.PlotScript(pages, "page", scripts...)
)

// page is what the template takes.
type page struct {
	Report *twin.Report
	Policy string
	Style  template.CSS
	Script template.JS
	Data   json.RawMessage

	Headline  string   // without the verdict
	Summary   []figure // the other lines of Report.Summary
	Sources   string
	Figures   []figure
	Violation *violation
	Axis      string
	LeftOut   []string
	Files     []fileRow
	Leaders   []leaderRow
	Accounts  []table
}

// WriteHTML writes the page of a check that is over. report is what it came to. Call it once.
func (t *Timeline) WriteHTML(w io.Writer, report *twin.Report) error {
	b := t.build(report)
	// Of what JSON could mean to HTML, encoding/json escapes all: <, > and &.
	raw, err := json.Marshal(&b.data)
	if err != nil {
		return err
	}
	headline, summary := summarize(report)
	return pageTemplate.Execute(w, &page{
		Report:    report,
		Policy:    look.Policy(pageStyle, pageScript),
		Style:     template.CSS(pageStyle), // our own, whole
		Script:    template.JS(pageScript), // our own, whole
		Data:      raw,
		Headline:  headline,
		Summary:   summary,
		Sources:   sources(report),
		Figures:   figures(report),
		Violation: b.Violation,
		Axis:      b.Axis.Text,
		LeftOut:   b.LeftOut.sentences(),
		Files:     b.fileRows(),
		Leaders:   b.leaderRows(),
		Accounts:  b.tables(),
	})
}
