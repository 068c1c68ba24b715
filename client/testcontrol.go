package client

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// This file has the internal API with which clienttest drives limiters through time.

// Wake has every limiter look at its clock, which was moved.
func (in clientInternals) Wake() {
	in.client.pipeline.Retry()
	for _, s := range in.client.setups() {
		if s.keys != nil {
			s.keys.parent.loop.wake()
		}
		s.reservations.expire(false)
		s.outside.report(s, false)
		s.waiters.wakeDue()
		for _, h := range s.heldSlots.all() {
			h.check()
		}
	}
	for _, l := range in.client.openCaches() {
		l.mu.Lock()
		if l.phase == pausing && l.call == nil {
			l.phase = resting
		}
		l.wakeLocked()
		l.mu.Unlock()
	}
}

// Retry has every limiter that waits for a notice ask again at once.
func (in clientInternals) Retry() {
	for _, s := range in.client.setups() {
		s.direct.dropDenials()
		s.waiters.wakeAll(nil)
	}
	for _, l := range in.client.openCaches() {
		l.notify(func(now lease.Reading) bool { return l.holder.NotifyMissed(now, 0) })
	}
}

// Rest reports whether every limiter is idle: it has no request in flight or due or, in an outage,
// it has found the cluster unavailable. Next is the time until a request is due.
func (in clientInternals) Rest(outage bool) (next time.Duration, atRest bool) {
	if !outage && in.client.detector.Suspected() {
		return 0, false
	}
	for _, s := range in.client.setups() {
		if s.keys != nil && !s.keys.parent.rests(outage) {
			return 0, false
		}
	}
	if sent := in.client.pipeline.Status(); !sent.Idle && (!outage || !sent.Failing) {
		return 0, false
	}
	next = maxTickInterval
	for _, s := range in.client.setups() {
		wait, rests := s.rests()
		if !rests {
			return 0, false
		}
		next = min(next, wait)
	}
	for _, l := range in.client.openCaches() {
		wait, rests := l.rests(outage)
		if !rests {
			return 0, false
		}
		next = min(next, wait)
	}
	return next, true
}

// Prefetch has standalone limiters lease a credit: all, or a budget's denied or blocked ones.
func (in clientInternals) Prefetch(name string) {
	isBlocked := func(limit budget.Limit) bool { return limit.Blocked }
	for _, l := range in.client.openCaches() {
		l.notify(func(lease.Reading) bool {
			blocked := slices.ContainsFunc(l.layout.Limits(), isBlocked)
			wanted := name == "" || l.drawsOn(name) && (blocked || l.counts.verdicts[Denied].Load() > 0)
			return l.keys == nil && wanted && l.wantOneLocked()
		})
	}
}

// Spend has the limiters of a budget spend all that they hold, and ask for more. With a key, only
// that key's do. It reports whether they held anything, or have not been denied yet.
func (in clientInternals) Spend(name, key string) (spent bool) {
	keys := []budget.Labels{{{Name: keyLabel, Value: key}}}
	for _, l := range in.client.openCaches() {
		if l.drawsOn(name) && (key == "" || l.account.matches(keys)) {
			spent = l.spendAll(name) || spent
		}
	}
	return spent
}

// setups returns the setups of the open keyed and standalone limiters.
func (c *Client) setups() (all []*setup) {
	for _, l := range c.openLimiters() {
		all = append(all, l.common())
	}
	return all
}

// openCaches returns the caches of the open limiters and keys.
func (c *Client) openCaches() []*leaseCache { return c.caches((*KeyedLimiter).openKeys) }

// caches returns the caches of the open standalone limiters, and those that keysOf selects from
// each open keyed limiter.
func (c *Client) caches(keysOf func(*KeyedLimiter) []*leaseCache) (all []*leaseCache) {
	for _, l := range c.openLimiters() {
		switch l := l.(type) {
		case *leaseCache:
			all = append(all, l)
		case *KeyedLimiter:
			all = append(all, keysOf(l)...)
		}
	}
	return all
}

// openLimiters returns the client's limiters and keyed limiters.
func (c *Client) openLimiters() []openLimiter {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.limiters))
}

// rests reports whether the limiter has nothing to do for a while or, in an outage, knows of it.
func (l *leaseCache) rests(outage bool) (wait time.Duration, rests bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch l.phase {
	case over:
		return maxTickInterval, true
	case resting:
		return l.waitLocked(l.client.scheduler.uptime(), l.clock.now()), true
	case pausing: // a limiter whose budget is missing retries for ever
		deleted := l.holder.Status(l.clock.now()).State == lease.NoBudget
		if l.call == nil && (deleted || l.failure.refused) {
			return maxTickInterval, true
		}
	}
	return maxTickInterval, outage && cmp.Or(l.failure.err, l.lastError(l.clock.now())) != nil
}

// spendAll spends what the limiter holds of a budget and its ancestors, has it ask for more, and
// reports whether it held anything or has no denial yet. Slots are not spent.
func (l *leaseCache) spendAll(name string) (spent bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.layout.HasSlots() || l.closed {
		return false
	}
	now, levels := l.clock.now(), l.layout.Levels()
	first := slices.IndexFunc(levels, func(level budget.Level) bool { return level.Budget == name })
	held, one := make(lease.Cost, len(l.layout.Limits())), make(lease.Cost, len(l.layout.Limits()))
	for i, limit := range l.holder.Status(now).Limits {
		if _, up := levels.Of(i); up >= first {
			held[i], one[i], spent = limit.Live, 1, spent || limit.Live > 0
		}
	}
	l.holder.Admit(now, held)
	pending := !spent && l.holder.Admit(now, one) == lease.Pending // a denied prefetch may not apply
	if !pending {
		l.wantOneLocked() // a prefetch would cancel the pending request
	}
	l.wakeLocked()
	return spent || pending
}

// IdleFor returns for how long no limiter needs a session. A limiter with waiters needs its
// session a tick before its retry time, so that the leader's queue is complete by then.
func (in clientInternals) IdleFor() time.Duration {
	idle := noDeadline
	for _, s := range in.client.setups() {
		if s.reservations.count.Load() > 0 || len(s.heldSlots.all()) > 0 {
			return 0
		}
		idle = min(idle, s.waiters.untilFirstRetry()-maxTickInterval)
	}
	for _, l := range in.client.openCaches() {
		l.mu.Lock()
		waits, retryAfter := l.holder.HasBacklog(), time.Duration(0)
		for _, limit := range l.holder.Status(l.clock.now()).Limits {
			retryAfter = max(retryAfter, limit.RetryAfter)
		}
		if len(l.slots.inUse) > 0 || l.usage.reservations > 0 || l.holder.Owed() != nil {
			idle = 0
		} else if waits {
			idle = min(idle, retryAfter-maxTickInterval)
		}
		l.mu.Unlock()
	}
	return idle
}

// Suspend has limiters close their sessions and pause until Wake. It fails during a request.
func (in clientInternals) Suspend() bool {
	for _, l := range in.client.openCaches() {
		l.mu.Lock()
		if l.call != nil {
			l.mu.Unlock()
			return false
		}
		if l.closed || !l.hasSessionLocked() {
			l.mu.Unlock()
			continue
		}
		request := l.returnCallLocked(l.clock.now()).Request
		l.holder.Reopen()
		request.Done, l.returning = nil, 0 // the limiter is not closing
		l.lost, l.phase, l.resume = true, pausing, noDeadline
		if l.keys == nil {
			l.direct.path.Store(nil)
		}
		l.mu.Unlock()
		_ = l.client.batcher.Attempt(context.Background(), &request) // or else the session expires
	}
	return true
}

// rests reports whether all waiters sleep, and how long it takes until one of them, a reservation
// or a slot needs attention.
func (s *setup) rests() (wait time.Duration, rests bool) {
	wait, rests = maxTickInterval, true
	now := s.clock.now().Mono
	s.waiters.each(func(w *waiter) {
		at := w.wakesAt.Load()
		rests = rests && at != 0 && len(w.wake) == 0
		wait = min(wait, time.Duration(at-now))
	})
	for _, h := range s.heldSlots.all() {
		h.mu.Lock()
		if at := h.renewAt; !h.renewing {
			wait = min(wait, time.Duration(at-now))
		}
		h.mu.Unlock()
	}
	s.reservations.mu.Lock()
	defer s.reservations.mu.Unlock()
	if r := s.reservations.oldest.first(); r != nil {
		wait = min(wait, time.Duration(r.expiresAt-now))
	}
	return max(wait, minTickInterval), rests || s.client.pipeline.Status().Failing
}

// wakeDue wakes the waiters whose timers a moved clock has passed.
func (t *waiters) wakeDue() {
	t.each(func(w *waiter) {
		if w.wakesAt.Load() <= w.queue.of.clock.now().Mono {
			w.signal()
		}
	})
}

// untilFirstRetry returns the shortest retry time of the queues, or 0 if one has no denial. Behind
// a waiter of another process, the retry time is unknown, and the limit's reset time stands in.
func (t *waiters) untilFirstRetry() time.Duration {
	wait := noDeadline
	t.each(func(w *waiter) {
		d := w.queue.denial
		age := time.Duration(w.queue.of.clock.now().Mono - w.queue.deniedAt)
		wait = min(wait, max(0, cmp.Or(d.RetryAfter, d.Quota().Reset)-age))
	})
	return wait
}

func (t *waiters) each(visit func(*waiter)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, q := range t.queues {
		q.each(visit)
	}
}
