package budgetcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/keylookup"
	"github.com/leased-io/leased/internal/keymatch"
	"github.com/leased-io/leased/internal/keyname"
)

// readKeys returns the stored settings of the keys that an edit of a caller changes, its name
// first. An account that a name covers is among them only if it has its own settings, which would
// otherwise hide the change.
func (e *keyEdit) readKeys(
	ctx context.Context, c *admin.Client, b budget.Budget, caller keylookup.Caller,
	addressKeys func() ([]string, error), resetTimeout func(),
) (keys []admin.ResolvedKey, err error) {
	template := b.KeyTemplate()
	pending := append([]string{settingsKey(caller)}, caller.Keys...)
	covered, seen := map[string]bool{}, map[string]bool{}
	for i := 0; i < len(pending); i++ {
		key := pending[i]
		if seen[key] {
			continue
		}
		seen[key] = true
		k, err := c.ResolveKey(ctx, b.Name, key)
		resetTimeout()
		if covered[key] && errors.Is(err, admin.ErrNotAllowed) {
			continue
		} else if err != nil {
			return nil, err
		}
		if !covered[key] || !k.Stored.Empty() || !k.Dormant.Empty() {
			keys = append(keys, k)
		}
		if e.names.exact {
			continue
		}
		for _, account := range keymatch.Accounts(template, key) {
			covered[account] = true
		}
		if !e.removes || i > 0 {
			continue
		}
		// Sources has only the first key with each setting. Removing that setting reveals the next.
		if own := ownSources(caller, key, k.Sources); len(own) > 0 {
			all, err := addressKeys()
			if err != nil {
				return nil, err
			}
			pending = slices.Concat(pending, own, ownSources(caller, key, all))
		}
	}
	return keys, nil
}

// listAddressKeys returns the keys of a budget whose settings can apply to another address or
// network. It returns none if the client may not list the keys.
func listAddressKeys(
	ctx context.Context, c *admin.Client, budgetName string, resetTimeout func(),
) (keys []string, err error) {
	for k, err := range c.Keys(ctx, budgetName) {
		if errors.Is(err, admin.ErrNotAllowed) {
			break
		} else if err != nil {
			return nil, err
		}
		if resetTimeout(); keymatch.IsIndexed(k.Key) {
			keys = append(keys, k.Key)
		}
	}
	return keys, nil
}

// settingsKey returns the key that stores a caller's new settings.
func settingsKey(caller keylookup.Caller) string { return cmp.Or(caller.Name, caller.Keys[0]) }

// ownSources returns those sources of a caller's name that belong to the caller: other spellings,
// and the addresses in an IPv6 network that is one account.
func ownSources(caller keylookup.Caller, name string, sources []string) []string {
	own, _ := keymatch.Network(name)
	isAccount := slices.Contains(caller.Networks, name)
	return slices.DeleteFunc(slices.Clone(sources), func(source string) bool {
		network, ok := keymatch.Network(source)
		isMember := network.Bits() > own.Bits() && own.Contains(network.Addr())
		return !ok || network != own && (!isAccount || !isMember)
	})
}

// warnings returns the reasons why the latest edit does not have its intended effect.
func (e *keyEdit) warnings(
	ctx context.Context, c *admin.Client, l *keylookup.Lookup, callers []keylookup.Caller,
	resetTimeout func(),
) (lines []string) {
	var networks []budget.KeySettings
	for _, k := range e.written {
		if network, ok := keymatch.Network(keymatch.Display(k.Key)); ok && !network.IsSingleIP() {
			networks = append(networks, k)
		}
	}
	for _, caller := range callers {
		if _, isAddress := keymatch.Network(settingsKey(caller)); !isAddress || e.dryRun {
			continue
		}
		accounts := caller.Networks
		if len(accounts) == 0 {
			accounts = []string{settingsKey(caller)}
		}
		for _, account := range accounts {
			if warning := e.checkEffect(ctx, c, caller, account); warning != "" {
				lines = append(lines, "warning: "+warning)
			}
			resetTimeout()
		}
	}
	return append(lines, l.LintUsage(ctx, e.budget.Name, networks)...)
}

// checkEffect returns a warning if other keys hide the edit of a caller from one of its accounts.
func (e *keyEdit) checkEffect(
	ctx context.Context, c *admin.Client, caller keylookup.Caller, account string,
) string {
	b, name := e.budget, settingsKey(caller)
	k, err := c.ResolveKey(ctx, b.Name, account)
	if len(caller.Networks) == 0 { // the members of a network that is no account do not affect it
		own, _ := keymatch.Network(account)
		k.Sources = slices.DeleteFunc(k.Sources, func(source string) bool {
			network, _ := keymatch.Network(source)
			return network.Bits() > own.Bits()
		})
	}
	if err != nil || len(k.Sources) == 0 {
		return ""
	}
	want := k.Effective.Canonical(b) // a copy
	if e.change(b, &want) != nil ||
		withoutExpiry(want.Canonical(b)).Equal(withoutExpiry(k.Effective.Canonical(b))) {
		return ""
	}
	if k.Effective.Blocked && !want.Blocked {
		return fmt.Sprintf("key %q stays blocked: see the keys %q", name, k.Sources)
	}
	return fmt.Sprintf("account %q has %s despite the change of key %q: see the keys %q", account,
		describeKey(b, k.Effective), name, k.Sources)
}

// withoutExpiry makes the settings permanent. It modifies k's overrides in place.
func withoutExpiry(k budget.KeySettings) budget.KeySettings {
	k.BlockedFor = 0
	for i := range k.Overrides {
		k.Overrides[i].For = 0
	}
	return k
}

// keyChangeLines describes the changed keys of one caller, or else its first key. The hashes of a
// secret share one line.
func keyChangeLines(b budget.Budget, stored, changed []budget.KeySettings) (lines []string) {
	for i, before := range stored {
		after := changed[i].Canonical(b)
		if len(stored) > 1 && before.Equal(after) ||
			len(lines) > 0 && keyname.IsHash(keymatch.Name(b.KeyTemplate(), before.Key)) {
			continue
		}
		if line := keyChangeLine(b, before, after); !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	return lines
}
