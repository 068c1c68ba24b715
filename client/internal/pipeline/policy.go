package pipeline

import (
	"math"
	"time"

	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// This file decides when a batch is sent, and its TTL. Safety does not depend on it.
//
// A log entry costs the cluster about as much CPU as a hundred decisions, so batches should be
// large. But no caller should wait for much more than one round trip.

const (
	// maxInFlight bounds the batches that are sent and not finished.
	maxInFlight = 32
	// While a batch is in flight, the next one is sent after one gapsPerRoundTrip-th of the round
	// trip, but not before minGap. On a LAN the response comes first.
	gapsPerRoundTrip = 16
	minGap           = 3 * time.Millisecond
	// A large batch means that the processors limit the throughput, and splitting the callers would
	// lower it. So the gap is also at least gapPerItem for each of its items, up to maxItemsGap.
	gapPerItem  = 100 * time.Microsecond
	maxItemsGap = 10 * time.Millisecond

	// Callers that return as soon as they are answered would form alternating groups. So if at least
	// lingerFrom callers were waiting when a response arrived, the next batch waits until all but one
	// lingerSlack-th of that number have joined it. It waits for at most minLinger, plus
	// lingerPerCaller for each caller that has to run, up to maxLinger.
	lingerFrom      = 16
	lingerSlack     = 32
	minLinger       = 750 * time.Microsecond
	lingerPerCaller = 12 * time.Microsecond
	maxLinger       = 4 * time.Millisecond

	// minConfirmDelay is how long a confirmation waits at least for a batch that can carry it.
	minConfirmDelay = time.Millisecond
)

// never is an uptime that is not reached.
const never = time.Duration(math.MaxInt64)

// policy paces the batches of a pipeline. Its instants are uptimes.
type policy struct {
	rtt       lease.RTT
	lastSend  time.Duration
	lastItems int           // of the batch that was sent then
	expected  int           // the callers that the next batch lingers for; 0: it does not linger
	lingerEnd time.Duration // when it stops
}

// sendAt returns when the oldest unsent batch is due. callers counts those of all batches, and full
// says that the batch waits for no more.
func (p *policy) sendAt(callers int, full bool, inFlight int) time.Duration {
	switch {
	case inFlight >= maxInFlight:
		return never
	case full:
		return 0
	case inFlight > 0:
		return p.lastSend + max(minGap, p.rtt.Smoothed/gapsPerRoundTrip,
			min(maxItemsGap, time.Duration(p.lastItems)*gapPerItem))
	case callers < p.expected:
		return p.lingerEnd
	}
	return 0
}

// endsLinger reports whether the latest of the open batch's callers is the one that it waits for.
func (p *policy) endsLinger(callers int) bool { return callers == p.expected }

// sent notes the first attempt of a batch.
func (p *policy) sent(now time.Duration, items int) { p.lastSend, p.lastItems = now, items }

// answered notes a response, and how many callers were waiting in all batches when it arrived.
func (p *policy) answered(now time.Duration, callers int) {
	p.expected = 0
	if callers >= lingerFrom {
		p.expected = callers - callers/lingerSlack
		p.lingerEnd = now + min(maxLinger, minLinger+time.Duration(callers)*lingerPerCaller)
	}
}

// confirmDelay returns how long a confirmation waits for a batch that can carry it.
func (p *policy) confirmDelay() time.Duration {
	return max(minConfirmDelay, p.rtt.Smoothed/gapsPerRoundTrip)
}

// ttl returns direct.Batch.TTL. The estimate's timeout exceeds the latest round trip, so a late
// grant is followed by a longer one. The margin can be generous, because the confirmation ends the
// charge early.
func (p *policy) ttl(terms []*Terms, driftPPM int64) time.Duration {
	least := direct.MinTTL(nil)
	for _, t := range terms {
		least = min(least, t.minTTL)
	}
	ttl := p.rtt.Timeout()
	ttl += ttl / 4
	return max(least, ttl+2*(ttl-lease.Life(ttl, driftPPM)))
}

// uptime is the time base of the timers, which do not follow Config.Now. It is positive.
func (p *Pipeline) uptime() time.Duration { return time.Since(p.born) + 1 }
