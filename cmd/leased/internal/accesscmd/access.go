// Package accesscmd implements the commands access, audit, cert and "gateway key".
//
// It owns their flags and output, the merging of access files with a cluster's clients, and the
// layout of the certificate directory. A token is printed once, when it is created: only its hash
// is sent to the cluster, and exports contain neither.
//
// Package main adds the commands to its tree. The constructors of commands that connect to a
// cluster take the default of --endpoints.
package accesscmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/accesspolicy"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/spelling"
)

// NewAccess returns "leased access".
func NewAccess(endpoints string) *cobra.Command {
	target := &cli.Target{}
	cmd := cli.Group("access", "Manage access control: client permissions and tokens",
		newApply(target), newDiff(target), newValidate(), newExport(target),
		newList(target), newToken(target), newRevoke(target), newDisable(target))
	target.AddFlags(cmd, endpoints)
	return cmd
}

// updateAccess reads, changes and writes the access configuration, and retries once after a
// conflict. allowDisable confirms a change that disables access control.
func updateAccess(
	ctx context.Context, target *cli.Target, allowDisable bool, change func(*admin.Access) error,
) error {
	return target.Call(ctx, func(ctx context.Context, c *client.Client) error {
		for retried := false; ; retried = true {
			current, err := c.Admin().GetAccess(ctx)
			if err != nil {
				return err
			}
			if err := change(&current); err != nil {
				return err
			}
			_, err = c.Admin().PutAccess(ctx, current, allowDisable)
			if retried || !errors.Is(err, client.ErrConflict) {
				return err
			}
		}
	})
}

// warnUnknownBudgets warns about scopes that match no budget. It prints nothing if the cluster has
// no budgets, because they are then yet to be applied.
func warnUnknownBudgets(out io.Writer, clients []access.Client, budgets []string) {
	for i := range clients {
		c := &clients[i]
		for _, s := range slices.Concat(c.Lease, c.Change, c.Read, c.Credit) {
			prefix, wildcard := strings.CutSuffix(s.Budget, "*")
			if len(budgets) == 0 || slices.ContainsFunc(budgets, func(name string) bool {
				return name == s.Budget || wildcard && strings.HasPrefix(name, prefix)
			}) {
				continue
			}
			hint := ""
			if name := spelling.Nearest(prefix, budgets); name != "" && !wildcard {
				hint = ": did you mean " + name + "?"
			}
			fmt.Fprintf(out, "client %s: budget %s does not exist yet%s\n", c.Name, s.Budget, hint)
		}
	}
}

func formatPermissions(c *access.Client) string {
	if c.Operate {
		return "operates the cluster"
	}
	var all []string
	for _, r := range []struct {
		what   string
		scopes []access.Scope
	}{{"leases ", c.Lease}, {"changes ", c.Change}, {"reads ", c.Read}, {"credits ", c.Credit}} {
		if len(r.scopes) > 0 {
			all = append(all, r.what+formatScopes(r.scopes))
		}
	}
	if c.Backup {
		all = append(all, "takes backups")
	}
	if len(all) == 0 {
		return "no permissions"
	}
	return strings.Join(all, "; ")
}

// formatScopes describes scopes for text output.
func formatScopes(scopes []access.Scope) string {
	all := make([]string, len(scopes))
	for i, s := range scopes {
		all[i] = s.Budget
		var labels []string
		for _, name := range slices.Sorted(maps.Keys(s.Labels)) {
			labels = append(labels, name+"="+s.Labels[name])
		}
		if len(labels) > 0 {
			all[i] += " of " + strings.Join(labels, " and ")
		}
	}
	return strings.Join(all, ", ")
}

func newList(target *cli.Target) *cobra.Command {
	var output cli.Format
	cmd := &cobra.Command{
		Use:               "list",
		Short:             "List clients and their permissions",
		Args:              cli.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return target.Call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
				current, err := c.Admin().GetAccess(ctx)
				if err != nil {
					return err
				}
				current.Clients = accesspolicy.WithoutMarkers(current.Clients)
				enabled := access.NewRights(current.Clients) != nil
				out := cmd.OutOrStdout()
				if output == cli.FormatJSON {
					return cli.PrintJSON(out, map[string]any{"in_force": enabled, "revision": current.Revision,
						"clients": append([]access.Client{}, current.Clients...)})
				}
				rows := [][]string{{"CLIENT", "TOKENS", "PERMISSIONS"}}
				for i := range current.Clients {
					entry := &current.Clients[i]
					rows = append(rows, []string{entry.Name, strconv.Itoa(len(entry.Tokens)),
						formatPermissions(entry)})
				}
				if err := display.Table(out, rows); err != nil || enabled {
					return err
				}
				return cli.PrintLines(out, "Access control is disabled: no client has the operate permission, "+
					"so every client has all permissions.")
			})
		},
	}
	output.AddFlag(cmd)
	return cmd
}

func newDisable(target *cli.Target) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:               "disable --yes",
		Short:             "Disable access control and delete all clients",
		Args:              cli.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !yes {
				return cli.UsageErrorf("this revokes all tokens and gives all permissions to every client " +
					"that can reach the cluster: confirm with --yes")
			}
			return updateAccess(cmd.Context(), target, true, func(a *admin.Access) error {
				a.Clients = nil
				return nil
			})
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm disabling access control")
	return cmd
}
