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
