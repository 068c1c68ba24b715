package servecmd

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/doctor"
	"github.com/leased-io/leased/node"
)

// NewDoctorServe returns the "doctor serve" command, which checks the flags of serve on this host.
func NewDoctorServe() *cobra.Command {
	var output cli.Format
	f := serveFlags{cfg: node.DefaultConfig()}
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Check the flags of 'leased serve' on this machine without starting a node",
		Long: `Check the flags of 'leased serve' on this machine: the ports are free, the host names
resolve, the disk syncs fast enough, and the certificates match. The command starts no node and
leaves no files behind.`,
		Args:              cli.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := f.config(cmd.Context(), cmd.Root().Version, io.Discard)
			if err != nil {
				return err
			}
			return doctor.Report(cmd.OutOrStdout(), output, doctor.CheckHost(cmd.Context(), *cfg.Node))
		},
	}
	f.addFlags(cmd.Flags())
	output.AddFlag(cmd)
	return cmd
}
