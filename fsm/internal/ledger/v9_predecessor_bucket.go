package ledger

import (
	"cmp"
	"slices"

	"github.com/leased-io/leased/budget"
)

// A token bucket that replaces other limits is smaller by each of their charges until that charge
// ends, and refills from then on. From version 7 on, this includes charges that ended before the
// bucket was created, and what a retired bucket had not refilled yet. So an edit does not fill it.

// effectiveRates returns keyRateHistory with each burst reduced by the charges of retired limits,
// and raised by credits. The bucket thus does not refill what those leases may still spend. Parts
// reduce both the burst and the rate.
func (l *Limit) effectiveRates(key string) []budget.Pace {
	return l.effectiveRatesOf(key, l.keyRateHistory(key))
}

// effectiveRatesOf is effectiveRates for a caller that has the key's history.
func (l *Limit) effectiveRatesOf(key string, history []budget.Pace) []budget.Pace {
	if len(l.predecessors) == 0 && l.offsetOf(key) == nil || !l.spec.Refills() {
		if l.load != nil {
			return l.ratesWithParts(key, history)
		}
		return history
	}
	spec := l.ForKey(key)
	charges := append(l.bucketCharges(key), l.offsetCharges(key)...)
	slices.SortFunc(charges, func(c, d budget.Out) int { return cmp.Compare(c.Until, d.Until) })
	var ends []budget.Instant
	for _, c := range charges {
		ends = append(ends, c.Until)
	}
	for _, p := range history {
		ends = append(ends, p.Until)
	}
	slices.Sort(ends)
	ends = slices.Compact(ends)
	rates, charged := make([]budget.Pace, len(ends)), budget.Credits(0)
	for idx, end := range slices.Backward(ends) {
		rate := budget.Pace{Until: end, Amount: spec.Amount, Burst: spec.Capacity()}
		if i := slices.IndexFunc(history, func(p budget.Pace) bool { return p.Until >= end }); i >= 0 {
			rate.Amount, rate.Burst = history[i].Amount, history[i].Burst
		}
		for last := len(charges) - 1; last >= 0 && charges[last].Until >= end; last-- {
			charged, charges = min(charged+charges[last].N, budget.MaxAmount), charges[:last]
		}
		rate.Burst -= charged
		if l.offsets != nil && l.ledger.rules.BucketRepairs {
			rate.Burst = min(rate.Burst, budget.MaxAmount)
		}
		rates[idx] = rate
	}
	if l.load != nil {
		return l.ratesWithParts(key, rates)
	}
	return rates
}

// bucketCharges returns the charges of retired limits that drain key's bucket.
func (l *Limit) bucketCharges(key string) []budget.Out {
	covering, coveredUntil := l.coveringBucket(key)
	earlier := func(p predecessor) []budget.Out {
		if p.lastSerial >= covering {
			return nil
		}
		return slices.DeleteFunc(p.drainingCharges(key, l.created, 0),
			func(c budget.Out) bool { return c.Until <= coveredUntil })
	}
	outstanding := budget.Credits(0) // at the covering account's last use, so a part of its deficit
	if covering > 0 {
		for _, c := range l.mergeInherited(earlier) {
			outstanding = min(outstanding+c.N, budget.MaxAmount)
		}
	}
	return l.mergeInherited(func(p predecessor) []budget.Out {
		switch {
		case p.lastSerial < covering:
			return earlier(p)
		case p.limit.serial == covering:
			return p.drainingCharges(key, l.created, outstanding)
		}
		return p.drainingCharges(key, l.created, 0)
	})
}

// drainingCharges returns key's charges and deficit for a bucket that was created at an instant.
// Counted is the part of the deficit that the bucket counts as charges of earlier limits.
func (p predecessor) drainingCharges(
	key string, created budget.Instant, counted budget.Credits,
) (list []budget.Out) {
	for _, c := range p.windowCharges(key) {
		if c.Until <= created && p.generation == 0 {
			continue
		}
		if c.Until < p.leaseExpiry && !p.limit.spec.Concurrent() {
			c.Until-- // the last instant at which a settled or direct charge can be spent
		}
		list = append(list, c)
	}
	if c := p.deficit(key); c.N > counted {
		list = append(list, budget.Out{Until: min(c.Until, p.lastChargeEnd()), N: c.N - counted})
	}
	return p.appendTimed(list, key)
}

// coveringBucket returns the serial number of the newest retired bucket in which key has an account
// that is as large as its present one, or 0. That account's deficit includes the charges of earlier
// limits up to its last use, so they must not count twice.
func (l *Limit) coveringBucket(key string) (serial uint64, lastUse budget.Instant) {
	for _, p := range l.predecessors {
		if !l.matchesByName() || !p.limit.spec.Refills() || p.generation == 0 || p.coveredFrom > 0 {
			continue
		}
		a, _ := p.limit.findAccount(key)
		if a != nil && p.limit.serial > serial && p.limit.burstOfAccount(a) >= l.ForKey(key).Capacity() {
			serial, lastUse = p.limit.serial, a.At
		}
	}
	return serial, lastUse
}

// appendTimed appends key's charges of timed leases. Those that had ended when the limit retired
// are merged by window, since every request of the bucket sorts the list. That delays the refill,
// so with Rules.NamedAccounts a key's own bucket keeps exact ends. The retired account holds only
// the leases that were open at its last use, so an idle key's list is no longer than a busy one's.
func (p predecessor) appendTimed(list []budget.Out, key string) []budget.Out {
	byWindow := p.templateChanged || !p.limit.spec.Refills() || !p.limit.ledger.rules.NamedAccounts
	for _, c := range p.timedCharges(key) {
		if byWindow && c.Until < p.retiredAt {
			c.Until = min(p.limit.leaseExpiry(c.Until-1), p.retiredAt)
		}
		c.Until = min(c.Until, p.lastChargeEnd())
		if last := len(list) - 1; last >= 0 && list[last].Until == c.Until {
			list[last].N += c.N
		} else {
			list = append(list, c)
		}
	}
	return list
}

// deficit returns what key's retired bucket had spent and not yet refilled when it was last used.
func (p predecessor) deficit(key string) budget.Out {
	if p.templateChanged {
		return p.totalDeficit
	}
	a, _ := p.limit.findAccount(key)
	return p.deficitOf(a)
}

// deficitOf returns the deficit of an account, which may be nil. Only buckets have one.
func (r *retirement) deficitOf(a *budget.Account) budget.Out {
	if a == nil || r.generation == 0 || !r.limit.spec.Refills() {
		return budget.Out{}
	}
	burst := r.limit.burstOfAccount(a)
	if r.limit.missedDrain(a) {
		return budget.Out{Until: r.limit.rates.DrainedAt, N: burst}
	}
	return budget.Out{Until: a.At, N: max(0, burst-a.Tokens-a.Charged())}
}

// sumDeficits returns the deficits of all keys as one charge.
func (r *retirement) sumDeficits() (sum budget.Out) {
	for _, tbl := range r.limit.tables() {
		for _, a := range tbl.all() {
			if c := r.deficitOf(a); c.N > 0 {
				sum = budget.Out{Until: max(sum.Until, c.Until), N: min(sum.N+c.N, budget.MaxAmount)}
			}
		}
	}
	return sum
}

// initialTokens returns what parts and the charges of retired limits leave of key's full bucket.
func (l *Limit) initialTokens(key string) budget.Credits {
	tokens := max(0, l.ForKey(key).Capacity()-l.partsCharged(l.created))
	for _, c := range l.bucketCharges(key) {
		tokens = max(0, tokens-c.N)
	}
	return tokens
}

// successor is a token bucket that counts the charges of a retired limit, with one key's account.
type successor struct {
	limit   *Limit
	account *budget.Account
	// initialTokens and inherited are the limit's values before the charge is reduced.
	initialTokens, inherited budget.Credits
}

// isSuccessorOf reports whether the limit counts the charges of a retired limit per key.
func (l *Limit) isSuccessorOf(old *Limit) bool {
	return slices.ContainsFunc(l.predecessors, func(p predecessor) bool {
		return p.retirement == old.retirement && !p.templateChanged
	})
}

// advanceSuccessors advances key's accounts in the token buckets that succeed the retired limit l.
// Call it before a charge of l is reduced. Accounts that do not exist yet need no update.
func (l *Limit) advanceSuccessors(key string) (successors []successor) {
	for _, other := range l.ledger.byBudget[l.budget] {
		if !other.spec.Refills() || !other.isSuccessorOf(l) {
			continue
		}
		if a, _ := other.findAccount(key); a != nil {
			a = other.writableAccount(key, l.now())
			successors = append(successors,
				successor{other, a, other.initialTokens(key), other.inheritedTotal(a, key)})
		}
	}
	return successors
}

// refill adds n returned credits to the bucket, up to its capacity.
func (s successor) refill(key string, n budget.Credits) {
	capacity := s.limit.ForKey(key).Capacity() - s.account.Charged() -
		s.limit.inheritedTotal(s.account, key) - s.limit.partsCharged(s.account.At)
	s.account.Tokens = max(s.account.Tokens, min(s.account.Tokens+s.refund(key, n), capacity))
}

// refund returns how many of n credits that were returned to a retired limit reach the bucket: as
// many as it would have started with in addition. So a refund that comes back through several
// limits of a generation counts once. Where a charge has ended, because another limit covers it,
// the bucket may have refilled it already, and gets only what it cannot have refilled.
func (s successor) refund(key string, n budget.Credits) budget.Credits {
	if last := s.limit.predecessors[len(s.limit.predecessors)-1]; last.generation == 0 {
		return n // all of them retired before version 7
	}
	l := s.limit
	gained := l.initialTokens(key) - s.initialTokens
	outstanding := min(gained, s.inherited-l.inheritedTotal(s.account, key))
	if len(l.keyRateHistory(key)) > 0 { // its rate or size has changed since
		return outstanding
	}
	refilled := l.ForKey(key).Advance(budget.Account{At: l.created}, nil, 0, s.account.At)
	return max(outstanding, gained-refilled.Tokens-budget.Credits(min(1, refilled.Parts)))
}
