package ledger

import (
	"net/netip"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/keys"
)

// A network may have millions of members, so a change of its plan or override visits no account.
// Like a plan, the network records the earlier rates of its members, and each bucket is advanced
// through them when it is next read.

// networkChange has the rates that the members of a network had up to a change of its settings.
type networkChange struct {
	Network     netip.Prefix  `cbor:"1,keyasint"`
	RateHistory []budget.Pace `cbor:"2,keyasint"` // immutable, and never empty
}

func (c networkChange) at() budget.Instant { return c.RateHistory[len(c.RateHistory)-1].Until }

// networkLog has the recent changes of networks in one token bucket limit.
type networkLog struct {
	// changes is a queue, oldest first. Its elements never change, so snapshots share them.
	changes []networkChange
	// latest has the position of each network's last change, counting the dropped ones.
	latest  map[netip.Prefix]int
	dropped int
	// hasLength is true for at least the prefix lengths in latest.
	hasLength [129]bool
}

func (n *networkLog) lastChange() budget.Instant { return n.changes[len(n.changes)-1].at() }

// history returns the earlier rates of the buckets that now have a rate. The smallest network knows
// them up to its last change. Since then, its members have followed the next wider one.
func (n *networkLog) history(rate keys.Rate) (rates []budget.Pace) {
	for bits := rate.From.Bits(); n != nil && bits >= rate.ToBits; bits-- {
		if !n.hasLength[bits] {
			continue
		}
		if i, found := n.latest[netip.PrefixFrom(rate.From.Addr(), bits).Masked()]; found {
			rates = continueRates(rates, n.changes[i-n.dropped].RateHistory)
		}
	}
	return rates
}

func (ld *Ledger) changeNetworksV9(name string, networks []netip.Prefix, store func()) {
	var before [budget.MaxLimits][]keys.Rate
	limits := ld.byBudget[name]
	for i, l := range limits {
		for j := 0; j < len(networks) && l.spec.Refills(); j++ {
			before[i] = append(before[i], l.settings.NetworkRate(networks[j], l.lineage))
		}
	}
	store()
	for i, l := range limits {
		for _, old := range before[i] {
			// Without a Fill, every key has always had the limit's rate.
			if l.rates.Fill > 0 && old != l.settings.NetworkRate(old.From, l.lineage) {
				l.endNetworkRate(old)
			}
		}
	}
}

// endNetworkRate records that the members of the network old.From had that rate until now.
func (l *Limit) endNetworkRate(old keys.Rate) {
	spec, rates := l.spec, l.networks.history(old)
	if old.Override != nil {
		spec = spec.With(l.resolveOverride(old.Override))
	} else {
		rates = continueRates(rates, l.planRateHistory(old.Plan))
		if plan := l.plans[old.Plan]; plan.hasAmount {
			spec = spec.With(plan.amount)
		}
	}
	cutoff := l.rateCutoff(max(l.retainedWindows(), len(l.past)))
	rates = appendRate(spec, ratesAfter(rates, cutoff), l.now(), l.ledger.rules)
	l.logNetworkChange(networkChange{old.From, trimRates(rates)})
	l.networks.dropExpired(cutoff)
}

func (l *Limit) logNetworkChange(c networkChange) {
	if l.networks == nil {
		l.networks = &networkLog{latest: map[netip.Prefix]int{}}
	}
	n := l.networks
	n.latest[c.Network], n.hasLength[c.Network.Bits()] = n.dropped+len(n.changes), true
	n.changes = append(n.changes, c)
}

// dropExpired removes up to two changes from before the cutoff, so that a log in use shrinks.
// Limit.roll drops a log whose changes have all expired.
func (n *networkLog) dropExpired(cutoff budget.Instant) {
	for i := 0; i < 2 && n.changes[0].at() < cutoff; i++ {
		if network := n.changes[0].Network; n.latest[network] == n.dropped {
			delete(n.latest, network)
		}
		n.changes, n.dropped = n.changes[1:], n.dropped+1
	}
}

// NetworkChanges returns the number of changes of networks that the limits remember.
func (ld *Ledger) NetworkChanges() (n int) {
	for _, l := range ld.limits { // the order does not affect a sum
		if l.networks != nil {
			n += len(l.networks.changes)
		}
	}
	return n
}
