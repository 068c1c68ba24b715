package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/timetext"
)

const (
	// restoreTimeout bounds the query, which only a leader answers.
	restoreTimeout = 2 * time.Second
	// closedShown bounds the budgets that a finding names.
	closedShown = 5
)

// checkRestore reports an incomplete restore, and long limits that a restore has closed. It says
// nothing of a cluster that was not restored, or has no leader: other checks report that.
func checkRestore(ctx context.Context, c *admin.Client, reports []report) []Check {
	if !hasLeader(reports) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, restoreTimeout)
	defer cancel()
	r, err := c.Recovery(ctx)
	if err != nil {
		return nil
	}
	return judgeRestore(r)
}

func judgeRestore(r admin.Recovery) []Check {
	switch {
	case r.Backup == "":
		return nil
	case r.Restoring:
		return []Check{finding("restore", "",
			fmt.Sprintf("the restore of backup %.12s is not complete, so no limit grants", r.Backup),
			"wait for 'leased cluster restore', or run it again if it was interrupted")}
	case len(r.Closed) == 0:
		return []Check{passed("restore", "no limit of 2m or longer is closed by the restore")}
	}
	var names []string
	longest := time.Duration(0)
	for _, l := range r.Closed {
		names, longest = append(names, l.Budget), max(longest, l.OpensIn)
	}
	if names = slices.Compact(names); len(names) > closedShown {
		names = append(names[:closedShown], fmt.Sprintf("and %d more", len(names)-closedShown))
	}
	return []Check{finding("restore", "", fmt.Sprintf("the restore keeps %s closed for up to %s (%s)",
		display.Count(len(r.Closed), "limit"), timetext.Format(longest.Round(time.Second)),
		strings.Join(names, ", ")),
		"wait, or run 'leased cluster resume' to continue from the backup's usage")}
}
