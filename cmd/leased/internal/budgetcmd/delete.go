package budgetcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
)

// maxDeleteAttempts bounds the attempts to delete a budget that others keep changing.
const maxDeleteAttempts = 10

// deletion is one run of 'leased budget delete'.
type deletion struct {
	confirmation
	target *cli.Target
	expect revisionFlag
	name   string
}

// deletionEffects describes what ends with a budget.
type deletionEffects struct {
	revision uint64 // of the budget before its keys were counted; 0 if unknown is set
	keys     int    // the number of keys with settings
	unknown  error  // why the keys could not be counted
	warnings []string
}

func newDelete(target *cli.Target) *cobra.Command {
	d := deletion{target: target}
	cmd := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a budget; its limiters deny all requests once their leases expire",
		Long: `Delete a budget, and the plan assignments, overrides and blocks of its keys. Its limiters
deny all requests once their leases expire.

At a terminal, the command asks first. Without one, it needs --yes if any key has settings, or if
it cannot read whether one has.`,
		Args:              cli.OneArg,
		ValidArgsFunction: target.Complete(cli.BudgetNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			d.name = args[0]
			if d.yes && !d.dryRun {
				return d.delete(cmd, d.expect.revision)
			}
			return d.confirmAndDelete(cmd)
		},
	}
	d.expect.addFlag(cmd, false)
	d.addFlags(cmd)
	return cmd
}

// confirmAndDelete deletes the budget at the revision whose keys it has counted. After a concurrent
// change it counts them again, and asks again if more keys would lose settings.
func (d *deletion) confirmAndDelete(cmd *cobra.Command) error {
	confirmedKeys := -1
	for attempt := 1; ; attempt++ {
		e, err := d.readEffects(cmd)
		if err == nil && (e.keys > confirmedKeys || e.unknown != nil) {
			confirmedKeys, err = e.keys, d.confirmEffects(cmd, e)
		}
		if err != nil {
			return err
		}
		if d.dryRun {
			return printDryRun(cmd, d.name, "deleted")
		}
		err = d.delete(cmd, cmp.Or(d.expect.revision, e.revision))
		if cli.ExitCodeOf(err) != cli.ExitConflict || d.expect.isSet() || attempt == maxDeleteAttempts {
			return err
		}
	}
}

// confirmEffects asks at a terminal. Without one, it refuses to erase key settings.
func (d *deletion) confirmEffects(cmd *cobra.Command, e deletionEffects) error {
	switch {
	case d.dryRun || d.prompts(cmd):
		return d.confirm(cmd, e.warnings)
	case e.unknown != nil:
		return cli.UsageErrorf("nothing was deleted: keys of budget %s may have settings, which "+
			"cannot be read (%v): pass --yes to erase them", d.name, e.unknown)
	case e.keys > 0:
		return cli.UsageErrorf("nothing was deleted: %s of budget %s would lose settings: pass --yes "+
			"to erase them", display.Count(e.keys, "key"), d.name)
	}
	return nil
}

// readEffects returns the error with which the cluster would reject the deletion, or its effects.
func (d *deletion) readEffects(cmd *cobra.Command) (e deletionEffects, err error) {
	err = d.target.Call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
		_, err := c.Admin().CheckChanges(ctx, []admin.BudgetChange{
			{Budget: budget.Budget{Name: d.name}, Delete: true, Conditions: d.expect.conditions()}}, nil)
		if err == nil {
			e, err = effectsOfDeleting(ctx, c.Admin(), d.name)
		}
		return explainUnknownBudget(ctx, c, d.name, err)
	})
	return e, err
}

func effectsOfDeleting(ctx context.Context, c *admin.Client, name string) (deletionEffects, error) {
	e := deletionEffects{
		warnings: []string{"budget " + name + ": all requests will fail once it is deleted"}}
	status, err := c.GetBudget(ctx, name, "")
	var counts admin.KeyCounts
	if err == nil {
		counts, err = c.KeyCounts(ctx, name) // a budget that is not keyed may have dormant settings
	}
	if errors.Is(err, admin.ErrNotAllowed) {
		e.unknown = err
		e.warnings = append(e.warnings, "its keys may lose settings: "+err.Error())
		return e, nil
	}
	e.revision, e.keys = status.Revision, counts.Keys
	if e.keys > 0 {
		e.warnings = append(e.warnings, display.Count(e.keys, "key")+" will lose settings")
	}
	if slices.ContainsFunc(status.Overrides, func(o admin.Override) bool { return o.Key == "" }) {
		e.warnings = append(e.warnings, "the overrides for all keys will end")
	}
	return e, err
}

// delete deletes the budget if it has the revision, which 0 always matches.
func (d *deletion) delete(cmd *cobra.Command, revision uint64) error {
	return d.target.Call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
		if err := c.Admin().DeleteBudget(ctx, d.name, admin.IfRevision(revision)); err != nil {
			return explainUnknownBudget(ctx, c, d.name, err)
		}
		fmt.Fprintf(cmd.OutOrStdout(), "budget %s: deleted\n", d.name)
		return nil
	})
}
