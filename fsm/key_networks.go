package fsm

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/cluster/keymatch"
)

// When a network's plan or override changes, the token buckets of its members must be refilled at
// their old rates first. Accounts are not stored by address, so finding them takes a scan.

// addressIndex has the accounts of budgets that are addresses or networks, sorted by address. It is
// filled on demand and lasts for one command, so that a batch of keys shares one scan.
type addressIndex map[*policy][]addressAccount

type addressAccount struct {
	network netip.Prefix
	key     string
}

// bucketsIn returns the accounts with token buckets inside the network that a key names, if any.
func (x addressIndex) bucketsIn(p *policy, key string) (members []string) {
	network, ok := keymatch.Network(key)
	if !ok || network.IsSingleIP() || !slices.ContainsFunc(p.Limits, budget.Limit.Refills) {
		return nil
	}
	accounts, found := x[p]
	if !found {
		accounts = p.addressAccounts()
		x[p] = accounts
	}
	i, _ := slices.BinarySearchFunc(accounts, network.Addr(),
		func(a addressAccount, start netip.Addr) int { return a.network.Addr().Compare(start) })
	for ; i < len(accounts) && network.Contains(accounts[i].network.Addr()); i++ {
		if accounts[i].network.Bits() > network.Bits() {
			members = append(members, accounts[i].key)
		}
	}
	return members
}

func (p *policy) addressAccounts() (accounts []addressAccount) {
	p.states[0].VisitStoredKeys(func(key string) {
		if network, ok := keymatch.Network(keymatch.Name(p.template, key)); ok {
			accounts = append(accounts, addressAccount{network, key})
		}
	})
	slices.SortFunc(accounts, func(a, b addressAccount) int {
		return cmp.Or(a.network.Addr().Compare(b.network.Addr()), cmp.Compare(a.key, b.key))
	})
	return slices.Compact(accounts)
}

// convertKeySettings follows the upgrade to version 10. It applies the amounts of networks to their
// members, and revises the budget if that may change the limits of a session. So may a block for
// all keys, which now outranks overrides.
func (s *State) convertKeySettings(p *policy) {
	var members []string
	addresses, changed := addressIndex{}, false
	for key, k := range p.settings.After("") {
		if network, ok := keymatch.Network(key); ok && !network.IsSingleIP() && !k.SameAmounts(nil) {
			members, changed = append(members, addresses.bucketsIn(p, key)...), true
		}
	}
	slices.Sort(members)
	s.adaptAccounts(p, slices.Compact(members), p.settings.ResolveByNetwork)
	for _, l := range p.states {
		changed = changed || l.BlocksAllKeys() && p.settings.Overrides(l.Lineage()) > 0
	}
	if changed {
		s.revise(p)
	}
}
