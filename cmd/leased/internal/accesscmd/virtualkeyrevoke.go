package accesscmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
)

// maxTokenInput bounds what --token-stdin reads, in bytes.
const maxTokenInput = 4096

// virtualKeyRevoke holds the flags of `leased gateway key revoke`.
type virtualKeyRevoke struct {
	filter             virtualKeyFilter
	tokenStdin, dryRun bool
	hash               access.TokenHash // of the token on standard input
}

func newVirtualKeyRevoke(target *cli.Target) *cobra.Command {
	var f virtualKeyRevoke
	cmd := &cobra.Command{
		Use:   "revoke [NAME...]",
		Short: "Revoke virtual keys",
		Long: `Revoke virtual keys by name, by filter or by token, and print their names. Gateways
reject the keys within a second. If a NAME is unknown, nothing is revoked. The command needs the
permission change on "virtual-keys".`,
		Example: "  leased gateway key revoke alice\n" +
			"  leased gateway key revoke --label team=search --dry-run\n" +
			"  leased gateway key revoke --token-stdin < leaked.txt",
		Args:              cobra.ArbitraryArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, names []string) error {
			if err := f.parse(cmd, names); err != nil {
				return err
			}
			return target.CallBatch(cmd.Context(),
				func(ctx context.Context, c *client.Client, resetTimeout func()) error {
					keys, err := f.find(ctx, c, names, resetTimeout)
					if err != nil {
						return err
					}
					return f.revoke(ctx, cmd, c.Admin(), keys, resetTimeout)
				})
		},
	}
	f.filter.addFlags(cmd)
	cmd.Flags().BoolVar(&f.tokenStdin, "token-stdin", false,
		"revoke the key whose token is on standard input")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "print the keys without revoking them")
	return cmd
}

func (f *virtualKeyRevoke) parse(cmd *cobra.Command, names []string) error {
	selectors := slices.DeleteFunc([]bool{len(names) > 0, f.filter.isSet(), f.tokenStdin},
		func(given bool) bool { return !given })
	isToken := func(name string) bool { return strings.HasPrefix(name, admin.VirtualKeyPrefix) }
	switch {
	case len(selectors) != 1:
		return cli.UsageErrorf("select keys in exactly one way: by NAME, with --token-stdin, or with " +
			"--prefix, --label and --expired")
	case slices.ContainsFunc(names, isToken):
		return cli.UsageErrorf("NAME is a token: pass it on standard input, with --token-stdin")
	case !f.tokenStdin:
		return nil
	}
	token, err := io.ReadAll(io.LimitReader(cmd.InOrStdin(), maxTokenInput))
	f.hash = access.HashToken(strings.TrimSpace(string(token)))
	return err
}

func (f *virtualKeyRevoke) find(
	ctx context.Context, c *client.Client, names []string, progress func(),
) ([]access.VirtualKey, error) {
	if f.filter.isSet() {
		return f.filter.find(ctx, c, progress)
	}
	if f.tokenStdin {
		keys, err := c.Admin().FindVirtualKeys(ctx, nil, []access.TokenHash{f.hash})
		if err == nil && len(keys) == 0 {
			err = cli.Errorf(cli.ExitNotFound, "no virtual key has this token")
		}
		return keys, err
	}
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	keys, err := c.Admin().FindVirtualKeys(ctx, names, nil)
	for i := 0; err == nil && i < len(names); i++ {
		if i == len(keys) || keys[i].Name != names[i] {
			err = cli.Errorf(cli.ExitNotFound, "no virtual key is named %q: nothing was revoked", names[i])
		}
	}
	return keys, err
}

func (f *virtualKeyRevoke) revoke(
	ctx context.Context, cmd *cobra.Command, c *admin.Client, keys []access.VirtualKey,
	progress func(),
) error {
	if len(keys) == 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), "no matching virtual keys")
	}
	var report strings.Builder // printed last, so that a closed pipe cannot stop the revocation
	defer func() { fmt.Fprint(cmd.OutOrStdout(), report.String()) }()
	for batch := range slices.Chunk(keys, access.MaxVirtualKeyBatch) {
		verb := "would revoke"
		if !f.dryRun {
			hashes := make([]access.TokenHash, len(batch))
			for i, k := range batch {
				hashes[i] = k.Hash
			}
			if err := c.RevokeVirtualKeys(ctx, hashes...); err != nil {
				return err
			}
			verb = "revoked"
		}
		progress()
		for _, k := range batch {
			fmt.Fprintln(&report, verb, display.Escape(k.Name))
		}
	}
	return nil
}
