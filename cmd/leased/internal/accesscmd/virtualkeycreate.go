package accesscmd

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/fsm"
)

// virtualKeyCreate holds the flags of `leased gateway key create`.
type virtualKeyCreate struct {
	labels         cli.LabelFlag
	models         []string
	expiresIn      time.Duration
	priority       string
	files, batches bool
	count          int
	output         cli.ReportFormat
}

func newVirtualKeyCreate(target *cli.Target) *cobra.Command {
	f := virtualKeyCreate{labels: cli.LabelFlag{}}
	cmd := &cobra.Command{
		Use:   "create NAME...",
		Short: "Create virtual keys and print their tokens",
		Long: `Create a virtual key for each NAME. The command prints one key's token by itself,
and a table for several keys. The cluster stores only hashes, so a token cannot be shown
again. The command needs the permission change on "virtual-keys".`,
		Example: "  leased gateway key create alice --label team=search --model 'gpt-*' " +
			"--expires-in 90d\n" +
			"  leased gateway key create student --count 10000 -o csv > keys.csv",
		Args:              cli.MinArgs("NAME"),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, names []string) error {
			if err := f.validate(cmd, names); err != nil {
				return err
			}
			keys, tokens := f.newKeys(names)
			if err := access.ValidateVirtualKeys(keys); err != nil {
				return cli.UsageErrorf("%w", err)
			}
			return f.create(cmd, target, keys, tokens)
		},
	}
	flags := cmd.Flags()
	flags.Var(f.labels, "label", "a label that selects the accounts of limits (repeatable)")
	flags.StringSliceVar(&f.models, "model", nil,
		"allow only models that match this `pattern`, such as gpt-* (repeatable)")
	cli.DurationFlag(flags, &f.expiresIn, "expires-in",
		"the key's lifetime, such as 90d (default: never)")
	flags.Lookup("expires-in").DefValue = "0"
	flags.StringVar(&f.priority, "priority", priorityInteractive,
		"request `priority`: interactive or batch")
	flags.BoolVar(&f.files, "allow-files", false,
		"allow the team's files and other data stored at the provider")
	flags.BoolVar(&f.batches, "allow-batches", false, "allow the provider's batch API")
	flags.IntVar(&f.count, "count", 0, "create `n` keys, named NAME-1 to NAME-n")
	f.output.AddFlag(cmd)
	return cmd
}

func (f *virtualKeyCreate) validate(cmd *cobra.Command, names []string) error {
	switch changed := cmd.Flags().Changed; {
	case f.priority != priorityInteractive && f.priority != priorityBatch:
		return cli.UsageErrorf("--priority is %q: it must be interactive or batch", f.priority)
	case changed("expires-in") && f.expiresIn < time.Second:
		return cli.UsageErrorf("--expires-in is %s: it must be at least 1s", f.expiresIn)
	case changed("count") && (f.count < 1 || f.count > fsm.MaxVirtualKeys):
		return cli.UsageErrorf("--count is %d: it must be in 1..%d", f.count, fsm.MaxVirtualKeys)
	case changed("count") && len(names) > 1:
		return cli.UsageErrorf("--count needs exactly one NAME")
	}
	return nil
}

func (f *virtualKeyCreate) newKeys(names []string) (keys []access.VirtualKey, tokens []string) {
	if prefix := names[0]; f.count > 0 {
		names = make([]string, f.count)
		for i := range names {
			names[i] = prefix + "-" + strconv.Itoa(i+1)
		}
	}
	for _, name := range names {
		k, token := admin.NewVirtualKey(name)
		k.Labels, k.Models, k.LowPriority = f.labels, f.models, f.priority == priorityBatch
		k.AllowFiles, k.AllowBatches = f.files, f.batches
		if f.expiresIn > 0 {
			k.ExpiresUnix = time.Now().Add(f.expiresIn).Unix()
		}
		keys, tokens = append(keys, k), append(tokens, token)
	}
	return keys, tokens
}

// create prints the tokens of the keys that were created, also if a later batch fails.
func (f *virtualKeyCreate) create(
	cmd *cobra.Command, target *cli.Target, keys []access.VirtualKey, tokens []string,
) error {
	created := 0
	err := target.CallBatch(cmd.Context(),
		func(ctx context.Context, c *client.Client, resetTimeout func()) error {
			return c.Admin().CreateVirtualKeys(ctx, keys, func(n int) { created = n; resetTimeout() })
		})
	if err != nil && created > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "only %d of %d keys were created\n", created, len(keys))
	}
	if errors.Is(err, admin.ErrUnavailable) {
		fmt.Fprintln(cmd.ErrOrStderr(), "a key may exist although its token was not printed: if a "+
			"retry reports that a name is in use, revoke that key")
	}
	if created == 0 {
		return err
	}
	if f.batches && len(f.models) > 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: --model does not apply to requests inside a batch")
	}
	if len(keys) == 1 && f.count == 0 && f.output == cli.ReportFormat(cli.FormatText) {
		_, err := fmt.Fprintln(cmd.OutOrStdout(), tokens[0])
		return err
	}
	out := cli.NewRowWriter(cmd.OutOrStdout(), f.output, "name", "token")
	for i, k := range keys[:created] {
		row := newVirtualKeyJSON(k)
		row.Token = tokens[i]
		if err := out.Add(row, cli.UserText(k.Name), row.Token); err != nil {
			return err
		}
	}
	return errors.Join(err, out.Close())
}
