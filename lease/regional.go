package lease

import (
	"time"

	"github.com/leased-io/leased/budget"
)

// IsRegional reports whether both the limiter and its budget have opted in to budget.Regional.
func (h *Holder) IsRegional() bool { return h.optsIn && h.rules.Regional.Enabled() }

// metricDemand is the demand for a metric: rate credits per second, in requests of about cost.
type metricDemand struct {
	rate float64
	cost budget.Credits
}

// metricDemands returns the demand for each metric that has had a caller, if the holder is
// regional.
func (h *Holder) metricDemands() map[string]metricDemand {
	if !h.IsRegional() {
		return nil
	}
	demands, now := map[string]metricDemand{}, h.latest
	for i := range h.states {
		l := &h.states[i]
		d := metricDemand{l.leasedRate(now), l.policy.demand.unit}
		if p := l.parts; p != nil {
			d = metricDemand{h.partsDemand(now, l).Mean / l.limit.Memory().Seconds(), p.demand.LastCost()}
		}
		if d.cost > 0 && d.rate >= demands[l.limit.Metric].rate {
			demands[l.limit.Metric] = d
		}
	}
	return demands
}

// seedDemands passes the demand from before an edit to the limits that have measured none, so that
// the holder is ready for a partition without a warm-up.
func (h *Holder) seedDemands(demands map[string]metricDemand) {
	for i := range h.states {
		l := &h.states[i]
		switch d, known := demands[l.limit.Metric]; {
		case !known:
		case l.parts != nil && !l.parts.demand.Seen():
			l.parts.demand.Seed(h.latest.Mono, d.rate, d.cost)
		case l.stock != nil && !l.stock.demand.seen:
			l.stock.demand.seed(h.latest.Mono, d)
		}
	}
}

// Autonomy returns how long the holder could serve its current demand without the cluster, at most
// budget.MaxRegionalLease. That is 0 before its first caller. It returns false if the holder is not
// regional.
func (h *Holder) Autonomy(now Reading) (time.Duration, bool) {
	if !h.IsRegional() {
		return 0, false
	}
	now = h.observe(now)
	shortest, used := budget.MaxRegionalLease, false
	for i := range h.states {
		l := &h.states[i]
		l.expire(now, &h.rec)
		switch {
		case l.parts != nil && l.parts.demand.Seen():
			shortest, used = min(shortest, h.partsAutonomy(now, l)), true
		case l.policy.demand.seen || l.wantsStock():
			shortest, used = min(shortest, l.leasedAutonomy(now)), true
		}
	}
	if !used {
		return 0, true
	}
	return shortest, true
}
