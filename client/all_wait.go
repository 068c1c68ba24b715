package client

import (
	"cmp"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// AdmitAll waits in one queue at a time, and enters each by the time of its first wait. Two limits
// may never have a free credit at the same instant, so a request that returns to a queue keeps its
// reservations of other contended parts as placeholders. Their credits count from when they were
// reserved, so the next attempt exchanges them for new ones, at the head of their queues.

// prepareWait refunds the reservations of a request that is about to wait for p, except for its
// placeholders. It reports whether those reservations may have caused the rejection.
func (j *joint) prepareWait(p *part) (selfDenied bool) {
	p.lapses = p.nextLapses
	returns := p.awaited && p.result.Verdict == Denied && p.isNearFront()
	for i := range j.parts {
		q := &j.parts[i]
		// Under overload, waiters reach the front just before their deadlines. Several parts need
		// several turns, so each gets a head start of four of its own credits, and at most 0.2 s.
		headStart := int64(min(len(j.parts)-1, 1)) * int64(min(4/q.rate(), 0.2)*float64(time.Second))
		q.since = cmp.Or(q.since, q.owner.clock.now().Mono-headStart, 1)
		shared := q.reservation != nil && q.mayShareAccount(p)
		selfDenied = selfDenied || shared
		if !returns || !q.awaited || shared || q.rejects() || !q.isKeptFor(p) {
			q.dropPlaceholder()
		} else if q.reservation != nil && q.result.Verdict == Allowed {
			q.keepPlaceholder(p.wait())
		}
	}
	j.refund()
	return selfDenied
}

// mayShareAccount reports whether p may draw on the account that has rejected denier. The client
// does not know the key templates of ancestors, so any account of one may be shared.
func (p *part) mayShareAccount(denier *part) bool {
	name, keys := denier.result.LimitOf, p.Limiter == nil && denier.Limiter == nil
	if keys && p.owner.budget == name && denier.owner.budget == name {
		return p.account().String() == denier.account().String()
	}
	return p.owner.budget == name ||
		slices.ContainsFunc(p.layout().Levels(), func(l budget.Level) bool { return l.Budget == name })
}

// isNearFront reports whether the earlier waiters in the part's queue need at most one period. This
// bounds the placeholders that an exhausted key keeps in other limits.
func (p *part) isNearFront() bool {
	if l := cmp.Or(p.Limiter, p.Key.lookup()); l != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		ahead, w := make([]budget.Credits, len(l.layout.Limits())), l.queue.first()
		for n := 0; w != nil && w.since <= p.since; n, w = n+1, w.place.after() {
			if addCost(ahead, w.cost, 1); n == maxOvertaken || l.exceededLocked(ahead) >= 0 {
				return false
			}
		}
	}
	return true
}

// isKeptFor reports whether p may have a placeholder while the request waits for other. The part
// whose placeholders have failed less often may, and otherwise the one that fewer requests share:
// a key, or the lower rate. Slots are always kept in the same order, which prevents deadlock.
func (p *part) isKeptFor(other *part) bool {
	if p.lapses != other.lapses && (!other.layout().HasSlots() || !p.layout().HasSlots()) {
		return p.lapses < other.lapses
	}
	a, b := p.account().String(), other.account().String()
	return cmp.Or(min(len(b), 1)-min(len(a), 1), cmp.Compare(p.rate(), other.rate()),
		cmp.Compare(p.owner.budget, other.owner.budget), cmp.Compare(a, b)) < 0
}

// rate returns the lowest rate per second among the part's limits. A slot counts as one a second.
func (p *part) rate() float64 {
	rate := float64(budget.MaxAmount)
	for _, limit := range p.layout().Limits() {
		if limit.Concurrent() {
			limit.Per = time.Second
		}
		rate = min(rate, float64(limit.Amount)/limit.Per.Seconds())
	}
	return rate
}

// keepPlaceholder turns the part's reservation into a placeholder, if that outlasts a wait.
func (p *part) keepPlaceholder(wait time.Duration) {
	r, lifetime := p.reservation, p.owner.reservationLifetime/2
	r.limiter.mu.Lock()
	defer r.limiter.mu.Unlock()
	for i, n := range r.holds.reserved() {
		switch limit := r.holds.layout.Limits()[i]; {
		case limit.Concurrent(): // nothing tells when the awaited slot is released
			lifetime = min(lifetime, limit.MaxTTL()<<min(2*p.lapses, 8))
		case limit.Paced(): // a bucket takes a refund only while the lease lasts: see lease.leaseTTL
			lifetime = min(lifetime, limit.MaxTTL()/4)
		case limit.Refills():
			lifetime = min(lifetime, max(limit.MaxTTL()/32, limit.RefillTime(limit.Burst-n)/8*7))
		default: // the credits stop counting a little more than a period later
			lifetime = min(lifetime, limit.MaxTTL()*5/4)
		}
	}
	if p.nextLapses = p.lapses + 1; wait <= lifetime && r.fitsPlaceholdersLocked() {
		r.placeholder, p.placeholder, p.reservation = true, r, nil
		p.expiry = time.AfterFunc(lifetime, func() { r.refund(&Decision{}) })
	}
}

// fitsPlaceholdersLocked reports whether r would be its limiter's only placeholder, or all of them
// would take at most half of each limit. The rest serves requests that wait for no other limit.
func (r *Reservation) fitsPlaceholdersLocked() bool {
	l, twice, count := r.limiter, make([]budget.Credits, len(r.limiter.layout.Limits())), 0
	for h := l.reservations.first(); h != nil; h = h.place.after() {
		if (h.of == r || h.of.placeholder) && h.layout == l.layout {
			addCost(twice, h.reserved(), 2)
			count++
		}
	}
	return count <= 1 || l.exceededLocked(twice) < 0
}

func (p *part) dropPlaceholder() {
	if p.placeholder != nil {
		p.expiry.Stop()
		p.placeholder.refund(&Decision{})
		p.placeholder = nil
	}
}

// takeSlots gives r the slots of a placeholder, if any. Another process would get released ones.
func (r *Reservation) takeSlots(old *Reservation) {
	r.limiter.mu.Lock()
	defer r.limiter.mu.Unlock()
	if old != nil && old.limiter == r.limiter && old.holds != nil && old.slot != nil &&
		!old.slot.isLost && old.holds.layout == r.limiter.layout { // an edit may have blocked the key
		r.slot, r.noSlots, old.slot = old.slot, true, nil
	}
}

// exchangesLocked reports whether p, which may be nil, has a placeholder of l.
func (p *part) exchangesLocked(l *Limiter) bool {
	return p != nil && p.placeholder != nil && p.placeholder.limiter == l && p.placeholder.holds != nil
}

// restorePlaceLocked moves w, which was just queued for p, ahead of the waiters that arrived after
// its request. With a placeholder, w becomes the head and gets the refund.
func (l *Limiter) restorePlaceLocked(w *waiter, p *part) {
	if l.queue.list.remove(&w.place); p.Request.Wait.waitsForCredits() {
		w.since = p.since // any other part awaits a recall for a time that counts from its arrival
	}
	after, exchanges := l.queue.tail, p.exchangesLocked(l)
	if exchanges || after != nil && after.of.since > p.since {
		after = nil
		for at := l.queue.head; !exchanges && at.of.since <= p.since; at = at.next {
			after = at
		}
	}
	if l.queue.insert(w, &w.place, after); exchanges {
		p.placeholder.refundLocked(&Decision{})
	}
	l.serveLocked()
}
