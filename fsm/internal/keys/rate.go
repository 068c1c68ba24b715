package keys

import (
	"net/netip"

	"github.com/leased-io/leased/internal/cluster/keymatch"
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

// rate returns the rate that the settings give a limit, and whether they give it any.
func (k *Settings) rate(lineage uint64) (Rate, bool) {
	if o := k.Override(lineage); o != nil && o.amount > 0 {
		return Rate{Override: o}, true
	}
	return Rate{Plan: k.Plan()}, k.Plan() != ""
}

// SameRate reports whether two settings give the limit with a lineage the same rate.
func (k *Settings) SameRate(other *Settings, lineage uint64) bool {
	a, _ := k.rate(lineage)
	b, _ := other.rate(lineage)
	return a == b
}

// RateOf returns the rate of an account in the limit with a lineage.
func (t *Table) RateOf(account string, lineage uint64) Rate {
	if rate, found := t.Own(account).rate(lineage); found {
		return rate
	}
	return t.NetworkRate(keymatch.Enclosing(t.Name(account)), lineage)
}

// NetworkRate returns the rate of those members of a network that have no narrower setting.
func (t *Table) NetworkRate(network netip.Prefix, lineage uint64) Rate {
	for _, source := range t.names.AppendNetworks(make([]keymatch.Source, 0, 4), network) {
		if rate, found := t.index[source.Key].rate(lineage); found && t.byNetwork {
			owner, _ := keymatch.Network(source.Key)
			rate.From, rate.ToBits = network, owner.Bits()
			return rate
		}
	}
	return Rate{From: network}
}
