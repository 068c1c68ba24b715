package accesscmd

import (
	"context"
	"fmt"
	"io"
	"reflect"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/accesspolicy"
	"github.com/leased-io/leased/cmd/leased/internal/accessfile"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/textfile"
)

const applyHelp = `Set client permissions from YAML files. Clients that the files do not
list are not changed. Tokens change only with --client-token or --prune-tokens.

clients:
  - name: ops              # the name in a certificate, or the name of a token
    operate: true          # all permissions, including managing access control
  - name: web
    lease: [llm, "team-a/*"]
  - name: acme
    lease: {budget: users, key: acme}
  - name: billing
    change: ["team-a/*"]   # put, delete, set-limit
    read: ["*"]
  - name: cron
    backup: true           # take backups, and nothing else
  - name: "*"              # every client, authenticated or not
    read: ["public/*"]

Access control is enabled as soon as one client has the operate permission. Until then, every
client has all permissions.

--client-token registers a token from your secret store, of at least 32 random characters. It
becomes the client's newest token. The previous one stays valid until 'leased access revoke NAME',
and any older one is revoked.

--prune-tokens revokes the tokens that earlier runs with this flag have registered, if their client
has no --client-token now. Other tokens stay valid. Use it in only one pipeline for each cluster.`

const (
	accessFileUsage  = "access `file`, or - for standard input (repeatable)"
	accessPruneUsage = "remove clients that the file does not list"
)

func newApply(target *cli.Target) *cobra.Command {
	var (
		files                      cli.FileList
		tokenFiles                 []string
		dryRun, prune, pruneTokens bool
	)
	cmd := &cobra.Command{
		Use:     "apply -f FILE",
		Short:   "Set client permissions from YAML files",
		Long:    applyHelp,
		Example: "  leased access apply -f access.yaml --dry-run",
		Args:    files.Args,
		RunE: func(cmd *cobra.Command, args []string) error {
			want, err := readAccess(cmd, append(files, args...))
			if err != nil {
				return err
			}
			tokens, err := readClientTokens(tokenFiles, want, cmd.InOrStdin())
			if err != nil {
				return err
			}
			change := accesspolicy.Change{Clients: want, Tokens: tokens, Prune: prune,
				PruneTokens: pruneTokens}
			var before, after []access.Client
			merge := func(a *admin.Access) (err error) {
				before = a.Clients
				if after, err = change.Apply(before); err != nil {
					return cli.UsageErrorf("--client-token: %w", err)
				}
				a.Clients = after
				return nil
			}
			if dryRun {
				err = target.Call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
					current, err := c.Admin().GetAccess(ctx)
					if err != nil {
						return err
					}
					if err := merge(new(current)); err != nil {
						return err
					}
					return c.Admin().CheckAccess(ctx, current, after)
				})
			} else {
				err = updateAccess(cmd.Context(), target, false, merge)
			}
			if err != nil {
				return err
			}
			if err := printAccessChanges(cmd.OutOrStdout(), diffAccess(before, after, want)); err != nil {
				return err
			}
			return warnUnknownScopes(cmd, target, want)
		},
	}
	cmd.Flags().VarP(&files, "file", "f", accessFileUsage)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false,
		"only show the changes, and check for a lock-out")
	cmd.Flags().StringArrayVar(&tokenFiles, "client-token", nil,
		"give a client the token in a file: `name=file` (repeatable)")
	cmd.Flags().BoolVar(&prune, "prune", false, accessPruneUsage)
	cmd.Flags().BoolVar(&pruneTokens, "prune-tokens", false,
		"revoke tokens of earlier runs that --client-token now omits")
	return cmd
}

func warnUnknownScopes(cmd *cobra.Command, target *cli.Target, clients []access.Client) error {
	return target.Call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
		if names, err := cli.BudgetNames(ctx, c); err == nil { // the warning is optional
			warnUnknownBudgets(cmd.ErrOrStderr(), clients, names)
		}
		return nil
	})
}

// accessChange is the effect of an apply on one client. It is the JSON output of 'access diff'.
type accessChange struct {
	Name   string `json:"name"`
	Change string `json:"change"`           // created, changed, deleted, unchanged or unlisted
	Before string `json:"before,omitempty"` // the permissions, as text
	After  string `json:"after,omitempty"`
	tokens int    // how many tokens the client loses
}

func (c accessChange) isDrift() bool { return c.Change != "unchanged" && c.Change != "unlisted" }

// diffAccess returns the effect on each client, with the deleted ones last.
func diffAccess(before, after, file []access.Client) (changes []accessChange) {
	before, after = accesspolicy.WithoutMarkers(before), accesspolicy.WithoutMarkers(after)
	for i := range after {
		c := &after[i]
		change := accessChange{Name: c.Name, Change: "created", After: formatPermissions(c)}
		if at := accesspolicy.Index(before, c.Name); at >= 0 {
			change.Change, change.Before = "changed", formatPermissions(&before[at])
			change.tokens = len(before[at].Tokens) - len(c.Tokens)
			switch {
			case accesspolicy.Index(file, c.Name) < 0:
				change.Change = "unlisted"
			case reflect.DeepEqual(before[at], *c):
				change.Change = "unchanged"
			}
		}
		changes = append(changes, change)
	}
	for i := range before {
		if old := &before[i]; accesspolicy.Index(after, old.Name) < 0 {
			changes = append(changes, accessChange{Name: old.Name, Change: "deleted",
				Before: formatPermissions(old), tokens: len(old.Tokens)})
		}
	}
	return changes
}

func printAccessChanges(out io.Writer, changes []accessChange) error {
	lines := make([]string, len(changes))
	for i, c := range changes {
		text := c.Change + ": " + c.After
		switch c.Change {
		case "created":
			text = "new: " + c.After
		case "unlisted":
			text = "not in the file, left unchanged: " + c.After
		case "deleted":
			text = "removed, with " + display.Count(c.tokens, "token")
		}
		if c.tokens > 0 && c.Change != "deleted" {
			text += "; " + display.Count(c.tokens, "token") + " revoked"
		}
		lines[i] = fmt.Sprintf("client %s: %s", c.Name, text)
	}
	return cli.PrintLines(out, lines...)
}

// readAccess reads and validates access files. The error lists every problem.
func readAccess(cmd *cobra.Command, names []string) ([]access.Client, error) {
	if len(names) == 0 {
		return nil, cli.UsageErrorf("%s needs an access file: -f FILE, or -f - for stdin", cmd.Name())
	}
	r := accessfile.NewReader()
	for _, name := range names {
		data, err := textfile.Read(name, cmd.InOrStdin(), accessfile.MaxBytes+1)
		if err != nil {
			return nil, cli.UsageErrorf("read access: %w", err)
		}
		r.Read(name, data)
	}
	clients, err := r.Clients()
	if err != nil {
		return nil, cli.InvalidFilesError(cmd, err)
	}
	return clients, nil
}
