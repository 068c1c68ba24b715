package twin

// This file has the four comparisons of admissions with a limit, and the computation of their
// bounds. Each stands under its formula from spec/tla. The specification has one account with a
// constant limit; the deviations say what the checker uses in its place. placement.go defines the
// time axis of the last three comparisons.

// WindowLease!Safe:
//
//	Safe == adm <= Limit
//
// Deviations:
//   - adm is the sum of the admissions on the leases of one window of one account, less what
//     reservations have refunded. NoCarryOver puts those admissions inside the window.
//   - Limit is the largest bound of any lease of that window: see raiseWindowBound.
//   - In a first-hit limit, the window is that of the key.
func (m *model) checkSafe(g *lease, at *Located) *Violation {
	t := g.account.tally
	if g.timed != nil && g.timed.keyWindow != nil {
		t.Admitted, t.Bound = g.timed.keyWindow.admitted, g.timed.keyWindow.bound
	}
	if t.Admitted <= t.Bound {
		return nil
	}
	fullest := t
	m.report.Fullest = &fullest
	return violated(Safe, []Located{*at, g.accepted.located(), g.granted.located()},
		"%s: clients admitted %s", accountName(t.Budget, t.Key), t.usage(t.Admitted))
}

// WindowLease!Safe, for a fixed window that has replaced other limits (Theorem 6):
//
//	Safe == adm <= Limit
//
// Deviations:
//   - adm also includes old, which was admitted during the window on leases of the replaced limits.
//   - Limit is the same as in checkSafe.
func checkSafeAfterEdit(a *account, old int64) *Violation {
	w, t := a.window, &a.tally
	if t.Admitted+old <= t.Bound {
		return nil
	}
	return violated(Safe, []Located{w.limit.at, w.before[0].limits[0].at},
		"%s: clients admitted %s, %s of that on leases of replaced limits",
		accountName(t.Budget, a.key), t.usage(t.Admitted+old), formatAmount(old, t.Metric))
}

// SlidingLease!AnyInterval and BucketLease!AnyInterval, for the intervals that end with s:
//
//	AnyInterval == Sum(hist, 1..M) <= Limit
//	AnyInterval == z <= B
//
// Deviations:
//   - An admit event covers a span of time. It counts in the intervals that contain all of it.
//   - Admissions from parts and on leases of replaced limits count too.
//   - M is slidingPeriod, and Limit is slidingBound.
//   - z is the least burst that would have allowed the admissions, with the refill of bucketRefill
//     per bucketPeriod. B is bucketBurst at the start of the interval.
func checkAnyInterval(w *watch, s *spend, admitted, bound int64) *Violation {
	if admitted <= bound {
		return nil
	}
	shown := []Located{w.limit.at}
	if s.at != nil {
		shown = []Located{s.at.located(), w.limit.at}
	}
	t := IntervalTally{Metric: w.limit.metric, Kind: w.limit.name, Per: w.limit.per,
		Admitted: admitted, Bound: bound}
	return violated(AnyInterval, shown,
		"%s: clients admitted %s", accountName(w.limit.budget, w.key), t.usage())
}

// SlotLease!AtMostL, at the instant at which the belief b begins:
//
//	AtMostL == Cardinality(Believes) <= L
//
// Deviations:
//   - A holder may have several slots, so held is a sum. It includes slots of replaced limits.
//   - L is slotsBound.
func checkAtMostL(l *limit, b belief, held, bound int64) *Violation {
	if held <= bound {
		return nil
	}
	return violated(AtMostL, []Located{b.g.accepted.located(), b.g.granted.located(), l.at},
		"%s: clients held %s at once; the limit was %s",
		accountName(l.budget, b.g.key), count(held, "slot"), grouped(bound))
}

// leaseBound returns the bound of a lease that is granted to key now: the key's amount, plus what
// an operator has credited to it (Theorem 8).
func (l *limit) leaseBound(key string) int64 { return l.amountOf(key) + l.credited(key) }

// keyWindowBound is leaseBound for key's first-hit window that ends at an instant. The credits of
// earlier windows do not count.
func (l *firstHitLimit) keyWindowBound(key string, ends int64) int64 {
	return l.amountOf(key) + l.creditedAfter(key, ends-1) - l.creditedAfter(key, ends)
}

// priorBound is leaseBound for a lease in a checkpoint. After the amount was lowered, older leases
// may be charged more than the limit has.
func (l *limit) priorBound(key string) int64 {
	if l.name == KindBucket { // resumeBuckets allows for that
		return l.leaseBound(key)
	}
	return l.leaseBound(key) + max(0, -l.kind.left(key))
}

// partsBound is leaseBound for parts, which may be renewed beside such older leases.
func (l *limit) partsBound() int64 { return l.leaseBound("") + max(0, -l.kind.left("")) }

// amountOf returns the amount of key: that of its override or plan, or else the limit's.
func (l *limit) amountOf(key string) int64 { return l.sizeOf(key).amount }

// burstOf is amountOf for the size of key's bucket.
func (l *limit) burstOf(key string) int64 { return l.sizeOf(key).burst }

// credited returns what key may be granted beyond its amount now.
func (l *limit) credited(key string) int64 { return l.creditedAfter(key, l.m.T) }

// raiseWindowBound includes a new lease in the bound of its window. A lowered amount does not
// revoke leases, so the largest bound counts. A bucket's window may also admit what the key's own
// rate and credits add, and what any rate since the window's first grant allows (account.most).
// Tokens that the bucket gains add to the largest burst that the window has had.
func (a *account) raiseWindowBound(g *lease) {
	l := g.limit
	if l.name == KindBucket {
		a.allowRefill(l)
		a.most = max(a.most, l.burstAndRefill(l.burstOf(a.key), l.amountOf(a.key))+l.added[a.key])
	}
	a.tally.Bound = max(a.tally.Bound, l.kind.most(g.bound), a.most)
}

// allowRefill raises a.most if the key's rate is the highest of the window so far. The bucket may
// refill at that rate after it has admitted an earlier, larger burst.
func (a *account) allowRefill(l *limit) {
	if n := l.burstAndRefill(0, l.amountOf(a.key)); n > a.refill {
		a.most, a.refill = a.most+n-a.refill, n
	}
}

// allowTokens raises the bound of key's current window by n tokens that its bucket has gained. They
// add to every burst that the window has had, not only to the one in force.
func (l *bucketLimit) allowTokens(key string, n int64) {
	l.addTokens(key, n)
	if l.current != nil && l.current.byKey[key] != nil {
		l.current.byKey[key].most += n
	}
}

func (l windowLimit) most(amount int64) int64 { return amount }

func (l *bucketLimit) most(amount int64) int64 {
	if l.pace() == 0 {
		return amount
	}
	return l.burstAndRefill(l.burst, amount)
}

// burstAndRefill returns what a full bucket admits in one window.
func (s *shape) burstAndRefill(burst, amount int64) int64 {
	return burst + product(amount, s.span).ceil(s.pace())
}

// bucketPeriod returns the time on the axis in which a bucket is refilled by its amount. In cluster
// time that is pace. In real time it is per, or less if the cluster clock may run faster than pace
// allows for.
func (m *model) bucketPeriod(l *limit) int64 {
	if !m.oneClock() {
		return l.pace()
	}
	return min(l.per, product(l.pace(), million).floor(million+m.report.DriftPPM))
}

// slidingPeriod returns the length on the axis of the closed intervals that a sliding limit bounds.
// In cluster time they are just shorter than pace, after which a part may be reused.
func (m *model) slidingPeriod(l *limit) int64 {
	if !m.oneClock() {
		return l.pace() - clockRounding - 1
	}
	return m.bucketPeriod(l) - m.slack()
}

// slidingBound returns the largest bound of the admissions in an interval.
func slidingBound(interval []windowEntry) (bound int64) {
	for i := range interval {
		bound = max(bound, interval[i].bound)
	}
	return bound
}

// bucketBurst returns what an interval that begins at an instant may admit at once: the burst in
// force, plus the credits that are in effect.
func (j *bucketJudge) bucketBurst(at int64) int64 {
	n := j.rates.at(at).burst
	for _, b := range j.boosts {
		if b.from <= at && at <= b.until {
			n += b.n
		}
	}
	return n
}

// bucketRefill returns what the bucket may gain after a and until b, in credits times the period:
// the refill at the rates in force, plus what was credited.
func (j *bucketJudge) bucketRefill(a, b int64) wide {
	sum := j.rates.refilled(a, b)
	for _, c := range j.boosts {
		if a < c.from && c.from <= b {
			sum = sum.plus(product(c.n, j.per))
		}
	}
	return sum
}

// slotsBound returns the largest bound of the leases of l that are held, or 0 if none is. A renewed
// lease keeps the bound of its predecessor if that is larger.
func slotsBound(l *limit, held map[*lease]bool) (bound int64) {
	for g := range held {
		if g.limit == l {
			bound = max(bound, g.bound)
		}
	}
	return bound
}
