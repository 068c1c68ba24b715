package fsm

import (
	"net/netip"

	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/internal/keymatch"
)

// appendNetwork appends the network that a key names, if it has more than one address.
func appendNetwork(networks []netip.Prefix, key string) []netip.Prefix {
	if network, ok := keymatch.Network(key); ok && !network.IsSingleIP() {
		return append(networks, network)
	}
	return networks
}

// changesNetworkRate reports whether any change gives the token buckets of a network another rate.
func (p *policy) changesNetworkRate(changes []keys.Change) bool {
	for _, c := range changes {
		for i, l := range p.states {
			if p.Limits[i].Refills() && appendNetwork(nil, c.Key) != nil &&
				c.Settings.Rate(l.Lineage()) != p.settings.Get(c.Key).Rate(l.Lineage()) {
				return true
			}
		}
	}
	return false
}

// convertKeySettings follows the upgrade to version 10. It applies the amounts of networks to their
// members, and revises the budget if that may change the limits of a session. So may a block for
// all keys, which now outranks overrides.
func (s *State) convertKeySettings(p *policy) {
	var networks []netip.Prefix
	for key, k := range p.settings.After("") {
		if !k.SameAmounts(nil) {
			networks = appendNetwork(networks, key)
		}
	}
	s.ledger.ChangeNetworks(p.Name, networks, p.settings.ResolveByNetwork)
	changed := len(networks) > 0
	for _, l := range p.states {
		changed = changed || l.BlocksAllKeys() && p.settings.Overrides(l.Lineage()) > 0
	}
	if changed {
		s.revise(p)
	}
}
