package fsm

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/cluster/keymatch"
)

// When a network's plan or override changes, the token buckets of its members must be refilled at
// their old rates first. Accounts are not stored by address, so finding them takes a scan.

// memberIndex has the accounts inside some networks. Each list is sorted, because replicas store
// accounts in different orders.
type memberIndex map[netip.Prefix][]string

// members returns the accounts inside the network that a key names, if the index has it.
func (x memberIndex) members(key string) []string {
	network, _ := keymatch.Network(key)
	return x[network]
}

// indexMembers finds the accounts inside the networks that some keys name, in one scan. It scans
// only if such an account may have a token bucket that depends on its network.
func (s *State) indexMembers(p *policy, keys []string) memberIndex {
	if s.version.before10() || !slices.ContainsFunc(p.Limits, budget.Limit.Refills) {
		return nil
	}
	index := memberIndex{}
	for _, key := range keys {
		if n, ok := keymatch.Network(key); ok && !n.IsSingleIP() &&
			(n.Addr().Is4() || p.states[0].MayStoreIPv6(n.Bits())) {
			index[n] = nil
		}
	}
	if len(index) > 0 {
		index.scan(p)
	}
	return index
}

// indexExpiredNetworks returns the members of the networks with expired overrides, by budget.
func (s *State) indexExpiredNetworks() map[string]memberIndex {
	if next := s.keys.NextExpiring(); next == nil || next.InForce(s.t) {
		return nil // most entries allocate nothing
	}
	indexes := map[string]memberIndex{}
	for name, keys := range s.keys.KeysWithExpiredOverrides(s.t) { // in any order
		indexes[name] = s.indexMembers(s.budgets[name], keys)
	}
	return indexes
}

// scan adds each account of a budget to those networks of the index that contain it.
func (x memberIndex) scan(p *policy) {
	var lengths []int
	octets := ""       // the whole octets of a single IPv4 network rule out most names without a parse
	for n := range x { // in any order
		if !slices.Contains(lengths, n.Bits()) {
			lengths = append(lengths, n.Bits())
		}
		if len(x) == 1 && n.Addr().Is4() {
			octets = strings.Join(strings.SplitAfter(n.String(), ".")[:n.Bits()/8], "")
		}
	}
	p.states[0].VisitStoredKeys(func(account string) {
		name := keymatch.Name(p.template, account)
		if !strings.HasPrefix(name, octets) && !strings.Contains(name, ":") {
			return
		}
		member, ok := keymatch.Network(name)
		for _, bits := range lengths {
			if ok && bits < member.Bits() {
				n := netip.PrefixFrom(member.Addr(), bits).Masked()
				if members, found := x[n]; found {
					x[n] = append(members, account)
				}
			}
		}
	})
	for n, members := range x { // in any order
		slices.Sort(members)
		x[n] = slices.Compact(members)
	}
}

// convertKeySettings follows the upgrade to version 10. It applies the amounts of networks to their
// members, and revises the budget if that may change the limits of a session. So may a block for
// all keys, which now outranks overrides.
func (s *State) convertKeySettings(p *policy) {
	var networks []string
	for key, k := range p.settings.After("") {
		if network, ok := keymatch.Network(key); ok && !network.IsSingleIP() && !k.SameAmounts(nil) {
			networks = append(networks, key)
		}
	}
	members := slices.Concat(slices.Collect(maps.Values(s.indexMembers(p, networks)))...)
	slices.Sort(members)
	s.adaptAccounts(p, slices.Compact(members), p.settings.ResolveByNetwork)
	changed := len(networks) > 0
	for _, l := range p.states {
		changed = changed || l.BlocksAllKeys() && p.settings.Overrides(l.Lineage()) > 0
	}
	if changed {
		s.revise(p)
	}
}
