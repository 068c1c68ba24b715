package doctor

import (
	"io"
	"slices"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
)

// Report prints one line for each check, findings first. It returns an error if there are findings.
func Report(out io.Writer, output cli.Format, checks []Check) error {
	slices.SortStableFunc(checks, func(a, b Check) int {
		switch {
		case a.OK == b.OK:
			return 0
		case b.OK:
			return -1
		}
		return 1
	})
	findings := 0
	var lines []string
	for _, c := range checks {
		label, text := c.Name, c.Text
		if label == accountingCheck {
			label = "credits"
		}
		if c.Node != "" {
			text = c.Node + ": " + text
		}
		if c.OK {
			lines = append(lines, "ok       "+display.Pad(label, 9)+display.Escape(text))
			continue
		}
		findings++
		lines = append(lines, "FINDING  "+display.Pad(label, 9)+display.Escape(text+": "+c.Fix))
	}
	var err error
	if output == cli.FormatJSON {
		err = cli.PrintJSON(out, checks)
	} else {
		err = cli.PrintLines(out, lines...)
	}
	if err == nil && findings > 0 {
		err = cli.Errorf(cli.ExitViolation, "%s", display.Count(findings, "finding"))
	}
	return err
}
