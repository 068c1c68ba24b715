package plan

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/keymatch"
)

// EditKeys changes keys from before to after, and preserves their ambiguous overrides. SetKeys
// cannot, because it replaces all overrides of a key and rejects ambiguous ones. If there are any,
// the change is validated as a whole, but is not atomic. onResponse reports progress.
func EditKeys(
	ctx context.Context, c *admin.Client, b budget.Budget, before, after []budget.KeySettings,
	options admin.SetKeysOptions, onResponse func(),
) error {
	var changes []admin.LimitSetting
	hasAmbiguous := false
	valid := make([]budget.KeySettings, len(after))
	for i, k := range after {
		rest, ambiguous := k.SplitAmbiguous(b.Limits)
		valid[i], hasAmbiguous = rest, hasAmbiguous || len(ambiguous) > 0
		changes = append(changes, overrideChanges(before[i], k)...)
	}
	if !hasAmbiguous {
		_, err := c.SetKeys(ctx, b.Name, after, options)
		return err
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
		onResponse()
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
		removed = slices.DeleteFunc(removed,
			func(old budget.KeyOverride) bool { return old.Selector() == o.Selector() })
		if !slices.Contains(before.Overrides, o) {
			changes = append(changes, admin.LimitSetting{Key: after.Key, Metric: o.Metric,
				Per: o.Per, Kind: o.Kind, Amount: o.Amount, Burst: o.Burst, For: o.For})
		}
	}
	for _, o := range removed {
		changes = append(changes, admin.LimitSetting{Key: after.Key, Metric: o.Metric, Per: o.Per,
			Kind: o.Kind, Clear: true})
	}
	return changes
}

// AddCopies gives the settings of the names among keys to those of their accounts that have their
// own, which would otherwise take precedence. Releases up to 0.4.0 stored settings under such keys.
func AddCopies(
	ctx context.Context, c *admin.Client, budgetName string, keys []budget.KeySettings,
	onResponse func(),
) ([]budget.KeySettings, error) {
	copies := map[string][]string{} // by name
	for k, err := range c.Keys(ctx, budgetName) {
		if errors.Is(err, admin.ErrNotAllowed) || err == nil && k.Key > "%:" { // after "%9:"
			break
		} else if err != nil {
			return nil, err
		}
		onResponse()
		if of := keymatch.Name(budget.Template{}, k.Key); of != k.Key {
			copies[of] = append(copies[of], k.Key)
		}
	}
	for _, k := range keys {
		if of := keymatch.Name(budget.Template{}, k.Key); of != k.Key {
			copies[of] = slices.DeleteFunc(copies[of], func(s string) bool { return s == k.Key })
		}
	}
	for _, k := range keys {
		for _, k.Key = range copies[k.Key] {
			keys = append(keys, k)
		}
	}
	return keys, nil
}
