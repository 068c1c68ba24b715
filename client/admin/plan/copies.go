package plan

import (
	"context"
	"errors"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/keymatch"
)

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
