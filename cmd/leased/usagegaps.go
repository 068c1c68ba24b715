package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/display"
)

// gapWarning says which usage a history may lack.
func gapWarning(g admin.UsageGap) string {
	period := "before " + g.To.Format(time.RFC3339)
	if !g.From.IsZero() {
		period = "from " + g.From.Format(time.RFC3339) + " to " + g.To.Format(time.RFC3339)
	}
	return fmt.Sprintf("warning: the usage history has a gap: usage %s may be missing because of a %s",
		period, display.Escape(g.Cause))
}

// inGap reports whether the report's period that contains an instant overlaps a gap.
func (t *usageTable) inGap(at time.Time) bool {
	period := t.periodOf(at)
	return slices.ContainsFunc(t.gaps, func(g admin.UsageGap) bool {
		return t.periodOf(g.From) <= period && period <= t.periodOf(g.To) // their text is in order
	})
}

// hasNotes reports whether the report has a column that marks gaps. CSV keeps its columns.
func (t *usageTable) hasNotes() bool { return len(t.gaps) > 0 && t.output != formatCSV }
