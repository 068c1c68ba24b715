package accesscmd

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/accesspolicy"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
)

func newToken(target *cli.Target) *cobra.Command {
	return &cobra.Command{
		Use:   "token NAME",
		Short: "Create an access token for a client and print it once",
		Long: `Create an access token for a client and print it. The cluster stores only its hash, so
the token cannot be shown again. The previous token stays valid until 'leased access revoke NAME'.`,
		Example: `  (umask 077; leased access token web > web.token)
  leased budget list --token-file web.token`,
		Args:              cli.OneArg,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			token, isNew := admin.NewToken(), false
			err := updateAccess(cmd.Context(), target, false, func(a *admin.Access) error {
				i := accesspolicy.Index(a.Clients, args[0])
				if isNew = i < 0; isNew {
					i, a.Clients = len(a.Clients), append(a.Clients, access.Client{Name: args[0]})
				}
				c := &a.Clients[i]
				if len(c.Tokens) >= access.MaxTokens {
					return cli.UsageErrorf("client %q already has the maximum of %d tokens: 'leased access "+
						"revoke %s' revokes the older one", c.Name, len(c.Tokens), c.Name)
				}
				c.Tokens = append(slices.Clone(c.Tokens), access.HashToken(token))
				return nil
			})
			if err != nil {
				return err
			}
			if isNew {
				fmt.Fprintf(cmd.ErrOrStderr(),
					"client %s is new: grant it permissions with 'leased access apply'\n", args[0])
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), token)
			return err
		},
	}
}

func newRevoke(target *cli.Target) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   "revoke NAME",
		Short: "Revoke all of a client's tokens except the newest",
		Long: `Revoke all of a client's tokens except the newest. Run this once all of the client's
processes use the newest token. With --all, the newest token is revoked too. Leases that were
already granted stay valid until they expire.`,
		Args:              cli.OneArg,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			left, revoked := 0, 0
			err := updateAccess(cmd.Context(), target, false, func(a *admin.Access) error {
				i := accesspolicy.Index(a.Clients, args[0])
				if i < 0 {
					return cli.Errorf(cli.ExitNotFound, "no client %q: 'leased access list' lists the clients",
						args[0])
				}
				c := &a.Clients[i]
				if left = min(1, len(c.Tokens)); all {
					left = 0
				}
				revoked = len(c.Tokens) - left
				c.Tokens = c.Tokens[revoked:]
				return nil
			})
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "client %s: revoked %s, %d left\n", args[0],
				display.Count(revoked, "token"), left)
			return nil
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "also revoke the newest token")
	return cmd
}
