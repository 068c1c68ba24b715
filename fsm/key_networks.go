package fsm

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/cluster/keymatch"
)

// When a network's plan or override changes, the token buckets of its members must be refilled at
// their old rates first. Accounts are not stored by address, so finding them takes a scan.

// addressIndex has the results of a command's scans, each sorted by address.
type addressIndex map[addressScan][]addressAccount

// addressScan selects a budget's accounts in a network, or in all networks if that is zero.
type addressScan struct {
	policy  *policy
	network netip.Prefix
}

// maxNetworkScans is the number of networks that a command scans for separately. Further ones share
// one scan, which costs more because it parses and sorts every address.
const maxNetworkScans = 4

type addressAccount struct {
	network netip.Prefix
	key     string
}

// bucketsIn returns the accounts with token buckets inside the network that a key names, if any.
func (x addressIndex) bucketsIn(p *policy, key string) (members []string) {
	network, ok := keymatch.Network(key)
	if !ok || network.IsSingleIP() || !slices.ContainsFunc(p.Limits, budget.Limit.Refills) ||
		network.Addr().Is6() && !p.states[0].MayStoreIPv6(network.Bits()) {
		return nil
	}
	scan := addressScan{policy: p}
	if len(x) < maxNetworkScans {
		scan.network = network
	}
	accounts, found := x[scan]
	if !found {
		accounts = scan.run()
		x[scan] = accounts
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

func (s addressScan) run() (accounts []addressAccount) {
	start := "" // the whole octets of an IPv4 network, which rule out most names without a parse
	if s.network.Addr().Is4() {
		start = strings.Join(strings.SplitAfter(s.network.String(), ".")[:s.network.Bits()/8], "")
	}
	s.policy.states[0].VisitStoredKeys(func(key string) {
		name := keymatch.Name(s.policy.template, key)
		if !strings.HasPrefix(name, start) && !strings.Contains(name, ":") {
			return
		}
		network, ok := keymatch.Network(name)
		if ok && (!s.network.IsValid() || s.network.Contains(network.Addr())) {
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
