package firsthit

import (
	"context"
	"errors"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission/inline"
)

// ResetEmulated ends a key's emulated window, if it has one, after an operator has reset its
// account in the named budget. It does nothing unless that is the budget of an inline fixed window.
func ResetEmulated(ctx context.Context, c *admin.Client, name, key string) error {
	namespace, rest, _ := strings.Cut(name, "/window-per-")
	per, invalid := budget.ParsePer(strings.TrimSuffix(rest, inline.Suffix))
	id := ID{Name: namespace, Per: per}
	if invalid == nil && id.budget().Name == name && key != "" {
		return id.reset(ctx, c.Exact(), key)
	}
	return nil
}

func (id ID) reset(ctx context.Context, c *admin.Client, key string) error {
	names := id.emulationBudgets()
	start, err := c.GetBudget(ctx, names[0], key)
	if err == nil && start.Limits[0].Used > 0 { // the marker goes last, so that a retry finds it
		count := admin.CreditTarget{Key: CountKey(key, start.Limits[0].Used)}
		if _, err = c.ResetAccount(ctx, names[1], count); err == nil || isAbsent(err) {
			_, err = c.ResetAccount(ctx, names[0], admin.CreditTarget{Key: key})
		}
	}
	if isAbsent(err) {
		return nil
	}
	return err
}

// isAbsent reports whether a budget does not exist, as far as the client may know. Its permission
// may cover only the limit's own budget, and a derived name may be too long to be valid.
func isAbsent(err error) bool {
	return errors.Is(err, client.ErrUnknownBudget) || errors.Is(err, client.ErrNotAllowed) ||
		errors.Is(err, client.ErrInvalid)
}
