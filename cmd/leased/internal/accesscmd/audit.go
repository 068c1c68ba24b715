package accesscmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/keymatch"
	"github.com/leased-io/leased/internal/keyname"
)

// defaultAuditLimit is the default of --limit.
const defaultAuditLimit = 50

// auditCommand holds the flags of 'leased audit'.
type auditCommand struct {
	target       cli.Target
	query        admin.AuditQuery
	since, until string
	output       cli.Format
}

// NewAudit returns "leased audit".
func NewAudit(endpoints string) *cobra.Command {
	a := &auditCommand{}
	cmd := &cobra.Command{
		Use:   "audit",
		Short: "Show who changed budgets, keys, access and membership",
		Long: `Show who changed budgets, keys, access control and membership, with the old and new
values, the newest change first. Times are in UTC. A client sees the changes of the budgets and
keys that it may read; only operators see those of access control and membership.`,
		Example: `  leased audit --budget api --since 24h
  leased audit --action token --limit 0 --output json`,
		Args:              cli.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(cmd *cobra.Command, _ []string) error { return a.run(cmd) },
	}
	flags := cmd.Flags()
	flags.StringVar(&a.query.Budget, "budget", "", "only changes of the budget with this `name`")
	flags.StringVar(&a.query.Key, "key", "", "only changes of this `key`")
	flags.StringVar(&a.query.Client, "client", "",
		"only changes by this client `name`, address or program")
	flags.StringVar(&a.query.Action, "action", "",
		"only this `action`, such as budget.update, or all with a noun, such as budget")
	flags.StringVar(&a.since, "since", "",
		"start `time`: 24h, 7d, 2026-01-31 or RFC 3339")
	flags.StringVar(&a.until, "until", "", "end `time`, exclusive")
	cli.AddTimeRangeAliases(flags)
	flags.IntVar(&a.query.Limit, "limit", defaultAuditLimit, "list at most `n` records; 0 lists all")
	a.output.AddFlag(cmd)
	a.target.AddFlags(cmd, endpoints)
	return cmd
}

func (a *auditCommand) run(cmd *cobra.Command) error {
	q, err := a.parse(time.Now())
	if err != nil {
		return err
	}
	return a.target.Call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
		records, err := readAudit(ctx, c.Admin(), q)
		if err != nil {
			return err
		}
		if n := a.query.Limit; n > 0 && len(records) > n {
			records = records[:n]
			defer fmt.Fprintln(cmd.ErrOrStderr(), "older records are not shown: use --limit 0 to see all")
		}
		dropped, err := countDropped(ctx, c.Admin(), q)
		if err != nil {
			return err
		} else if dropped > 0 {
			defer fmt.Fprintf(cmd.ErrOrStderr(), "warning: the audit log was full, and has dropped %d "+
				"records that may have matched: see --action %s\n", dropped, fsm.AuditActionDrop)
		}
		for i := range records {
			records[i].Key = keymatch.Display(records[i].Key)
		}
		if a.output == cli.FormatJSON {
			return cli.PrintJSON(cmd.OutOrStdout(), append([]admin.AuditRecord{}, records...))
		}
		var edits []admin.AuditRecord
		if slices.ContainsFunc(records, func(r admin.AuditRecord) bool { return r.Budget != "" }) {
			edits, err = c.Admin().Audit(ctx, admin.AuditQuery{Budget: q.Budget, Action: "budget"})
			if err != nil {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning: calendar units are shown as durations:", err)
			}
		}
		return printAudit(cmd.OutOrStdout(), records, edits)
	})
}

// readAudit returns the records that match q, the newest first. Changes to an address are recorded
// under its usual key, such as its /64, so it reads those too.
func readAudit(
	ctx context.Context, c *admin.Client, q admin.AuditQuery,
) ([]admin.AuditRecord, error) {
	records, err := c.Audit(ctx, q)
	name := keyname.Parse(q.Budget, q.Key)
	if err != nil || name.Kind != keyname.Address || name.Keys[0] == q.Key {
		return records, err
	}
	q.Key = name.Keys[0]
	more, err := c.Audit(ctx, q)
	records = append(records, more...)
	slices.SortFunc(records, func(a, b admin.AuditRecord) int { return cmp.Compare(b.ID, a.ID) })
	return slices.CompactFunc(records, func(a, b admin.AuditRecord) bool { return a.ID == b.ID }), err
}

// countDropped returns the number of dropped records that may have matched q, whatever its limit.
func countDropped(ctx context.Context, c *admin.Client, q admin.AuditQuery) (n int, err error) {
	drops, err := c.Audit(ctx,
		admin.AuditQuery{Budget: q.Budget, Action: fsm.AuditActionDrop, Since: q.Since})
	for _, r := range drops {
		if r.Target == "" || q.Action == "" || hasAction(r.Target, q.Action) {
			n += r.Omitted
		}
	}
	return n, err
}

// hasAction reports whether an action is the wanted one, or has that noun.
func hasAction(action, wanted string) bool {
	return action == wanted || strings.HasPrefix(action, wanted+".")
}

// parse returns the query of the flags. It asks for one more record than --limit, which shows
// whether there are older ones.
func (a *auditCommand) parse(now time.Time) (q admin.AuditQuery, err error) {
	if q = a.query; q.Limit < 0 {
		return q, cli.UsageErrorf("--limit is %d: it must be at least 0", q.Limit)
	} else if q.Limit > 0 {
		q.Limit = max(q.Limit, q.Limit+1) // even if it overflows
	}
	actions := fsm.AuditActions()
	if q.Action != "" && !slices.ContainsFunc(actions, func(action string) bool {
		return hasAction(action, q.Action)
	}) {
		return q, cli.UsageErrorf("--action is %q: it must be one of these, or the part before "+
			"the dot: %s", q.Action, strings.Join(actions, ", "))
	}
	if q.Since, err = parseAuditTime("--since", a.since, now); err != nil {
		return q, err
	}
	if q.Until, err = parseAuditTime("--until", a.until, now); err != nil {
		return q, err
	}
	if !q.Until.IsZero() && !q.Since.Before(q.Until) {
		return q, cli.UsageErrorf("--since is %q: it must be before --until, %q", a.since, a.until)
	}
	return q, nil
}

// parseAuditTime is cli.ParseTime, but also accepts an age of 0.
func parseAuditTime(flag, text string, now time.Time) (time.Time, error) {
	if ago, err := budgetfile.ParsePer(text); err == nil && ago == 0 {
		return now, nil
	}
	return cli.ParseTime(flag, text, now)
}

// printAudit writes a table with a line for each changed field. It shortens batches of keys,
// because an import has thousands of them. The edits of budgets name their limits.
func printAudit(out io.Writer, records, edits []admin.AuditRecord) error {
	const batchLines = 3
	if len(records) == 0 {
		return cli.PrintLines(out, "no audit records match")
	}
	definitions := make([]fsm.AuditRecord, len(edits))
	for i, r := range edits {
		definitions[i] = changesOf(r)
	}
	rows := [][]string{{"ID", "TIME", "ACTOR", "ACTION", "OBJECT", "CHANGE"}}
	for _, r := range records {
		actor := fsm.Actor{Client: r.Client, Address: r.Address, Program: r.Program, Node: r.Node,
			ForClient: r.ForClient, ForAddress: r.ForAddress}
		when, object := "unknown", cmp.Or(r.Budget, r.Target, "cluster")
		if !r.Time.IsZero() {
			when = r.Time.Format(time.RFC3339)
		}
		if r.Key != "" {
			object += " " + strconv.Quote(r.Key)
		} else if r.Budget != "" && r.Target != "" {
			object += " " + r.Target
		}
		row := []string{strconv.FormatUint(r.ID, 10), when, actor.Name(), r.Action, object}
		addLine := func(change string) {
			row = append(row, change)
			for i := range row {
				row[i] = display.Escape(row[i])
			}
			rows, row = append(rows, row), make([]string, len(row)-1)
		}
		if r.Action == fsm.AuditActionDrop {
			addLine(fmt.Sprintf("dropped %d records until this time", r.Omitted))
			continue
		}
		if n := len(r.Changes) - batchLines; n > 0 && isBatch(r) {
			r.Changes, r.Omitted = r.Changes[:batchLines], r.Omitted+n
		}
		for _, line := range changesOf(r).Describe(definitions) {
			addLine(line)
		}
		if r.Omitted > 0 {
			addLine(fmt.Sprintf("and %d more", r.Omitted))
		}
	}
	return display.Table(out, rows)
}

// isBatch reports whether a record lists many keys or virtual keys.
func isBatch(r admin.AuditRecord) bool {
	return r.Action == "key.batch" || hasAction(r.Action, "virtualkey") && r.Target == ""
}

// changesOf converts the fields of a record that fsm.AuditRecord.Describe reads.
func changesOf(r admin.AuditRecord) fsm.AuditRecord {
	out := fsm.AuditRecord{ID: r.ID, Budget: r.Budget}
	for _, c := range r.Changes {
		out.Changes = append(out.Changes, fsm.AuditChange(c))
	}
	return out
}
