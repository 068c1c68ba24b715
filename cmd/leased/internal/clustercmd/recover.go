package clustercmd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/node"
)

func newRecover() *cobra.Command {
	var (
		dir    string
		dryRun bool
		output cli.Format
	)
	cmd := &cobra.Command{
		Use:   "recover --data-dir DIR",
		Short: "Rebuild a cluster that has lost its quorum from one surviving node",
		Long: `Rebuild a cluster from the data directory of one stopped node, after a majority of the
nodes has permanently lost its data. The cluster keeps all that this node holds. Afterwards, start
the node with its usual flags: it is the only voter, and nodes with empty data directories join it.
Running clients continue without a restart. Members of the old cluster are rejected.

The node may lack the last changes that the lost nodes committed. The command prints its last log
entry, and for each limit the most that may be admitted twice. If several directories survive,
compare them with --dry-run, and recover only the one with the latest entry. A file-by-file copy of
a running node's directory is used as far as its log is consistent.

Run the command as the user that runs the node. It connects to no node, and raises the cluster
version to that of this release. If it is interrupted, run it again.`,
		Example: "  leased cluster recover --data-dir /var/lib/leased --dry-run\n" +
			"  leased cluster recover --data-dir /var/lib/leased",
		Args:              cli.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if dir == "" {
				return cli.UsageErrorf("--data-dir is missing: name the data directory of a stopped node")
			}
			host, _ := os.Hostname() // the audit record may omit the host
			result, err := node.Recover(dir, node.RecoverOptions{DryRun: dryRun,
				Actor: fsm.Actor{Program: "leased", Address: host, Wall: time.Now().UnixNano()}})
			switch {
			case errors.Is(err, node.ErrRecoveryIncomplete):
				return cli.Errorf(cli.ExitFailed, "%w", err)
			case err != nil:
				return cli.UsageErrorf("nothing was recovered: %w", err)
			case output == cli.FormatJSON:
				return cli.PrintJSON(cmd.OutOrStdout(), newRecoverReport(result, dryRun))
			}
			return newRecoverReport(result, dryRun).print(cmd.OutOrStdout())
		},
	}
	cmd.Flags().StringVar(&dir, "data-dir", "", "the data `directory` of the stopped, surviving node")
	_ = cmd.MarkFlagDirname("data-dir") // the flag exists
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "print the result, and change nothing")
	output.AddFlag(cmd)
	return cmd
}

// recoverReport is the output of 'cluster recover'.
type recoverReport struct {
	Node        string         `json:"node"`
	DryRun      bool           `json:"dry_run"`
	Repeated    bool           `json:"already_recovered"`
	Cluster     string         `json:"cluster_id,omitempty"` // empty in a dry run
	OldCluster  string         `json:"old_cluster_id,omitempty"`
	Version     fsm.Version    `json:"cluster_version"`
	OldVersion  fsm.Version    `json:"old_cluster_version,omitempty"`
	Removed     []string       `json:"removed_members"`
	LastIndex   uint64         `json:"last_index"`
	LastTerm    uint64         `json:"last_term"`
	LastWritten time.Time      `json:"last_written,omitzero"`
	Limits      []recoverLimit `json:"limits"`
	Warnings    []string       `json:"warnings,omitempty"`
}

// recoverLimit reports how much of a limit may be admitted twice.
type recoverLimit struct {
	Budget string `json:"budget"`
	Limit  string `json:"limit"`
	// PerKey is set if AtMost applies to each key without a plan or an override.
	PerKey bool `json:"per_key"`
	// Remaining is the unused amount at the last log entry. It is nil for a keyed budget.
	Remaining *int64 `json:"remaining,omitempty"`
	// AtMost is the whole limit, because the old cluster may have run into a later window.
	AtMost int64 `json:"admitted_twice_at_most"`
}

func newRecoverReport(r node.RecoverResult, dryRun bool) recoverReport {
	report := recoverReport{Node: r.Node, DryRun: dryRun, Repeated: r.Repeated,
		OldCluster: r.OldCluster, Version: r.Version, OldVersion: r.OldVersion,
		Removed: append([]string{}, r.Removed...), Limits: []recoverLimit{}, Warnings: r.Warnings,
		LastIndex: r.LastIndex, LastTerm: r.LastTerm, LastWritten: r.LastWritten.UTC()}
	if !dryRun || r.Repeated {
		report.Cluster = r.Cluster
	}
	for _, b := range r.Budgets {
		for _, l := range b.Limits {
			name := l.Limit.Title(b.Budget.Limits)
			row := recoverLimit{Budget: b.Budget.Name, Limit: name, PerKey: b.Budget.Keyed}
			if !l.Limit.Blocked {
				row.AtMost = int64(l.Limit.Capacity())
			}
			if !row.PerKey {
				row.Remaining = new(int64(l.Left))
			}
			report.Limits = append(report.Limits, row)
		}
	}
	return report
}

func (r recoverReport) print(out io.Writer) error {
	if err := cli.PrintLines(out, r.summary()...); err != nil {
		return err
	}
	if err := r.printLimits(out); err != nil || r.DryRun {
		return err
	}
	return cli.PrintLines(out, "",
		"Start node "+r.Node+" with this release and its usual flags. Then start the other nodes with",
		"empty data directories. Do not recover another directory of the old cluster.")
}

func (r recoverReport) summary() []string {
	verb, remove, raise := "recovered", "removed", "raised"
	if r.DryRun {
		verb, remove, raise = "would recover", "would remove", "would raise"
	}
	lines := []string{fmt.Sprintf("%s the cluster with node %s as its only voter", verb, r.Node)}
	if r.Repeated {
		lines[0] = fmt.Sprintf("the cluster is already recovered, with node %s as its only voter", r.Node)
	}
	if len(r.Removed) > 0 {
		lines = append(lines, remove+" the members "+strings.Join(r.Removed, ", "))
	}
	if r.OldVersion != 0 && r.OldVersion != r.Version {
		lines = append(lines, fmt.Sprintf("%s the cluster version from %d to %d, which earlier "+
			"releases cannot run", raise, r.OldVersion, r.Version))
	}
	for _, warning := range r.Warnings {
		lines = append(lines, "warning: "+warning)
	}
	last := fmt.Sprintf("The node's last log entry is %d of term %d", r.LastIndex, r.LastTerm)
	if !r.LastWritten.IsZero() {
		last += ", written at " + r.LastWritten.Format(time.RFC3339)
	}
	return append(lines, "", last+".",
		"Later entries are lost: repeat any later change of budgets, keys, credits or access.",
		"warning: tokens, virtual keys and permissions that were revoked later are valid again: "+
			"revoke them again")
}

func (r recoverReport) printLimits(out io.Writer) error {
	if len(r.Limits) == 0 {
		return nil
	}
	rows := [][]string{{"BUDGET", "LIMIT", "REMAINING", "ADMITTED TWICE, AT MOST"}}
	notes := []string{"",
		"If the old cluster failed within the same window, expect no more than the remaining amount."}
	keyed := false
	for _, l := range r.Limits {
		remaining, twice := "-", strconv.FormatInt(l.AtMost, 10)
		if l.PerKey {
			twice, keyed = twice+" per key", true
		} else {
			remaining = strconv.FormatInt(*l.Remaining, 10)
		}
		rows = append(rows, []string{l.Budget, l.Limit, remaining, twice})
	}
	if keyed {
		notes = append(notes, "For a key with a plan or an override, the bound is its own amount.")
	}
	fmt.Fprint(out, "\nWhat the old cluster granted after that entry may be admitted twice:\n\n")
	if err := display.Table(out, rows); err != nil {
		return err
	}
	return cli.PrintLines(out, notes...)
}
