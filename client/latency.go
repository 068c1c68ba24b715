package client

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// Keys of the log attributes of a latency warning.
const (
	keyMetric       = "metric"
	keyPer          = "per"
	keyRoundTrip    = "round_trip"
	keyMaxRoundTrip = "max_round_trip"
)

// minCallsToWarn is how many RPCs a client sends before it warns. The first one also measures how
// long it takes to connect.
const minCallsToWarn = 5

// tooSlow reports whether a limit cannot work at the measured round trip. It subtracts the
// deviation so that a single slow response after faster ones does not count.
func tooSlow(limit budget.Limit, rtt lease.RTT) bool {
	return rtt.Smoothed-rtt.Deviation > limit.MaxRoundTrip()
}

// tooSlowLocked is tooSlow for one of the limiter's limits. Parts work at any round trip.
func (l *leaseCache) tooSlowLocked(limit budget.Limit) bool {
	return tooSlow(limit, l.holder.RTT()) &&
		(!l.client.regional || !l.holder.Rules().Regional.UsesParts(limit))
}

// slowLimit is a limit that cannot work at the measured round trip.
type slowLimit struct {
	limit     budget.Limit
	roundTrip time.Duration
}

// checkLatencyLocked returns a limit to warn about, or nil. A client warns once for each budget.
func (l *leaseCache) checkLatencyLocked() *slowLimit {
	if l.record.warnedSlow.Load() {
		return nil
	}
	rtt := l.holder.RTT()
	i := slices.IndexFunc(l.layout.Limits(), l.tooSlowLocked)
	if i < 0 || l.client.Calls().Calls < minCallsToWarn || l.record.warnedSlow.Swap(true) {
		return nil
	}
	return &slowLimit{limit: l.layout.Limits()[i], roundTrip: rtt.Smoothed}
}

// warnSlow logs s unless it is nil.
func (l *leaseCache) warnSlow(s *slowLimit) {
	if s == nil {
		return
	}
	l.log.Warn("round trip to the cluster is too long for a limit: raise its period or burst",
		keyMetric, s.limit.Metric, keyPer, s.limit.Per, keyRoundTrip, s.roundTrip,
		keyMaxRoundTrip, s.limit.MaxRoundTrip())
}
