package budgetcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/keylookup"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/internal/keycsv"
	"github.com/leased-io/leased/internal/keymatch"
)

// maxKeyEdits bounds the attempts of an edit while other clients keep changing the budget.
const maxKeyEdits = 16

// keyEdit is a command that changes the settings of the keys in its arguments.
type keyEdit struct {
	confirmation
	names nameFlags
	// fields are the settings that change replaces.
	fields budget.KeyFields
	// merges is set if change keeps some of the existing overrides. The write then fails if the budget
	// was modified after the read.
	merges bool
	change func(budget.Budget, *budget.KeySettings) error
	// removes is set if change only removes settings.
	removes bool
	// erases is set if change removes settings that no flag names, which needs confirmation.
	erases bool
	// erased describes the keys that lose settings, as of the latest run.
	erased []string
	// written has the new settings of the latest run, which are in budget.
	written []budget.KeySettings
	budget  budget.Budget
}

// command completes cmd with the arguments and flags that all edits share.
func (e *keyEdit) command(target *cli.Target, cmd *cobra.Command) *cobra.Command {
	cmd.Args = func(_ *cobra.Command, args []string) error {
		if e.names.secretFile != "" {
			return cli.RequireArgs(args, "BUDGET")
		}
		return cli.RequireArgs(args, "BUDGET", "KEY")
	}
	cmd.ValidArgsFunction = target.Complete(cli.BudgetNames)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := e.names.read(cmd, len(args) > 1); err != nil {
			return err
		}
		if err := e.confirmErasure(cmd, target, args); err != nil {
			return err
		}
		return target.CallBatch(cmd.Context(),
			func(ctx context.Context, c *client.Client, resetTimeout func()) error {
				return explainUnknownBudget(ctx, c, args[0], e.run(ctx, cmd, c, args, resetTimeout))
			})
	}
	cmd.Flags().BoolVar(&e.dryRun, "dry-run", false, "show the changes without applying them")
	e.names.addFlags(cmd)
	return cmd
}

// confirmErasure shows the settings that the edit would erase, and asks on a terminal.
func (e *keyEdit) confirmErasure(cmd *cobra.Command, target *cli.Target, args []string) error {
	if !e.erases || !e.prompts(cmd) {
		return nil
	}
	return e.preview(cmd, target,
		func(ctx context.Context, c *client.Client, resetTimeout func()) ([]string, error) {
			trial, quiet := *e, &cobra.Command{}
			trial.dryRun = true
			quiet.SetOut(io.Discard)
			quiet.SetErr(io.Discard)
			err := trial.run(ctx, quiet, c, args, resetTimeout)
			return trial.erased, explainUnknownBudget(ctx, c, args[0], err)
		})
}

// run changes the accounts of the callers that args name. Only the descriptors of an Envoy domain
// can be in several budgets.
func (e *keyEdit) run(
	ctx context.Context, cmd *cobra.Command, c *client.Client, args []string, resetTimeout func(),
) error {
	keys := slices.Compact(slices.Sorted(slices.Values(args[1:])))
	if len(keys) == 0 {
		keys = []string{""} // the secret
	}
	lookup, callers := newLookup(cmd, c, resetTimeout), map[string][]keylookup.Caller{}
	for _, key := range keys {
		found, err := e.find(ctx, lookup, args[0], key)
		if err != nil {
			return err
		}
		for _, caller := range found {
			callers[caller.Budget] = append(callers[caller.Budget], caller)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(callers)) {
		lines, err := e.apply(ctx, c.Admin(), name, callers[name], resetTimeout)
		for attempt := 1; errors.Is(err, admin.ErrConflict) && attempt < maxKeyEdits; attempt++ {
			lines, err = e.apply(ctx, c.Admin(), name, callers[name], resetTimeout)
		}
		if errors.Is(err, admin.ErrNotAllowed) && keepLiterals(callers[name]) {
			fmt.Fprintln(cmd.ErrOrStderr(), "warning: no permission for the callers' other possible "+
				"accounts, so the keys are used as they are written")
			lines, err = e.apply(ctx, c.Admin(), name, callers[name], resetTimeout)
		}
		if err == nil {
			err = cli.PrintLines(cmd.OutOrStdout(), lines...)
		}
		if err == nil {
			err = cli.PrintLines(cmd.ErrOrStderr(),
				e.warnings(ctx, c.Admin(), lookup, callers[name], resetTimeout)...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// find returns the caller with a name. A block applies to every budget that may count the caller,
// whereas an amount or a plan belongs to one.
func (e *keyEdit) find(
	ctx context.Context, l *keylookup.Lookup, name, key string,
) ([]keylookup.Caller, error) {
	if e.fields&budget.KeyBlock != 0 && key != "" && !e.names.exact {
		return l.FindAll(ctx, name, key)
	}
	caller, err := e.names.find(ctx, l, name, key)
	return []keylookup.Caller{caller}, err
}

// keepLiterals reduces callers to the keys that were given. It reports whether each has such a key,
// and any had another.
func keepLiterals(callers []keylookup.Caller) (reduced bool) {
	for i, c := range callers {
		if c.Literal == "" {
			return false
		}
		reduced, callers[i].Keys = reduced || len(c.Keys) > 1 && !c.IsPlain, []string{c.Literal}
		callers[i].Name, callers[i].Networks = "", nil
	}
	return reduced
}

// apply reads, changes and writes the callers' keys once. It returns the lines of output.
func (e *keyEdit) apply(
	ctx context.Context, c *admin.Client, name string, callers []keylookup.Caller,
	resetTimeout func(),
) (lines []string, err error) {
	status, err := c.GetBudget(ctx, name, "")
	if err != nil {
		return nil, err
	}
	b, seen := status.Budget, map[string]bool{}
	var stored, changed []budget.KeySettings
	addressKeys := sync.OnceValues(func() ([]string, error) {
		return listAddressKeys(ctx, c, name, resetTimeout)
	})
	for _, caller := range callers {
		keys, err := e.readKeys(ctx, c, b, caller, addressKeys, resetTimeout)
		if err != nil {
			return nil, err
		}
		first := len(changed)
		var dormantLines []string
		for i, k := range keys {
			before := k.Stored
			after := before.Canonical(b) // a copy
			if err := e.change(b, &after); err != nil {
				return nil, err
			}
			keyName, lost := keymatch.Name(b.KeyTemplate(), before.Key), e.lostDormant(k.Dormant, after)
			dormantLines = append(dormantLines,
				lost.lines(fmt.Sprintf("key %q: removes dormant settings: ", keyName))...)
			if !seen[before.Key] && (i == 0 || !lost.IsZero() || !before.Equal(after.Canonical(b))) {
				seen[before.Key], stored, changed = true, append(stored, before), append(changed, after)
			}
			if e.erases && !before.Empty() {
				e.erased = append(e.erased,
					fmt.Sprintf("key %q will lose: %s", keyName, describeKey(b, before)))
			}
		}
		if e.erases {
			e.erased = append(e.erased, dormantLines...)
		}
		lines = slices.Concat(lines, keyChangeLines(b, stored[first:], changed[first:]), dormantLines)
	}
	e.erased, e.written, e.budget = slices.Compact(e.erased), changed, b
	options := admin.SetKeysOptions{Fields: e.fields, DryRun: e.dryRun}
	if e.dryRun {
		lines = append(lines, "dry run: nothing was changed")
	}
	if e.merges {
		options.Revision = status.Revision
	}
	_, err = c.SetKeys(ctx, name, changed, options)
	return lines, err
}

// lostDormant returns those of a key's dormant settings that the cluster removes when the edit
// writes after.
func (e *keyEdit) lostDormant(dormant, after budget.KeySettings) dormantView {
	fields := e.fields
	if !after.Clears(fields) {
		fields &^= budget.KeyOverrides
	}
	return dormantKey(budget.KeySettings{}.Merge(dormant, fields))
}

// keyChangeLine describes the change of one key.
func keyChangeLine(b budget.Budget, before, after budget.KeySettings) string {
	name := keymatch.Name(b.KeyTemplate(), before.Key)
	if before.Equal(after) {
		return fmt.Sprintf("key %q: %s (unchanged)", name, describeKey(b, before))
	}
	return fmt.Sprintf("key %q: %s -> %s", name, describeKey(b, before), describeKey(b, after))
}

// describeKey lists the settings of a key in one line.
func describeKey(b budget.Budget, k budget.KeySettings) string {
	var parts []string
	switch {
	case k.Empty():
		return "no settings"
	case k.BlockedFor > 0:
		parts = append(parts, "blocked for "+budget.FormatPer(max(time.Second,
			k.BlockedFor.Round(time.Second))))
	case k.Blocked:
		parts = append(parts, "blocked")
	}
	if k.Plan != "" {
		parts = append(parts, "plan "+k.Plan)
	}
	for _, o := range k.Overrides {
		text := describeAmount(b, o)
		if o.Amount == 0 {
			text += " (blocks this limit)"
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, ", ")
}

// describeAmount returns the amount of a key or a plan as LIMIT=AMOUNT.
func describeAmount(b budget.Budget, o budget.KeyOverride) string {
	name := money.Unit(o.Metric)
	if i, err := o.Find(b.Limits); err == nil {
		name = b.Limits[i].Title(b.Limits)
	}
	return name + "=" + keycsv.DescribeOverride(o)
}
