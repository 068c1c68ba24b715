package clustercmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/doctor"
)

// NewDoctor returns the "doctor" command.
func NewDoctor(endpoints string) *cobra.Command {
	var output cli.Format
	target := &cli.Target{}
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Diagnose a cluster, or check a machine before starting a node",
		Long: `Check the health of all nodes and suggest a fix for each problem: unreachable nodes, a
quorum at risk, diverged replicas, clock skew and drift, slow, stalled or nearly full disks,
expiring or rejected certificates, clients with an unknown token or a missing permission, mixed
releases, limits that a restore keeps closed, and limits that cannot work at this machine's round
trip time to the cluster.

To check a node's flags on this machine before starting it, put 'doctor' before 'serve':

  leased doctor serve --id n1 --data-dir /var/lib/leased --listen n1.example:7101 ...

The exit code is 0 if all checks pass, and 1 if there are findings.`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var checks []doctor.Check
			err := target.Call(cmd.Context(), func(ctx context.Context, c *client.Client) (err error) {
				checks, err = doctor.CheckCluster(ctx, c.Admin(), target.Endpoints, target.TLSDir)
				return err
			})
			if err != nil {
				return err
			}
			return doctor.Report(cmd.OutOrStdout(), output, checks)
		},
	}
	// The connection flags are local, because the subcommand "serve" has flags with the same names.
	holder := &cobra.Command{}
	target.AddFlags(holder, endpoints)
	cmd.Flags().AddFlagSet(holder.PersistentFlags())
	output.AddFlag(cmd)
	return cmd
}
