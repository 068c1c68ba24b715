package fsm

import (
	"iter"
	"slices"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// A credit never edits charges, because sessions may still return, report or settle the leases
// behind them. It adds an offset instead, which is subtracted from the account's charges. Each part
// of an offset ends when the charge that it cancels stops counting, and follows that charge if a
// session returns or shortens it. So no lease is credited twice.

// offset is what was credited to one account. It is immutable once it is in the offsetTable.
type offset struct {
	Limit uint64 `cbor:"1,keyasint"`
	Key   string `cbor:"2,keyasint,omitempty"`
	// Window is the window of a fixed window limit that the offset applies to, and Extra is what that
	// window may grant beyond its amount.
	Window budget.Window  `cbor:"3,keyasint,omitempty"`
	Extra  budget.Credits `cbor:"4,keyasint,omitempty"`
	// Cancelled and Counted divide the charges of the leases up to Lease, by the instant at which they
	// stop counting. In a fixed window that instant is never.
	Cancelled budget.Charges `cbor:"5,keyasint,omitzero"`
	Counted   budget.Charges `cbor:"6,keyasint,omitzero"`
	Lease     lease.ID       `cbor:"7,keyasint,omitempty"`
	// Expires is when the offset is removed, unless its fixed window is still open then.
	Expires budget.Instant `cbor:"8,keyasint"`
}

// offsetOf returns key's offset, or nil.
func (l *limit) offsetOf(key string) *offset {
	if l.offsets == nil {
		return nil
	}
	e := l.offsets.byAccount[accountOf{l.serial, key}]
	if e == nil || l.Independent() && e.Window != l.window {
		return nil
	}
	return e.offset
}

// credited returns what is subtracted from key's charges at t.
func (l *limit) credited(key string, t budget.Instant) budget.Credits {
	o := l.offsetOf(key)
	if o == nil {
		return 0
	}
	return min(o.Extra+o.Cancelled.After(t), budget.MaxAmount-l.forKey(key).Bound())
}

// offsetCharges returns key's offset as negative charges, which make a bucket larger until they
// end. It includes those that have ended, since the account may not be advanced that far.
func (l *limit) offsetCharges(key string) (list []budget.Out) {
	if o := l.offsetOf(key); o != nil {
		for _, c := range o.Cancelled.List {
			list = append(list, budget.Out{Until: c.Until, N: -c.N})
		}
	}
	return list
}

// editOffset returns a copy of key's offset, or a new one, for storeOffset. The copy lacks what has
// ended, so a bucket is advanced first.
func (s *State) editOffset(l *limit, key string) *offset {
	o := offset{Limit: l.serial, Key: key}
	if old := l.offsetOf(key); old != nil {
		s.advanceBucket(l, key)
		o = *old
		o.Cancelled.Expire(s.t)
		o.Counted.Expire(s.t)
		o.Cancelled, o.Counted = o.Cancelled.Clone(), o.Counted.Clone()
	}
	return &o
}

// storeOffset replaces the offset of an account, and removes it if nothing is credited any more.
func (s *State) storeOffset(l *limit, o *offset) {
	if o.Expires = o.Cancelled.Last(); l.Independent() {
		o.Window, o.Expires = l.window, l.end()
	}
	if o.Extra+o.Cancelled.Sum > 0 {
		s.offsets.put(l, o)
	} else {
		s.offsets.remove(accountOf{o.Limit, o.Key})
	}
}

// advanceBucket advances key's token bucket to the present and returns it for writing. It returns
// nil for other kinds, and if key has no account.
func (s *State) advanceBucket(l *limit, key string) *budget.Account {
	if !l.Refills() || l.addsAccount(key) {
		return nil
	}
	return l.writable(key, s.t)
}

// addExtra lets key's fixed window grant up to n more credits, and returns how many.
func (s *State) addExtra(l *limit, key string, n budget.Credits) budget.Credits {
	n = min(n, budget.MaxAmount-l.forKey(key).Bound()-l.credited(key, s.t))
	if n > 0 {
		o := s.editOffset(l, key)
		o.Extra += n
		s.storeOffset(l, o)
		s.emitCredit(l, key, budget.Out{N: n})
	}
	return n
}

// bucketRoom returns how many tokens key's bucket can hold beside its outstanding leases.
func (l *limit) bucketRoom(a *budget.Account, key string, t budget.Instant) budget.Credits {
	return max(0, l.forKey(key).Burst-l.chargedBefore(a, key, t)-a.Charged())
}

// refillBucket refills up to most of the tokens that key has spent, and returns how many.
func (s *State) refillBucket(l *limit, key string, most budget.Credits) budget.Credits {
	a := l.present(key, s.t)
	room := l.bucketRoom(&a, key, s.t)
	if last := len(l.paces) - 1; last >= 0 && l.paces[last].Until == s.t {
		// A burst that was raised at this instant may be lowered again without leaving a pace.
		room -= max(0, l.Burst-l.paces[last].Burst)
	}
	n := min(most, max(0, room-a.Tokens))
	if n > 0 {
		s.openBucket(l, key).Tokens += n
		s.emitCredit(l, key, budget.Out{N: n})
	}
	return n
}

// openBucket returns key's bucket for writing, and creates it if necessary: see refuseCredit.
func (s *State) openBucket(l *limit, key string) *budget.Account {
	if l.addsAccount(key) {
		s.accounts++
	}
	return l.writable(key, s.t)
}

// cancelCharges cancels up to most of key's charges, the latest first, and returns how many.
func (s *State) cancelCharges(l *limit, key string, most budget.Credits) budget.Credits {
	return s.cancelInOrder(l, key, most, slices.Backward)
}

// cancelInOrder is cancelCharges in another order of the charges, which are listed oldest first.
func (s *State) cancelInOrder(
	l *limit, key string, most budget.Credits, order func([]budget.Out) iter.Seq2[int, budget.Out],
) (sum budget.Credits) {
	charges := l.countingAt(key, s.t)
	if most == 0 || charges.Sum == 0 {
		return 0
	}
	if l.Refills() {
		s.openBucket(l, key)
	}
	o := s.editOffset(l, key)
	o.Counted, o.Lease = budget.Charges{}, s.last.Lease
	most = min(most, max(0, charges.Sum-o.Cancelled.Sum-o.Extra))
	for _, c := range order(charges.List) {
		counted := max(0, c.N-o.Cancelled.At(c.Until))
		n := min(counted, most-sum)
		if n > 0 {
			sum += n
			o.Cancelled.Add(c.Until, n)
			s.emitCredit(l, key, budget.Out{Until: c.Until, N: n})
		}
		if counted > n {
			o.Counted.Add(c.Until, counted-n)
		}
	}
	s.storeOffset(l, o)
	if a := s.advanceBucket(l, key); a != nil {
		a.Tokens = max(a.Tokens, min(a.Tokens+sum, l.bucketRoom(a, key, s.t)))
	}
	return sum
}

// countingAt returns key's charges that count at t, including those of retired limits, by the
// instant at which they stop counting. It ignores the offset.
func (l *limit) countingAt(key string, t budget.Instant) (charges budget.Charges) {
	add := func(until budget.Instant, n budget.Credits) {
		if until > t && n > 0 {
			charges.Add(until, n)
		}
	}
	a := l.present(key, t)
	switch {
	case l.Independent():
		add(never, a.Used+l.inherited(&a, key))
		return charges
	case l.Refills():
		charges = a.Timed.Clone()
		add(l.end(), a.Used)
	default:
		for until, n := range l.frees(a, key) {
			add(until, n)
		}
	}
	for _, c := range l.inheritedAfter(key, l.countsFrom(t)) {
		if !l.Refills() {
			c.Until = l.counts(c.Until, t)
		}
		add(c.Until, c.N)
	}
	return charges
}

// inheritedAfter returns key's charges in retired limits that end after an instant.
func (l *limit) inheritedAfter(key string, from budget.Instant) []budget.Out {
	return l.inheritedCharges(func(b predecessor) []budget.Out {
		return slices.DeleteFunc(b.charges(key), func(c budget.Out) bool { return c.Until <= from })
	})
}

// offsetsAt reports whether retry times of key's sliding window or bucket depend on an offset.
func (l *limit) offsetsAt(key string, t budget.Instant) bool {
	return l.credited(key, t) > 0 && !l.Independent()
}

// creditedOpensAt is opensAt for a sliding window or a bucket with an offset.
func (l *limit) creditedOpensAt(
	a *budget.Account, key string, need budget.Credits, t budget.Instant,
) budget.Instant {
	ends := slices.DeleteFunc(l.offsetCharges(key), func(c budget.Out) bool { return c.Until <= t })
	if l.Refills() {
		return l.correctedRefillAt(*a, key, need, append(ends, l.inheritedAfter(key, t)...))
	}
	left := l.forKey(key).Amount - l.chargedBefore(a, key, t) - a.Charged()
	if left >= need {
		return l.end()
	}
	net := l.countingAt(key, t)
	for _, c := range ends {
		net.Add(c.Until, c.N)
	}
	for _, c := range net.List {
		if left += c.N; left >= need {
			return c.Until
		}
	}
	return net.Last()
}
