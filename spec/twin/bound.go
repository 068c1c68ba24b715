package twin

import (
	"cmp"
	"slices"
	"sort"
)

// Check 4: every account is within its bound, wherever in their spans the credits were spent.
//
//	Safe        == adm <= Limit                  WindowLease: fixed and first-hit windows
//	AnyInterval == Sum(hist, 1..M) <= Limit      SlidingLease
//	AnyInterval == z <= B                        BucketLease
//	AtMostL     == Cardinality(Believes) <= L    SlotLease
//
// All four are one comparison, made at each grant: what counts against the account fits its cap. A
// credit counts from its grant on. The kinds differ only in when it stops: see countsUntil, and
// leak for a bucket. The number of processes appears nowhere.

var boundOf = map[string]string{KindWindow: Safe, KindFirstHit: Safe, KindSliding: AnyInterval,
	KindBucket: AnyInterval, KindSlots: AtMostL}

// checkBound takes the spans of each account in log order. It follows the accounts of charts, if
// there are any, and otherwise all.
func (c *checker) checkBound(charts map[*account]*chartRecorder) {
	// An account has one meter for each choice among the limits that it replaced: see
	// limit.removal.
	meters := map[*account][]meter{}
	metersOf := func(a *account) []meter {
		if meters[a] == nil {
			meters[a] = slices.Repeat([]meter{{limit: a.limit}}, max(1, a.limit.choices))
		}
		return meters[a]
	}
	// A bucket's meters allow its largest burst and rate until it is full. Another one has only the
	// credits since these were last lowered.
	lowered := map[*account]*meter{}
	shard := 0
	for s := range inLogOrder(&c.spans, func(s *span) int64 { return s.order }) {
		a := c.accounts[s.account]
		if a.shard != shard {
			shard = a.shard
			clear(meters)
			clear(lowered)
		}
		inherit(a, s, metersOf)
		if s.outstanding || charts != nil && charts[a] == nil {
			continue
		}
		choices := metersOf(a)
		if s.cancels > 0 {
			for i := range choices {
				choices[i].cancel(s)
			}
			if m := lowered[a]; m != nil {
				m.cancel(s)
			}
			continue
		}
		charts[a].sampleUntil(s.at, choices, s.rate)
		exempt := false
		for i := range choices {
			exempt = choices[i].add(s)
		}
		m := lowest(choices)
		charts[a].sample(m)
		recent := lowered[a]
		if last := cmp.Or(recent, m); s.stated && (s.cap < last.bound || s.rate < last.rate) &&
			a.limit.Kind == KindBucket {
			recent = &meter{limit: a.limit}
			lowered[a] = recent
		}
		if recent != nil {
			recent.add(s)
		}
		if exempt {
			continue
		}
		c.noteUsage(a, s, m)
		switch {
		case s.stated && s.at < c.periodStart-maxSkew: // it was read only for its lease
		case m.counted() > m.bound:
			c.exceeded(a, s, m)
		case recent != nil && recent.counted() > recent.bound:
			c.exceeded(a, s, recent)
		}
	}
}

// inherit counts a span against the limits that replaced its own, if it lasts into their lives
// (Theorem 6, Charges.v). Of limits that were removed together, an admission drew on each, so each
// alone accounts for all admissions. The heir has one meter for each of them. Their spans differ
// only by the uncertainty of their times, so the heir is over its bound only if every meter is.
func inherit(a *account, s *span, metersOf func(*account) []meter) {
	old := a.limit
	for _, heir := range old.heirs {
		if s.last < heir.began && s.cancels == 0 || s.every > 0 {
			return
		}
		if heir.accounts[a.key] == nil {
			continue
		}
		choices := metersOf(heir.accounts[a.key])
		first, step := old.rank, old.removal.size
		if heir.adopts {
			first = 0
		}
		for i := first; i < len(choices); i += step {
			switch {
			case s.outstanding:
				choices[i].bound += s.n // see meter.add
			case s.cancels > 0:
				choices[i].cancel(s)
			default:
				choices[i].count(heir.inheritsUntil(s.last), s)
			}
		}
	}
}

// countsUntil returns when the credits of a span stop counting. The time of a fixed limit is the
// index of its window.
func (l *limit) countsUntil(s *span) int64 {
	switch {
	case s.every > 0:
		return s.last // which includes the period after the share's end
	case l.Kind == KindWindow:
		return s.window + 1
	case l.Kind == KindFirstHit:
		return max(s.window, s.last+1)
	case l.Kind == KindSliding:
		return s.last + l.period
	}
	return s.last // and those of a bucket then count until they are refilled
}

// inheritsUntil is countsUntil for the credits of a replaced limit.
func (l *limit) inheritsUntil(last int64) int64 {
	switch l.Kind {
	case KindWindow:
		n := sort.Search(len(l.windows), func(i int) bool { return l.windows[i].opens > last })
		return int64(n)
	case KindSliding:
		return last + l.period
	}
	return last
}

// meter is what counts against one account.
type meter struct {
	limit *limit
	// counting has the credits that count, ordered by when they stop. total is their sum.
	counting []expiry
	total    load
	// A bucket's credits then leak out at its rate. recorded has only those that clients admitted.
	all, recorded leak
	now           int64
	freed         int64 // the slots that stopped counting exactly at now
	order         int64 // of the latest charge
	bound, rate   int64
	// opening is what is left of the usage that the first grant has stated, beyond what the meter
	// counts. It may end at any time, so it falls with each grant that states less. openingEnds is 0
	// before the first grant.
	opening, openingEnds int64
	// surplus is what credits have cancelled of leases that were returned unspent afterwards. Such a
	// return refunds later charges, until surplusEnds at most.
	surplus, surplusEnds int64
}

type expiry struct {
	until int64
	load
}

// load is n credits, of which clients have recorded admitted. Regional shares among them take
// refill from a bucket's rate, and have nothing to refill afterwards.
type load struct{ n, admitted, shared, refill int64 }

func (m *meter) counted() int64  { return m.total.n + m.all.level + m.opening - m.surplus }
func (m *meter) admitted() int64 { return m.total.admitted + m.recorded.level }

func lowest(choices []meter) *meter {
	m := &choices[0]
	for i := range choices {
		if choices[i].counted() < m.counted() {
			m = &choices[i]
		}
	}
	return m
}

// add counts a span, and reports whether it is exempt from the comparison with the bound.
func (m *meter) add(s *span) (exempt bool) {
	now := s.at
	if m.limit.Kind == KindWindow {
		now = s.window
	}
	if s.order != m.order {
		m.begin(s, now)
	}
	if reusable := m.limit.Kind == KindSlots || s.every > 0; s.n == 0 || reusable && s.last <= now {
		return true // it came back unused
	}
	m.count(m.limit.countsUntil(s), s)
	if s.renewal && s.n <= m.freed {
		m.freed -= s.n
		return true
	}
	return s.trusted || s.exempt
}

// begin takes the terms of a new charge.
func (m *meter) begin(s *span, now int64) {
	if !s.stated {
		m.rate = 0 // the reader has derived the highest one
	}
	m.advance(now, max(m.rate, s.rate))
	m.all.remove(s.gift)
	m.recorded.remove(s.gift)
	// A bucket keeps what it had under a larger burst, or what the leases of a replaced limit may
	// spend. So its terms fall to those of the charge only once it is full, when nothing counts.
	known := m.total.n + m.all.level
	if m.limit.Kind != KindBucket || known == 0 {
		m.bound, m.rate = 0, 0
	}
	m.bound, m.rate, m.order = max(m.bound, s.cap), max(m.rate, s.rate), s.order

	if m.openingEnds == 0 {
		m.opening, m.openingEnds = s.used, now+m.limit.period
		if m.limit.Kind == KindWindow {
			m.openingEnds = now + 1
		}
	}
	m.opening = max(0, min(m.opening, s.used-known))
}

// cancel removes the credits that would count longest. It leaves regional shares.
func (m *meter) cancel(s *span) {
	n := s.cancels
	if n == everything {
		m.opening, m.openingEnds, m.surplus = 0, 0, 0
	}
	for i := len(m.counting) - 1; i >= 0 && n > 0; i-- {
		e := &m.counting[i]
		cancelled := load{n: min(n, e.n-e.shared)}
		cancelled.admitted = max(0, e.admitted-(e.n-cancelled.n))
		e.change(cancelled, -1)
		m.total.change(cancelled, -1)
		n -= cancelled.n
	}
	if surplus := n - m.all.level - m.opening; s.isCredit && surplus > 0 {
		// The returned lease, the time to return it, the later lease and its charge each last for at
		// most a period.
		m.surplus, m.surplusEnds = min(m.surplus+surplus, maxQuantity), s.at+4*m.limit.period
		if m.limit.Kind == KindWindow {
			m.surplusEnds = m.now + 1
		}
	}
	m.all.remove(n)
	m.recorded.remove(n)
}

// With more than maxExpiries entries in a meter, credits stop counting up to 1/maxExpiries of a
// period early, so that they share entries.
const maxExpiries = 1024

func (m *meter) count(until int64, s *span) {
	l := load{n: s.n}
	if s.admitted {
		l.admitted = s.n
	}
	if s.every > 0 {
		l.shared = s.n
		l.refill, _ = mulDiv(s.n, m.limit.period, s.every)
	}
	kind := m.limit.Kind
	if len(m.counting) > maxExpiries && (kind == KindSliding || kind == KindBucket) {
		until -= until % max(1, m.limit.period/maxExpiries)
	}
	i := len(m.counting)
	if i > 0 && m.counting[i-1].until >= until {
		i = sort.Search(i, func(i int) bool { return m.counting[i].until >= until })
	}
	if i == len(m.counting) || m.counting[i].until != until {
		m.counting = slices.Insert(m.counting, i, expiry{until: until})
	}
	m.counting[i].change(l, 1)
	m.total.change(l, 1)
}

func (l *load) change(by load, sign int64) {
	l.n += sign * by.n
	l.admitted += sign * by.admitted
	l.shared += sign * by.shared
	l.refill += sign * by.refill
}

// advance drops the credits that have stopped counting by now, and refills a bucket at a rate.
func (m *meter) advance(now, rate int64) {
	if now != m.now {
		m.now, m.freed = now, 0
	}
	if now >= m.openingEnds {
		m.opening = 0
	}
	if now >= m.surplusEnds {
		m.surplus = 0
	}
	for len(m.counting) > 0 && m.counting[0].until <= now {
		e := m.counting[0]
		m.counting = m.counting[1:]
		m.refill(e.until, rate)
		m.total.change(e.load, -1)
		if e.until == now {
			m.freed += e.n
		}
		if m.limit.Kind == KindBucket {
			m.all.level += e.n - e.shared
			m.recorded.level += e.admitted - e.shared
		}
	}
	m.refill(now, rate)
}

func (m *meter) refill(to, rate int64) {
	m.all.drain(to, rate-m.total.refill, m.limit.period)
	m.recorded.drain(to, rate-m.total.refill, m.limit.period)
}

// leak is the spent credits that a bucket has not refilled by the instant at: level, less
// fraction/period of a credit.
type leak struct{ at, level, fraction int64 }

func (l *leak) drain(to, rate, period int64) {
	if l.level > 0 {
		whole, fraction := mulDiv(to-l.at, rate, period)
		fraction += l.fraction
		l.fraction = fraction % period
		l.remove(whole + fraction/period)
	}
	l.at = max(l.at, to)
}

func (l *leak) remove(n int64) {
	l.level -= n
	if l.level <= 0 {
		l.level, l.fraction = 0, 0
	}
}
