package budgetcmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
)

func hasAmbiguousOverride(b budget.Budget, keys []budget.KeySettings) bool {
	return slices.ContainsFunc(keys, func(k budget.KeySettings) bool {
		_, ambiguous := k.SplitAmbiguous(b.Limits)
		return len(ambiguous) > 0
	})
}

// setOverridesIndividually changes keys from before to after, and preserves their ambiguous
// overrides. SetKeys cannot, because it replaces all overrides of a key and rejects ambiguous ones.
// The change is validated as a whole, but is not atomic.
func setOverridesIndividually(
	ctx context.Context, c *admin.Client, b budget.Budget, before, after []budget.KeySettings,
	options admin.SetKeysOptions, resetTimeout func(),
) error {
	var changes []admin.LimitSetting
	valid := make([]budget.KeySettings, len(after))
	for i, k := range after {
		valid[i], _ = k.SplitAmbiguous(b.Limits)
		changes = append(changes, overrideChanges(before[i], k)...)
	}
	check := options
	check.DryRun = true
	if _, err := c.SetKeys(ctx, b.Name, valid, check); err != nil || options.DryRun {
		return err
	}
	if options.Fields &^= budget.KeyOverrides; options.Fields != 0 {
		if _, err := c.SetKeys(ctx, b.Name, valid, options); err != nil {
			return err
		}
	}
	for _, change := range changes {
		resetTimeout()
		if _, err := c.SetLimit(ctx, b.Name, change); err != nil {
			return fmt.Errorf("%w; the edit may be partly applied, so repeat the command", err)
		}
	}
	return nil
}

// overrideChanges returns the SetLimit calls that change a key's overrides from before to after.
func overrideChanges(before, after budget.KeySettings) (changes []admin.LimitSetting) {
	removed := slices.Clone(before.Overrides)
	for _, o := range after.Overrides {
		removed = withoutOverride(removed, o.LimitAmount)
		if !slices.Contains(before.Overrides, o) {
			changes = append(changes, admin.LimitSetting{Key: after.Key, Metric: o.Metric, Per: o.Per,
				Kind: o.Kind, Amount: o.Amount, Burst: o.Burst, For: o.For})
		}
	}
	for _, o := range removed {
		changes = append(changes,
			admin.LimitSetting{Key: after.Key, Metric: o.Metric, Per: o.Per, Kind: o.Kind, Clear: true})
	}
	return changes
}
