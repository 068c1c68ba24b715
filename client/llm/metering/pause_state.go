package metering

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// A backoff has three phases. Nothing is sent during the pause. Then one request, the probe, is
// sent alone. Then the rate grows as in TCP's slow start: releasing all waiters at once would
// exceed the provider's limit again, by as many requests as are in flight when the first 429
// returns.

const (
	// maxBackoffs bounds the provider limits that have a backoff at once.
	maxBackoffs = 1024
	// probeTimeout is the time without a 429 after which a probe counts as successful. A response that
	// is not streamed has no headers until it is complete, and the probe's process may have died.
	probeTimeout = 2 * time.Second
	// probePollInterval is how often the head of a queue checks whether the probe has ended.
	probePollInterval = 50 * time.Millisecond
	// recoveryTime is how long a backoff lasts after its pause. It covers the provider's next window.
	recoveryTime = 2 * time.Minute

	// In slow start, a process sends initialRate requests per rateUnit, and one more for each that it
	// has sent. So the rate doubles every two seconds. At fullRate, the spacing ends.
	rateUnit    = 3 * time.Second
	initialRate = 6
	fullRate    = 3000

	// A pause that follows fewer than minRun requests of a process is at least twice as long as the
	// previous one, from minRepeatedPause up to maxRepeatedPause. Otherwise a provider that frees one
	// request at a time would reject every other one.
	minRun           = 32
	minRepeatedPause = 250 * time.Millisecond
	maxRepeatedPause = 16 * time.Second
)

// backoff is what an Engine knows about one provider limit that has recently rejected a request.
type backoff struct {
	// head has size 1. It is full while a request is at the head of the queue; senders block.
	head chan struct{}
	// refunded has size 1, and wakes the head when a turn is refunded. Further signals are dropped.
	refunded chan struct{}
	lastUse  time.Time // guarded by backoffs.mu

	mu      sync.Mutex
	expires time.Time
	// own is the pause that this process has received, and fleet the one that it has read last.
	own, fleet pause
	length     time.Duration // of the latest pause

	probed bool // a probe has begun since the pause
	// ownProbe and fleetProbe are the timeouts of probes in flight.
	ownProbe, fleetProbe time.Time

	rate     int       // requests per rateUnit, beyond initialRate
	sent     int       // requests since the pause
	nextTurn time.Time // when the next request may proceed
}

// pause is a time in which nothing is sent.
type pause struct {
	until time.Time
	// spendLimit means that the provider account has reached its spend limit, so waiting is futile.
	spendLimit bool
}

// left returns the remaining time, which is not positive if the pause is over.
func (p pause) left() time.Duration { return time.Until(p.until) }

// pause returns this process's or the fleet's pause, whichever ends later. b may be nil.
func (b *backoff) pause() pause {
	if b == nil {
		return pause{}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.fleet.until.After(b.own.until) {
		return b.fleet
	}
	return b.own
}

// start begins a pause of at least d, and returns its length. It returns 0 and does nothing if that
// would extend the known pause by less than a tenth.
func (b *backoff) start(d time.Duration, spendLimit bool) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case !b.probed || b.length > maxRepeatedPause:
	case b.sent < minRun:
		d = max(d, min(max(2*b.length, minRepeatedPause), maxRepeatedPause))
	default:
		d = max(d, b.length/2)
	}
	if max(b.own.left(), b.fleet.left()) > d-d/10 {
		return 0
	}
	b.own = pause{until: time.Now().Add(d), spendLimit: spendLimit}
	b.restartLocked(d)
	return d
}

// restartLocked returns to the first phase, for a pause that has d left. It is idempotent.
func (b *backoff) restartLocked(d time.Duration) {
	if b.probed {
		b.probed, b.ownProbe, b.length, b.rate = false, time.Time{}, 0, min(b.rate, b.sent)/2
	}
	b.sent, b.length = 0, max(b.length, d)
	b.expires = time.Now().Add(b.length + recoveryTime)
}

// setFleet stores the pause and the timeout of the probe that the cluster lists. Each may be zero.
func (b *backoff) setFleet(p pause, probe time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fleet, b.fleetProbe = p, probe
	if left := p.left(); left > 0 {
		b.restartLocked(left)
	} else if !probe.IsZero() && b.own.left() <= 0 {
		b.probed = true
	}
}

// takeTurn returns a turn for the head of the queue, or else the delay until it should try again.
func (b *backoff) takeTurn() (_ turn, delay time.Duration) {
	now := time.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.probingLocked(now) {
		b.nextTurn = now.Add(b.intervalLocked())
		return turn{}, probePollInterval
	}
	if now.Before(b.nextTurn) {
		return turn{}, b.nextTurn.Sub(now)
	}
	b.nextTurn = now.Add(b.intervalLocked())
	return turn{backoff: b, start: now, length: b.nextTurn.Sub(now)}, 0
}

// turn is the interval of slow start that belongs to one request. The zero value is no turn.
type turn struct {
	backoff *backoff
	start   time.Time
	length  time.Duration
}

// refund passes the turn to the next request, because its own request cannot be sent now.
func (t *turn) refund() {
	b := t.backoff
	if b == nil {
		return
	}
	b.mu.Lock()
	b.nextTurn = b.nextTurn.Add(-t.length)
	b.mu.Unlock()
	*t = turn{}
	select {
	case b.refunded <- struct{}{}:
	default:
	}
}

// retakeTurn gives the next turn to a request that has waited for a budget since its own, unless
// that is more than maxTurnAge away. It is never at once, because a budget may have admitted
// requests of all processes together.
func (b *backoff) retakeTurn() (delay time.Duration, ok bool) {
	now := time.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.nextTurn.Before(now) {
		b.nextTurn = now.Add(b.intervalLocked())
	}
	delay = b.nextTurn.Sub(now)
	if delay > maxTurnAge {
		return 0, false
	}
	b.nextTurn = b.nextTurn.Add(b.intervalLocked())
	return delay, true
}

// trySend counts a request that has reserved its accounts, if it may be sent now. It is the probe
// if no other has begun.
func (b *backoff) trySend() (ok, probe bool) {
	now := time.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.probingLocked(now) {
		return false, false
	}
	probe = !b.probed
	if probe {
		b.probed, b.ownProbe = true, now.Add(probeTimeout)
	}
	b.sent, b.rate = b.sent+1, min(b.rate+1, fullRate)
	return true, probe
}

// endProbe lets the requests proceed that wait for this process's probe.
func (b *backoff) endProbe() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ownProbe = time.Time{}
}

// probingLocked reports whether requests must wait for a probe. A process that is late in seeing a
// pause sends its own probe, which does not stop those that are in slow start.
func (b *backoff) probingLocked(now time.Time) bool {
	return now.Before(b.ownProbe) || now.Before(b.fleetProbe) && b.sent <= 1
}

// intervalLocked returns the time between two requests. It is random, so that processes that have
// waited for the same event do not send together.
func (b *backoff) intervalLocked() time.Duration {
	if b.rate == fullRate {
		return 0
	}
	return rand.N(2 * rateUnit / time.Duration(initialRate+b.rate))
}

func (b *backoff) expired() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return time.Now().After(b.expires)
}

// backoffs has an Engine's backoffs by Call.pauseKey.
type backoffs struct {
	mu    sync.Mutex
	byKey map[string]*backoff
}

// get returns the backoff of a key, or nil.
func (bs *backoffs) get(key string) *backoff {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	if b := bs.byKey[key]; b != nil && !b.expired() {
		b.lastUse = time.Now()
		return b
	}
	return nil
}

// open returns the backoff of a key, and adds it if it is missing. If the table is full, it evicts
// the least recently used backoff, or returns nil if evict is false. Callers choose model names, so
// they can fill the table.
func (bs *backoffs) open(key string, evict bool) *backoff {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	if b := bs.byKey[key]; b != nil && !b.expired() {
		return b
	}
	maps.DeleteFunc(bs.byKey, func(_ string, b *backoff) bool { return b.expired() })
	if len(bs.byKey) == maxBackoffs {
		if !evict {
			return nil
		}
		delete(bs.byKey, slices.MinFunc(slices.Collect(maps.Keys(bs.byKey)), func(a, b string) int {
			return bs.byKey[a].lastUse.Compare(bs.byKey[b].lastUse)
		}))
	}
	if bs.byKey == nil {
		bs.byKey = make(map[string]*backoff)
	}
	b := &backoff{head: make(chan struct{}, 1), refunded: make(chan struct{}, 1),
		lastUse: time.Now(), expires: time.Now().Add(recoveryTime)}
	bs.byKey[key] = b
	return b
}

// setFleet replaces what all backoffs know of the fleet. probes has the timeouts of its probes.
func (bs *backoffs) setFleet(pauses map[string]pause, probes map[string]time.Time) {
	for key := range pauses {
		bs.open(key, false)
	}
	for key := range probes {
		bs.open(key, false)
	}
	bs.mu.Lock()
	defer bs.mu.Unlock()
	for key, b := range bs.byKey {
		b.setFleet(pauses[key], probes[key])
	}
}
