package firsthit

import (
	"context"
	"errors"
	"strings"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/admission/inline"
)

// ResetEmulated ends a key's emulated window, if it has one, after an operator has reset its account
// in the named budget. It does nothing unless that is the budget of an inline fixed window.
func ResetEmulated(ctx context.Context, c *admin.Client, name, key string) error {
	namespace, rest, _ := strings.Cut(name, "/window-per-")
	per, invalid := budget.ParsePer(strings.TrimSuffix(rest, inline.Suffix))
	id := ID{Name: namespace, Per: per}
	if invalid == nil && id.budget().Name == name && key != "" {
		return id.reset(ctx, c, key)
	}
	return nil
}

func (id ID) reset(ctx context.Context, c *admin.Client, key string) error {
	names := id.emulationBudgets()
	marker, err := c.ResetAccount(ctx, names[0], admin.CreditTarget{Key: key})
	if err == nil && len(marker.Limits) > 0 && marker.Limits[0].Credited > 0 {
		count := admin.CreditTarget{Key: CountKey(key, marker.Limits[0].Credited)}
		_, err = c.ResetAccount(ctx, names[1], count)
	}
	// A caller with a permission for only the limit's own budget must still be able to reset that.
	if errors.Is(err, client.ErrUnknownBudget) || errors.Is(err, client.ErrNotAllowed) {
		return nil
	}
	return err
}
