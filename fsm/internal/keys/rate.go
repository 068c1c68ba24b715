package keys

import (
	"net/netip"

	"github.com/leased-io/leased/internal/keymatch"
)

// Rate says which setting gives a token bucket its rate and burst: an override, or else a plan, or
// else none. Overrides of 0 do not count, because a blocked bucket keeps refilling.
type Rate struct {
	Override *Override
	Plan     string
	// The search for the setting has started at the network From, and has ended at the prefix length
	// ToBits. From is invalid if the account has the setting itself, or is in no network.
	From   netip.Prefix
	ToBits int
}

// Rate returns the rate that the settings give the limit with a lineage, or the zero value.
func (k *Settings) Rate(lineage uint64) Rate {
	if o := k.Override(lineage); o != nil && o.amount > 0 {
		return Rate{Override: o}
	}
	return Rate{Plan: k.Plan()}
}

// RateOf returns the rate of an account in the limit with a lineage.
func (t *Table) RateOf(account string, lineage uint64) Rate {
	if rate := t.Own(account).Rate(lineage); rate != (Rate{}) {
		return rate
	}
	return t.NetworkRate(keymatch.Enclosing(t.Name(account)), lineage)
}

// NetworkRate returns the rate of those members of a network that have no narrower setting.
func (t *Table) NetworkRate(network netip.Prefix, lineage uint64) Rate {
	for _, source := range t.names.AppendNetworks(make([]keymatch.Source, 0, 4), network) {
		if rate := t.index[source.Key].Rate(lineage); rate != (Rate{}) && t.byNetwork {
			owner, _ := keymatch.Network(source.Key)
			rate.From, rate.ToBits = network, owner.Bits()
			return rate
		}
	}
	return Rate{From: network}
}
