package twin

import (
	"cmp"

	"github.com/leased-io/leased/trace"
)

// The checker trusts a checkpoint. Its charges become opening balances, which never count for
// longer than they do in the cluster. Its leases become grants that cover their later admissions.
// Only format 1 has checkpoints, and this file is frozen.

// timedCharge names the credits of an account that expire at one instant.
type timedCharge struct {
	account *account
	until   int64
}

// timedCharge returns the credits that a lease or an account event belongs to. At a load, the
// leases of an account are summed up, because any of its charges may include them.
func (l *logReader) timedCharge(a *account, e *trace.Event) timedCharge {
	if l.atLoad() {
		return timedCharge{a, 0}
	}
	return timedCharge{a, e.Until}
}

// loadCheckpoint reads the checkpoint that is a replica's current event, and reports whether it was
// complete.
func (l *logReader) loadCheckpoint(r *replica) bool {
	current := map[*limit]int64{}     // the number of each limit's window
	leased := map[timedCharge]int64{} // the leases precede the accounts
	for l.advance(r) && !startsGroup(r.event.Kind) {
		e, lim := &r.event, l.limits[r.event.Limit]
		switch {
		case e.Kind == trace.KindCheckpointEnd:
			return true
		case e.Kind == trace.KindLimit && lim == nil && e.From != 0:
			l.newLimit(e).removed = true
		case e.Kind == trace.KindLimit && lim == nil:
			l.createLimit(e)
			current[l.limits[e.Limit]] = e.Window
		case e.Kind == trace.KindAccount && lim != nil && !lim.removed:
			a := l.account(lim, e.Key)
			l.open(a, e, current[lim], leased[l.timedCharge(a, e)], r.where)
		case e.Kind == trace.KindLease && lim != nil:
			a := l.account(lim, e.Key)
			leased[l.timedCharge(a, e)] += e.Amount
			if !e.Direct {
				l.openLease(a, e, r.where)
			}
		case e.Kind == trace.KindParts && lim != nil:
			l.account(lim, "").peak.gift += e.Amount // the tokens that a release may bring back
		case e.Kind == trace.KindBatch:
			l.prior[grantID{session: e.Session, number: e.Serial | batchBit}] = true
		case e.Kind == trace.KindSession:
			l.openSession(e)
		case e.Kind == trace.KindTakeOver:
			l.takeOver(e)
		case e.Kind == trace.KindMode:
			l.setMode(e)
		default:
			l.edit(e)
		}
	}
	return false
}

// open adds a charge of the checkpoint to an account's opening balance. Of its credits, leased
// are those of leases that the checkpoint lists.
func (l *logReader) open(a *account, e *trace.Event, window, leased int64, where position) {
	lim := a.limit
	s := span{n: e.Amount, last: l.now}
	switch lim.Kind {
	case KindWindow:
		if e.Until != 0 || e.Window != window ||
			lim.Align == "" && window != (l.now+lim.phase)/lim.Per {
			return
		}
	case KindFirstHit:
		if e.OK {
			a.windowEnd = e.Until
			return
		}
	case KindSliding:
		if !l.atLoad() && (e.Until > l.now || e.Until == 0 && e.Window >= window) {
			return // it is still leased, and counts with the lease's admissions
		}
		s.n -= leased // even after a lease has expired, a report may shorten its charge
		s.last = cmp.Or(e.Until, e.Window*lim.span) - 1
	case KindBucket:
		size, exact := a.size()
		if !e.OK && l.atLoad() {
			a.peak.gift += min(e.Amount, leased)
			return
		}
		if !e.OK || !exact {
			a.peak.gift += e.Amount // leased tokens are missing from the bucket, but may come back
			return
		}
		s.n = size.burst - e.Amount - 1
	case KindSlots:
		if !l.atLoad() {
			return // see openLease
		}
		s.n, s.last = s.n-leased, e.Until
	}
	l.order++
	s.charge = charge{terms: a.current, order: l.order, at: l.now, window: e.Until, where: where,
		account: a.index, trusted: true}
	if lim.Kind == KindWindow {
		s.window = lim.windowAt(l.now)
	}
	if s.n > 0 {
		l.addSpan(&s)
	}
}

func (l *logReader) openLease(a *account, e *trace.Event, where position) {
	lim := a.limit
	l.order++
	g := grant{id: grantID{session: e.Session, number: e.Lease}, amount: e.Amount + e.Kept,
		expires: e.Until}
	g.charge = charge{terms: a.current, order: l.order, at: l.now, where: where, account: a.index,
		trusted: true}
	lim.lastExpiry = max(lim.lastExpiry, e.Until)
	s := l.session(e.Session)
	g.lineage, g.durable = l.lineage(l.budgetOf(s, e)).index, s.durable
	l.addLease(s, e.Limit, &g)
}

// refundOpening allows for n credits that came back of a grant from before the checkpoint. The
// limits that replaced the grant's own have counted them too.
func (l *logReader) refundOpening(a *account, n int64) {
	for _, lim := range a.limit.budget.limits {
		if lim == a.limit || a.limit.removed && lim.Metric == a.limit.Metric {
			switch a := l.account(lim, a.key); lim.Kind {
			case KindSlots:
			case KindBucket:
				a.peak.gift += n
			default:
				a.raise(n, l.checkpoint.T+2*lim.period, l.now)
			}
		}
	}
}
