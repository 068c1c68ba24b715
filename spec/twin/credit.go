package twin

import (
	"slices"

	"github.com/leased-io/leased/trace"
)

// An operator may reset or credit an account. Its bound is then the amount plus what was credited
// (Theorem 8, Credited.v). A credit is an offset that ends with a fixed window, or with the charges
// that it cancels. The checker takes the size of a credit from the trace, and verifies that a
// sliding window or a bucket is never credited more than it is charged.

// credits are what was credited to the accounts of a limit.
type credits struct {
	offsets map[string]*expiries // by key; those of a fixed window end at never
	added   map[string]int64     // by key: the tokens that a bucket has gained in this window
}

// creditedAfter returns key's offset that lasts beyond an instant.
func (c *credits) creditedAfter(key string, t int64) (sum int64) {
	if x := c.offsets[key]; x != nil {
		for _, part := range x.list {
			if part.at > t {
				sum += part.n
			}
		}
	}
	return sum
}

func (c *credits) offset(key string) *expiries {
	if c.offsets == nil {
		c.offsets = make(map[string]*expiries)
	}
	if c.offsets[key] == nil {
		c.offsets[key] = &expiries{}
	}
	return c.offsets[key]
}

func (c *credits) addTokens(key string, n int64) {
	if c.added == nil {
		c.added = make(map[string]int64)
	}
	c.added[key] += n
}

// forgetCredits forgets the credits that have ended, after the limit has entered another window.
func (l *limit) forgetCredits() {
	l.added = nil
	for key, x := range l.offsets {
		if x.drop(l.m.T); x.sum == 0 || l.name == KindWindow {
			delete(l.offsets, key)
		}
	}
}

// credit is the event of a reset or a credit, or of a correction of one.
func (m *model) credit(e *trace.Event) *Violation {
	l, isCorrection := m.limits[e.Limit], e.Lease != 0 || e.Direct
	// A staged restore brings back what is unspent of the credits of fixed windows.
	restored := l != nil && m.successor.restoring && l.name == KindWindow && e.N == 0 &&
		!isCorrection
	if l == nil || l.name == KindSlots || l.empty() && !restored {
		return refuse("Credit", "Limit", "limit %d is not in force, is closed, or has slots", e.Limit)
	}
	if v := m.rolled(l); v != nil {
		return v
	}
	if k, is := l.kind.(*firstHitLimit); is && e.OK {
		k.of(e.Key).open = nil
		return nil
	}
	until, o := e.Until, m.owing[accountOf{l.serial, e.Key}]
	if l.name == KindWindow {
		until = never
	}
	// The reset of a full bucket credits 0, and only cancels its excess.
	zeroOK := l.name == KindBucket && m.version >= resizesBuckets && until == 0 && !isCorrection
	if e.Amount < 0 || e.N < 0 || max(e.Amount, e.N) > mostCredits || e.Amount+e.N == 0 && !zeroOK ||
		e.Amount > 0 && until <= m.T && (until != 0 || l.name != KindBucket) ||
		e.N > 0 && (o == nil || e.N > o.total()) {
		return refuse("Credit", "Amount", "key %q of limit %d cannot be credited %d until %d, with %d "+
			"of its debt", e.Key, l.serial, e.Amount, e.Until, e.N)
	}
	if v := l.kind.present(m, e.Key); v != nil {
		return v
	}
	if l.name == KindBucket {
		m.used.bucketCredits++
	}
	if isCorrection {
		return m.correctCredit(l, e, until)
	}
	if e.N > 0 {
		n := o.overspend.reduce(e.N)
		o.least, o.most = max(0, o.least-n), o.most-n
	}
	if until > 0 {
		l.offset(e.Key).add(until, e.Amount)
	}
	if b, is := l.kind.(*bucketLimit); is {
		b.gain(e.Key, e.Amount, until)
	}
	if !m.isReplacement(l) { // an edit repeats the credits of the limit that it replaces
		m.report.Credited += e.Amount + e.N
	}
	return l.creditedOnce("Credit", e.Key)
}

// isReplacement reports whether the current entry has put l in the place of another limit.
func (m *model) isReplacement(l *limit) bool {
	return l.began == m.T && slices.ContainsFunc(m.entry.removed, func(old *limit) bool {
		return old.budget == l.budget && old.metric == l.metric
	})
}

// correctCredit withdraws or shortens a credit, because the charge that it cancelled was returned
// or shortened. It postpones the credit if that charge was rounded.
func (m *model) correctCredit(l *limit, e *trace.Event, until int64) *Violation {
	has := l.creditedAfter(e.Key, until-1) - l.creditedAfter(e.Key, until)
	rounded := e.Lapse > until && e.Lapse == l.roundedEnd(e.Key, until)
	if e.Amount > has || e.N != 0 || e.Lapse < 0 || e.Lapse >= until && !rounded {
		return refuse("Credit", "Corrected", "%d credits of key %q move from %d to %d; limit %d has "+
			"credited %d until then", e.Amount, e.Key, e.Until, e.Lapse, l.serial, has)
	}
	l.offset(e.Key).add(until, -e.Amount)
	if e.Lapse > 0 {
		l.offset(e.Key).add(e.Lapse, e.Amount)
		return nil
	}
	if b, is := l.kind.(*bucketLimit); is {
		b.lose(e.Key, e.Amount)
	}
	m.report.Credited = max(0, m.report.Credited-e.Amount) // the credit may precede the period
	return nil
}

// creditedOnce checks that an offset cancels no more than is charged. The checker does not know all
// charges of a limit that has replaced another one or was resumed.
func (l *limit) creditedOnce(action, key string) *Violation {
	n, charged := l.credited(key), int64(0)
	if n == 0 || l.isLate() {
		return nil
	}
	switch k := l.kind.(type) {
	case *slidingLimit, *firstHitLimit:
		charged = l.amountOf(key) + n - k.left(key)
	case *bucketLimit:
		charged = k.bucket(key).out.sum
	default:
		return nil
	}
	if n > charged {
		return refuse(action, "Credited", "key %q of limit %d is credited %d, and charged only %d",
			key, l.serial, n, charged)
	}
	return nil
}

// gain adds n tokens to key's bucket. They cancel a charge until an instant, unless that is 0.
func (l *bucketLimit) gain(key string, n, until int64) {
	b := l.bucket(key)
	b.tokens = b.tokens.plus(product(n, l.pace()))
	if b.excess != (wide{}) { // a reset cancels it, and the trace does not tell a reset from a credit
		b.excess = wide{}
		l.markInexact(b)
	}
	l.allowExtra(key, n, until)
}

// allowExtra raises the bounds of key's bucket by n credits, which may be leased until an instant.
func (l *bucketLimit) allowExtra(key string, n, until int64) {
	l.allowTokens(key, n)
	w := l.watches.of(l.limit, key)
	w.newest = max(w.newest, l.windowAt(max(l.m.T, until)))
	w.judge.(*bucketJudge).boost(l.m, n, max(0, until-l.m.T))
}

// lose takes n tokens from key's bucket, as far as it has them.
func (l *bucketLimit) lose(key string, n int64) {
	b := l.bucket(key)
	b.due = 0
	if b.tokens = b.tokens.minus(product(n, l.pace())); b.tokens.hi < 0 {
		b.tokens = wide{}
	}
}

// boost is n tokens that a bucket has gained no earlier than from, on the axis. An interval that
// begins before until may admit that many more.
type boost struct{ from, until, n int64 }

// boost notes that the bucket gains n tokens with the current entry, and that leases which they
// stand for may be spent for a while after it.
func (j *bucketJudge) boost(m *model, n, lasts int64) {
	from, to := m.stampedBetween()
	drift := scale(min(lasts, never), min(2*m.report.DriftPPM, million), million)
	b := boost{from, to + j.slack + min(lasts, never) + drift, n}
	j.boosts = append(j.boosts, b)
	if j.any && b.from <= j.last && j.start <= b.until { // it may precede what was judged already
		j.over = j.over.minus(product(n, j.per))
	}
}
