// Package impactview prints an impact report as a table, as JSON or as an HTML page. The table and
// the page share their wording, which is in view.go. Keys and log lines stay text in both.
package impactview

import (
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/internal/impact"
)

// Flags are the output flags of a command that prints a report.
type Flags struct {
	Top    int // the number of keys to list; 0 means all affected keys
	output cli.Format
	html   string
}

// Register adds --top, --html and --output to cmd.
func (f *Flags) Register(cmd *cobra.Command) {
	cmd.Flags().IntVar(&f.Top, "top", 10, "list the `N` most affected keys; 0 lists all")
	cmd.Flags().StringVar(&f.html, "html", "", "also write an HTML report with a chart to this `file`")
	f.output.AddFlag(cmd)
}

// CheckInputs returns an error if --html would overwrite a file that the command reads.
func (f *Flags) CheckInputs(paths []string) error {
	page, pageErr := os.Stat(f.html)
	for _, path := range paths {
		if input, err := os.Stat(path); pageErr == nil && err == nil && os.SameFile(page, input) {
			return cli.UsageErrorf("--html would overwrite the input %s: choose another file", path)
		}
	}
	return nil
}

// Run checks the flags, calls build, and prints its report to w.
func (f *Flags) Run(w io.Writer, build func() (*impact.Report, error)) error {
	if f.Top < 0 {
		return cli.UsageErrorf("--top is %d, must be at least 1, or 0 for all keys", f.Top)
	}
	page, err := cli.CreateHTMLFile(f.html)
	if err != nil {
		return err
	}
	defer page.Discard()
	report, err := build()
	if err != nil {
		return err
	}
	for i := range report.Budgets {
		report.Budgets[i].RankKeys(f.Top)
	}
	if f.output == cli.FormatJSON {
		err = cli.PrintJSON(w, report)
	} else {
		err = Table(w, report)
	}
	if err != nil {
		return err
	}
	return page.Commit(func(w io.Writer) error { return HTML(w, report) })
}
