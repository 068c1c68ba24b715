package budget

// When the burst of a token bucket changes, its usage stays the same. A larger burst therefore adds
// its difference to the tokens at once. A smaller burst only caps the tokens, so that the key is
// served at its new rate. The usage that the smaller bucket does not show is the excess, and the
// next larger burst deducts it. So lowering and raising a burst adds no tokens.

// BucketSize records the size that the tokens of an Account refer to. It is immutable.
type BucketSize struct {
	// Burst is the bucket's Capacity, and Amount its refill rate.
	Burst  Credits `cbor:"1,keyasint"`
	Amount Credits `cbor:"2,keyasint"`
	// If all usage counted, the bucket would hold Tokens-Excess credits and Parts of one more. That
	// level refills at Rate, the highest rate since the burst was lowered, until it reaches the
	// tokens. From then on all three fields are 0.
	Excess Credits `cbor:"3,keyasint,omitempty"`
	Parts  uint64  `cbor:"4,keyasint,omitempty"`
	Rate   Credits `cbor:"5,keyasint,omitempty"`
	// Rate falls to SlowRate at SlowsAt, unless that is 0: see ScheduleSlowdown.
	SlowsAt  Instant `cbor:"6,keyasint,omitempty"`
	SlowRate Credits `cbor:"7,keyasint,omitempty"`
}

// Resize gives a token bucket another capacity and rate from a.At on. a.Size must be set.
func (a *Account) Resize(burst, amount Credits) {
	if a.Size.Burst == burst && a.Size.Amount == amount {
		return
	}
	s := *a.Size
	if s.Rate == 0 {
		s.Parts = a.Parts
	}
	s.Excess, s.Rate = s.Excess+s.Burst-burst, max(s.Rate, s.Amount, amount)
	if s.Burst, s.Amount = burst, amount; s.SlowsAt > 0 {
		s.SlowRate = max(s.SlowRate, amount)
	}
	if !a.storeSize(s) {
		a.Tokens, a.Parts = max(a.Tokens, min(a.Tokens-s.Excess, MaxAmount-a.Charged())), s.Parts
	}
}

// ScheduleSlowdown prepares a bucket of l for a Resize. If that adds to an excess, the old excess
// keeps its higher rate only until that has made up for it. Otherwise the new excess would refill
// at that rate too, and a key with more usage would end up with more credits.
func (a *Account) ScheduleSlowdown(l Limit, burst, amount Credits) {
	if a.Size == nil || burst >= a.Size.Burst || a.Size.Rate <= max(a.Size.Amount, amount) {
		return
	}
	s, rate := *a.Size, max(a.Size.Amount, amount)
	l.Amount, l.Burst = s.Rate-rate, s.Excess
	at := a.At.Add(l.RefillTime(max(0, s.Excess-1)) - 1) // rounded down, because of Parts
	if s.SlowsAt > 0 {
		at, rate = min(at, s.SlowsAt), min(rate, s.SlowRate)
	}
	s.SlowsAt, s.SlowRate = max(1, at), rate
	a.Size = &s
}

// slowDown applies a slowdown that is due, and returns t or the earlier instant of the next one.
func (a *Account) slowDown(t Instant) Instant {
	switch {
	case a.Size.SlowsAt > a.At:
		return min(t, a.Size.SlowsAt)
	case a.Size.SlowsAt > 0:
		s := *a.Size
		s.Rate, s.SlowsAt, s.SlowRate = min(s.Rate, s.SlowRate), 0, 0
		a.Size = &s
	}
	return t
}

// ReduceExcess deducts n returned credits that did not fit into a lowered burst from the excess.
// They were never spent, so the next larger burst must not count them as usage. It adds no tokens.
func (a *Account) ReduceExcess(n Credits) {
	if n > 0 && a.Size != nil && a.Size.Rate > 0 {
		s := *a.Size
		s.Excess -= n
		a.storeSize(s)
	}
}

// refillWithExcess is refill for a bucket that has an excess. If was is not empty, its first pace
// is in force.
func (a *Account) refillWithExcess(l *Limit, was []Pace, t Instant) {
	s, faster := *a.Size, *l
	if len(was) > 0 { // parts that exceed the lowered rate take the rest from the higher one
		faster.Amount = was[0].Amount
	}
	level, gained := a.Tokens-s.Excess, Account{At: a.At, Parts: s.Parts}
	room := l.Burst - a.Charged() // negative while the leases of a larger burst are outstanding
	faster.Amount, faster.Burst = max(0, faster.Amount+s.Rate-s.Amount), room-level
	gained.refill(&faster, t)
	a.refill(l, t)
	// The charges of replaced limits stop the refill, but the level may have counted them already.
	level = min(room-min(0, l.Burst), level+gained.Tokens)
	s.Excess, s.Parts = a.Tokens-level, gained.Parts
	a.storeSize(s)
}

// storeSize stores s, and reports whether it has an excess.
func (a *Account) storeSize(s BucketSize) bool {
	hasExcess := s.Excess > 0 || s.Excess == 0 && s.Parts < a.Parts
	if !hasExcess {
		s = BucketSize{Burst: s.Burst, Amount: s.Amount}
	}
	a.Size = &s
	return hasExcess
}
