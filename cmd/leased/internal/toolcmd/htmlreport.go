package toolcmd

import (
	"html"
	"io"
	"strings"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/spec/twin"
)

// checkTrace checks a trace and writes its HTML report. If the returned report is nil, the error is
// about the trace files. Otherwise it is about the HTML file.
func checkTrace(h *cli.HTMLFile, files []string, opts twin.Options) (*twin.Report, error) {
	report, err := twin.Check(files, opts)
	if err != nil || h == nil {
		return report, err
	}
	return report, h.Commit(func(w io.Writer) error {
		_, err := io.WriteString(w, "<!doctype html><pre>"+
			html.EscapeString(strings.Join(report.Summary(), "\n")))
		return err
	})
}
