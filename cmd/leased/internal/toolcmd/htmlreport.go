package toolcmd

import (
	"io"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/spec/twin/timeline"
)

// checkTrace checks a trace and writes its HTML report. If the returned report is nil, the error is
// about the trace files. Otherwise it is about the HTML file.
func checkTrace(h *cli.HTMLFile, files []string, opts twin.Options) (*twin.Report, error) {
	if h == nil {
		return twin.Check(files, opts)
	}
	scanned, err := timeline.Scan(files)
	if err != nil {
		return nil, err
	}
	tl := timeline.New(scanned)
	opts.Observe, opts.OnWindow = tl.Observe, tl.OnWindow
	report, err := twin.Check(files, opts)
	if err != nil {
		return nil, err
	}
	return report, h.Commit(func(w io.Writer) error { return tl.WriteHTML(w, report) })
}
