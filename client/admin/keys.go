package admin

import (
	"context"
	"iter"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// KeyCounts are the numbers of a budget's keys that have settings.
type KeyCounts struct {
	Keys      int            // keys with any setting
	Blocked   int            // keys that are blocked as a whole
	Overrides []int          // keys with an override, in the order of Budget.Limits
	Plans     map[string]int // assigned keys, by plan
	// DormantPlans has the assigned keys of each removed plan, and DormantOverrides counts the
	// overrides of removed limits. In a budget without keys, all settings are dormant.
	DormantPlans     map[string]int
	DormantOverrides int
	// Room is how many more keys can have settings, in all budgets together. BlockRoom is how many
	// more can be blocked, which includes a reserve that only blocks may use.
	Room, BlockRoom int
}

// GetKey reads the settings and the record of one key, confirmed by the leader. If the key has
// neither, only Key is set. Errors match ErrUnknownBudget, ErrInvalid, ErrNotAllowed,
// ErrUnsupported, ErrClosed, or ErrUnavailable together with ctx's error.
func (c *Client) GetKey(ctx context.Context, budgetName, key string) (budget.KeySettings, error) {
	k, err := c.ResolveKey(ctx, budgetName, key)
	return k.Stored, err
}

// ResolvedKey has the settings of a key, and those that apply to its account.
type ResolvedKey struct {
	// Stored is the result of GetKey.
	Stored budget.KeySettings
	// Effective includes the settings of the account's name, and those of the networks that contain
	// it. Sources are those other keys, in order of precedence.
	Effective budget.KeySettings
	Sources   []string
	// Dormant has the key's settings that do not fit the budget. The other fields omit them.
	Dormant budget.KeySettings
}

// ResolveKey is like GetKey, and also returns the settings that apply to the key's account.
func (c *Client) ResolveKey(ctx context.Context, budgetName, key string) (ResolvedKey, error) {
	var k ResolvedKey
	req := &leasedv1.GetKeyRequest{Budget: budgetName, Key: key}
	err := c.call(ctx, func(ctx context.Context, node *rpc.Node) error {
		resp, err := leasedv1.NewKeysClient(node).GetKey(ctx, req)
		if err != nil {
			return err
		}
		k.Sources = resp.GetSources()
		if k.Stored, err = wire.DecodeKeySettings(resp.GetSettings()); err == nil {
			k.Effective, err = wire.DecodeKeySettings(resp.GetEffective())
		}
		if err == nil && resp.GetDormant() != nil {
			k.Dormant, err = wire.DecodeKeySettings(resp.GetDormant())
		}
		return err
	})
	return k, rpc.Named("get key of budget", budgetName, err)
}

// Keys iterates over the keys that have settings, in byte order. It reads one page at a time, so it
// is not a snapshot: each key that does not change meanwhile appears exactly once. An error ends
// the iteration; the errors are those of GetKey.
func (c *Client) Keys(ctx context.Context, budgetName string) iter.Seq2[budget.KeySettings, error] {
	return c.listKeys(ctx, budgetName, false)
}

// DormantKeys is like Keys, but iterates over the dormant settings, which Keys omits. Call it only
// if KeyCounts reports any: nodes of release 0.5.0 respond as to Keys.
func (c *Client) DormantKeys(
	ctx context.Context, budgetName string,
) iter.Seq2[budget.KeySettings, error] {
	return c.listKeys(ctx, budgetName, true)
}

func (c *Client) listKeys(
	ctx context.Context, budgetName string, dormant bool,
) iter.Seq2[budget.KeySettings, error] {
	return func(yield func(budget.KeySettings, error) bool) {
		for cursor := ""; ; {
			page, next, err := c.keysPage(ctx, &leasedv1.ListKeySettingsRequest{Budget: budgetName,
				Cursor: cursor, Dormant: dormant})
			if err != nil {
				yield(budget.KeySettings{}, rpc.Named("list keys of budget", budgetName, err))
				return
			}
			for _, k := range page {
				if !yield(k, nil) {
					return
				}
			}
			if cursor = next; cursor == "" {
				return
			}
		}
	}
}

func (c *Client) keysPage(
	ctx context.Context, req *leasedv1.ListKeySettingsRequest,
) (page []budget.KeySettings, next string, err error) {
	err = c.call(ctx, func(ctx context.Context, node *rpc.Node) error {
		resp, err := leasedv1.NewKeysClient(node).ListKeySettings(ctx, req)
		page, next = make([]budget.KeySettings, len(resp.GetKeys())), resp.GetNext()
		for i := 0; i < len(page) && err == nil; i++ {
			page[i], err = wire.DecodeKeySettings(resp.GetKeys()[i])
		}
		return err
	})
	return page, next, err
}

// KeyCounts counts the keys of a budget that have settings, confirmed by the leader. The errors are
// those of GetKey.
func (c *Client) KeyCounts(ctx context.Context, budgetName string) (KeyCounts, error) {
	var resp *leasedv1.CountKeysResponse
	req := &leasedv1.CountKeysRequest{Budget: budgetName}
	err := c.call(ctx, func(ctx context.Context, node *rpc.Node) (err error) {
		resp, err = leasedv1.NewKeysClient(node).CountKeys(ctx, req)
		return err
	})
	if err != nil {
		return KeyCounts{}, rpc.Named("count keys of budget", budgetName, err)
	}
	counts := KeyCounts{Keys: int(resp.GetKeys()), Blocked: int(resp.GetBlocked()),
		Plans: map[string]int{}, Room: int(resp.GetCapacity().GetFree()),
		BlockRoom:    int(resp.GetCapacity().GetFreeForBlocks()),
		DormantPlans: map[string]int{}, DormantOverrides: int(resp.GetDormantOverrides())}
	for _, n := range resp.GetOverrides() {
		counts.Overrides = append(counts.Overrides, int(n))
	}
	for plan, n := range resp.GetPlans() {
		counts.Plans[plan] = int(n)
	}
	for plan, n := range resp.GetDormantPlans() {
		counts.DormantPlans[plan] = int(n)
	}
	return counts, nil
}
