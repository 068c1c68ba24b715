package clustercmd

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/cmd/leased/internal/nodestatus"
	"github.com/leased-io/leased/internal/timetext"
)

// NewStatus returns the "status" command.
func NewStatus(endpoints string) *cobra.Command {
	var output cli.Format
	target := &cli.Target{}
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the status of each node",
		Long: `Request the status of every node. Each line is that node's own view, which may be stale:
a partitioned node reports its last known state.`,
		Args:              cli.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return target.Call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
				views, err := nodestatus.Collect(ctx, c.Admin(), target.Endpoints)
				if err != nil {
					return err
				}
				if output == cli.FormatJSON {
					return cli.PrintJSON(cmd.OutOrStdout(), views)
				}
				return printStatus(cmd.OutOrStdout(), views)
			})
		},
	}
	target.AddFlags(cmd, endpoints)
	output.AddFlag(cmd)
	return cmd
}

// printStatus prints the table of nodes, followed by errors, versions and warnings.
func printStatus(out io.Writer, views []nodestatus.Node) error {
	rows := [][]string{{
		"NODE", "API", "STATE", "LEADER", "TERM", "EPOCH", "APPLIED", "CLUSTER TIME", "SESSIONS",
	}}
	var lines []string
	for _, v := range views {
		if v.Error != "" {
			row := []string{cmp.Or(v.Node, "?"), cmp.Or(v.Endpoint, "?"), "no response"}
			if v.Partial {
				row[2] = "not queried"
			} else if v.OtherCluster {
				row[2] = "other cluster"
			}
			rows = append(rows, append(row, make([]string, len(rows[0])-len(row))...))
			lines = append(lines, cmp.Or(v.Endpoint, v.Node)+": "+v.Cause())
			continue
		}
		sessions := "-"
		if v.Counts != nil {
			sessions = strconv.FormatUint(v.Sessions, 10)
		}
		rows = append(rows, []string{
			v.Node, v.Endpoint, v.State, cmp.Or(v.Leader, "none"),
			strconv.FormatUint(v.Term, 10), strconv.FormatUint(v.Epoch, 10),
			strconv.FormatUint(v.Applied, 10),
			timetext.Format(time.Duration(v.ClusterTime)),
			sessions,
		})
	}
	if err := display.Table(out, rows); err != nil {
		return err
	}
	if calendar := nodestatus.LatestCalendar(views); calendar != nil {
		lines = append(lines, calendar.String())
	}
	versions := map[string]nodestatus.Versions{}
	for _, v := range views {
		if v.Error == "" {
			versions[v.Node] = v.Versions
		}
	}
	lines = append(lines, nodestatus.DescribeVersions(versions)...)
	for _, v := range views {
		for _, warning := range v.Warnings {
			lines = append(lines, "WARNING: "+v.Node+": "+warning)
		}
	}
	if !slices.ContainsFunc(views, func(v nodestatus.Node) bool { return v.Leader != "" }) {
		lines = append(lines, "WARNING: no node that responded knows a leader. The cluster needs a "+
			"majority of its nodes to grant leases: run 'leased doctor'.")
	}
	lines = append(lines, "Each line is that node's own view, which may be stale. Cluster time is "+
		"the time of the last log entry.")
	return cli.PrintLines(out, lines...)
}
