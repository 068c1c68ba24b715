package sim

import (
	"cmp"
	"fmt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/jepsen-lite/sim/directleases"
	"github.com/leased-io/leased/trace"
)

// oracle watches a schedule with what no participant has: the true order of everything. It
// learns of the log from whichever replica applies an index first, and holds every admission
// against the windows that are committed at that true instant, and against all intervals of true
// time that end with it.
type oracle struct {
	drift   int64             // of the schedule, in ppm
	applied uint64            // the highest index seen
	first   bool              // the entry whose events come now was not seen before
	t       int64             // cluster time after it
	limits  map[uint64]*terms // by serial, also after their removal
	used    map[account]*tally
	// leases has every lease at its number less that of the first: the state machine counts
	// them up. Strays has those that are out of this line.
	leases     []claim
	firstLease uint64
	strays     map[uint64]*claim
	direct     directleases.Translator
	regional   *regionalOracle // nil unless the schedule is regional

	stampedAt  int64        // the true instant at which the latest entry was stamped
	lost       *lostCluster // nil unless the cluster was restored from a backup
	removedTTL int64        // see Options.Removed

	parentSince  uint64 // the index after which "b" has always had its parent
	directDebits debits // of the direct decision that is being admitted

	overridden map[overrideID]uint64 // the first limit in which a key had an override

	checksReplacements bool
	successions        map[metricID]succession

	admitted   int64 // credits, less refunds
	violations []string
}

type overrideID struct{ budget, key string }

type account struct {
	serial uint64 // of the limit
	key    string
}

// tally is the books of an account's latest window.
type tally struct {
	account
	limit                            *terms
	window, charged, admitted, bound int64
	seen                             int      // of limit.levels, before the window's first grant
	earlier                          []charge // of a sliding limit, beside charged
	lent, held                       []*lent  // of slots: in the log, and as holders believe
	gifts                            []gift
	extras                           []gift          // what a fixed window keeps of gifts
	firstHit                         *firstHitWindow // the latest; nil after a reset
	intervals
}

// claim is what a lease is good for. One that was never granted has no tally.
type claim struct {
	tally    *tally
	window   int64
	left     int64
	bound    int64           // of its limit when it was granted
	lent     *lent           // of slots
	expiry   int64           // of a timed lease, in cluster time; 0 for any other lease
	index    uint64          // of the entry that granted it
	firstHit *firstHitWindow // nil for other kinds
}

// maxViolations bounds what one schedule reports.
const maxViolations = 10

// reset forgets the last schedule.
func (o *oracle) reset(driftPPM int64) {
	if o.limits == nil {
		o.limits, o.used = map[uint64]*terms{}, map[account]*tally{}
		o.strays = map[uint64]*claim{}
	}
	clear(o.limits)
	clear(o.used)
	clear(o.strays)
	*o = oracle{
		drift: driftPPM, limits: o.limits, used: o.used, strays: o.strays, leases: o.leases[:0],
		successions: map[metricID]succession{}, overridden: map[overrideID]uint64{},
	}
}

func (o *oracle) violate(e *trace.Event, format string, args ...any) {
	if len(o.violations) < maxViolations {
		o.violations = append(o.violations,
			fmt.Sprintf("at %d: ", e.At)+fmt.Sprintf(format, args...))
	}
}

// see takes every event of every recorder, as it happens.
func (o *oracle) see(e *trace.Event) {
	switch e.Kind {
	case trace.KindAdmit:
		if c := o.claim(e.Lease); c == nil || c.lent == nil {
			o.admit(e)
		}
	case trace.KindRefund:
		o.refund(e)
	case trace.KindRepay: // the admission of those who had used what was owed
		o.admit(e)
	case trace.KindEntry: // the other events of the entry follow at once
		o.first = e.Index > o.applied
		if o.first {
			o.applied, o.t = e.Index, e.T
		}
	case trace.KindLimit, trace.KindRoll, trace.KindGrant, trace.KindReturn, trace.KindSpent,
		trace.KindCredit, trace.KindTakeOver, trace.KindParts:
		if o.first {
			o.step(e)
		}
	case trace.KindBatch, trace.KindCharge, trace.KindUnused:
		if o.first {
			o.seeDirect(*e)
		}
	case trace.KindBatchAdmit:
		o.seeDirect(*e)
	}
	if o.regional != nil {
		o.regional.observe(e)
	}
}

// seeDirect judges the charges of direct decisions as leases.
func (o *oracle) seeDirect(e trace.Event) {
	o.direct.Translate(&e, func(e *trace.Event) {
		o.see(e)
		if c := o.claim(e.Lease); e.Kind == trace.KindAdmit && c != nil {
			o.directDebits.add(e, c)
		}
	})
}

func (o *oracle) step(e *trace.Event) {
	switch e.Kind {
	case trace.KindLimit:
		o.limit(e.Limit).learn(e, o.t, o.drift)
		o.trackSuccession(e.Limit)
		if e.From != 0 && e.Key == "" {
			o.limit(e.Limit).tookOver = true
			o.inheritExtras(e)
		}
		if id := (overrideID{e.Budget, e.Key}); e.Key != "" {
			o.overridden[id] = min(e.Limit, cmp.Or(o.overridden[id], e.Limit))
		}
	case trace.KindCredit:
		o.credited(e)
	case trace.KindTakeOver:
		o.restored()
	case trace.KindParts:
		if e.Amount > e.Kept {
			o.checkClosure(e, 0) // only Options.Removed tells of the lost cluster's parts
		}
	case trace.KindRoll:
		if want := o.limit(e.Limit).window(o.t); e.Window != want {
			o.violate(e, "limit %d rolled into window %d in window %d", e.Limit, e.Window, want)
		}
	case trace.KindGrant:
		o.checkClosure(e, e.TTL)
		o.grant(e)
	case trace.KindReturn:
		if c := o.claim(e.Lease); c != nil && c.lent != nil && e.OK {
			c.lent.out -= e.Amount
		} else if c != nil && e.OK {
			if c.expiry == 0 {
				c.tally.uncharge(c.window, e.Amount)
			}
			c.left -= e.Amount
		}
	case trace.KindSpent:
		if c := o.claim(e.Lease); c != nil && e.OK && c.expiry == 0 {
			c.tally.uncharge(c.window, e.Amount)
			c.tally.earlier = append(c.tally.earlier, c.tally.limit.charge(c.window, e.Tick, e.Amount))
		}
	}
}

// grant holds a grant against what is charged. The trace checker and fsm.Check know what a bucket
// has left, and what timed leases are charged. The oracle judges only their admissions.
func (o *oracle) grant(e *trace.Event) {
	t := o.tally(account{e.Limit, e.Key})
	l := t.limit
	if last := o.overridden[overrideID{l.budget, e.Key}]; last != 0 && last < e.Limit {
		l.inherited[e.Key] = cmp.Or(e.Rate, e.Cap) // no event says which overrides a limit inherits
	}
	if l.kind == budget.KindSlots {
		o.lend(e, t)
		return
	}
	c := claim{tally: t, window: e.Window, left: e.Amount, bound: l.of(e.Key), index: o.applied}
	if l.kind == kindFirstHit {
		c.firstHit = o.enterFirstHit(e, t)
	}
	t.turn(e.Window)
	if e.Timed {
		c.expiry = o.t + e.TTL
		l.lastExpiry = max(l.lastExpiry, c.expiry)
	} else {
		t.charged += e.Amount
	}
	o.file(e.Lease, c)
	if t.bound == 0 {
		t.seen = max(0, len(l.levels)-1)
	}
	own := level{l.of(e.Key), l.burst}
	t.bound = max(t.bound, l.most(own))
	for ; t.seen < len(l.levels); t.seen++ { // what it was since has run into it, too
		t.bound = max(t.bound, l.most(l.levels[t.seen]))
	}
	limit := own.amount
	if l.kind == budget.KindBucket {
		limit = l.burst
	}
	if charged := t.charged + t.before(o.t); charged > limit+t.gifted(o.t) {
		o.violate(e, "grant of lease %d: %d charged of %d", e.Lease, charged, limit)
	}
}

// limit is the one of that serial; zero if no event told of it.
func (o *oracle) limit(serial uint64) *terms {
	l := o.limits[serial]
	if l == nil {
		l = &terms{own: map[string]int64{}, inherited: map[string]int64{}}
		o.limits[serial] = l
	}
	return l
}

func (o *oracle) tally(a account) *tally {
	t := o.used[a]
	if t == nil {
		t = &tally{account: a, limit: o.limit(a.serial)}
		o.used[a] = t
	}
	return t
}

// turn goes to a window; another than the last one starts at zero.
func (t *tally) turn(window int64) {
	if t.window != window {
		if t.limit.kind == budget.KindSliding {
			t.earlier = append(t.earlier, t.limit.charge(t.window, lastTick, t.charged))
		}
		t.window, t.charged, t.admitted, t.bound = window, 0, 0, 0
	}
}

// file keeps a claim under its lease's number, and claim finds it: nil if there is none.
func (o *oracle) file(lease uint64, c claim) {
	if len(o.leases) == 0 {
		o.firstLease = lease
	}
	switch at := lease - o.firstLease; {
	case at == uint64(len(o.leases)):
		o.leases = append(o.leases, c)
	case at < uint64(len(o.leases)):
		o.leases[at] = c
	default:
		stray := c
		o.strays[lease] = &stray
	}
}

func (o *oracle) claim(lease uint64) *claim {
	if at := lease - o.firstLease; at < uint64(len(o.leases)) {
		return &o.leases[at]
	}
	return o.strays[lease]
}

// admit is Theorem 1: the lease is of the window that is committed now, and the window's
// admissions stay within its bound; and Theorems 2 and 3, of the intervals that end now.
func (o *oracle) admit(e *trace.Event) {
	c := o.claim(e.Lease)
	if c == nil {
		o.violate(e, "admission on lease %d, which was never granted", e.Lease)
		return
	}
	o.admitted += e.N
	c.left -= e.N
	if c.left < 0 {
		o.violate(e, "lease %d is overspent by %d", e.Lease, -c.left)
	}
	t := c.tally
	o.chargeSuccessor(e, t)
	switch now := t.limit.window(o.t); {
	case c.expiry > o.t && c.firstHit != nil:
		o.admitFirstHit(e, c)
	case c.expiry > o.t:
	case c.expiry > 0:
		o.violate(e, "admission on lease %d, which expired at %d", e.Lease, c.expiry)
		return
	case now != c.window:
		o.violate(e, "admission on lease %d of window %d in window %d", e.Lease, c.window, now)
		return
	default:
		t.turn(c.window)
		t.admitted += e.N
		if t.admitted > t.bound+t.gifted(o.t) {
			o.violate(e, "window %d of limit %d key %q: %d admitted of %d",
				c.window, t.serial, t.key, t.admitted, t.bound)
		}
	}
	if o.regional != nil { // it judges the intervals, with parts and refunds
		return
	}
	if over := t.take(t.limit, e, c.bound, t.gifted(o.t), o.t); over > 0 {
		o.violate(e, "an interval of limit %d key %q: %d too many admitted", t.serial, t.key, over)
	}
}
