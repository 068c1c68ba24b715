package impactview

import (
	"bufio"
	"fmt"
	"io"

	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/impact"
)

// Table writes a report for a terminal.
func Table(w io.Writer, r *impact.Report) error {
	v, out := newView(r), bufio.NewWriter(w) // Flush returns the first error of any write
	line := func(format string, args ...any) { _, _ = fmt.Fprintf(out, format+"\n", args...) }
	notes := func(notes []string) {
		if len(notes) > 0 {
			line("")
		}
		for _, note := range notes {
			line("%s", note)
		}
	}
	line("%s", v.Title)
	if v.Period != "" {
		line("%s", v.Period)
	}
	for _, b := range v.Budgets {
		line("\nBudget %s %s.", b.Name, b.Summary)
		for _, rows := range b.Tables {
			line("")
			if err := display.Table(out, rows); err != nil {
				return err
			}
		}
		notes(b.Notes)
	}
	notes(v.Notes)
	if v.Unreadable != "" {
		line("\n%s:", v.Unreadable)
	}
	for _, p := range v.Problems {
		line("  %s", p.Cause)
		for _, example := range p.Examples {
			line("    %s", example)
		}
	}
	return out.Flush()
}
