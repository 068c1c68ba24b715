package ledger

import (
	"cmp"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// Package trace says what each event means. Without Config.Emit, no event is built.

func (l *Limit) emitRoll() {
	if l.ledger.emit != nil {
		l.ledger.emit(trace.Event{Kind: trace.KindRoll, Limit: l.serial, Window: int64(l.window)})
	}
}

// emitLimit reports a new limit.
func (l *Limit) emitLimit() {
	if l.ledger.emit != nil {
		l.ledger.emit(limitEvent(l))
	}
}

// emitChange reports a change of the limit for all keys. Expires is when its override expires, or
// 0.
func (l *Limit) emitChange(expires budget.Instant) {
	if l.ledger.emit != nil {
		ev := limitEvent(l)
		ev.Lapse, ev.TTL = int64(expires), int64(l.ledger.RemainingTTL(l))
		l.ledger.emit(ev)
	}
}

// emitOverride reports a key's override of the limit, if it differs between two settings.
func (l *Limit) emitOverride(key string, old, next *keys.Settings) {
	o := next.Override(l.lineage)
	if l.ledger.emit == nil || o == old.Override(l.lineage) {
		return
	}
	l.ledger.emit(l.overrideEvent(key, o))
}

// overrideEvent returns the event of a key's override, which is nil if the key has lost it.
func (l *Limit) overrideEvent(key string, o *keys.Override) trace.Event {
	ev := limitEvent(l)
	ev.Key, ev.Amount, ev.Blocked, ev.TTL = key, 0, false, int64(l.ledger.RemainingTTL(l))
	if o != nil {
		spec := l.Definition().With(l.resolveOverride(o))
		ev.Amount, ev.Blocked, ev.Lapse = int64(spec.Amount), spec.Blocked, int64(o.Until())
		if !spec.Blocked {
			ev.Burst = tracedBurst(spec)
		}
	}
	return ev
}

func (l *Limit) planEvent(name string, plan planLimit) trace.Event {
	ev := trace.Event{Kind: trace.KindPlan, Limit: l.serial, Plan: name,
		Amount: int64(plan.amount.Amount), Blocked: plan.hasAmount && plan.amount.Amount == 0}
	if ev.Amount > 0 {
		ev.Burst = tracedBurst(l.spec.With(plan.amount))
	}
	return ev
}

// tracedBurst returns the burst that bounds the whole fleet, or 0 if l is not a token bucket.
func tracedBurst(l budget.Limit) int64 {
	if !l.Refills() {
		return 0
	}
	return int64(l.Capacity())
}

func limitEvent(l *Limit) trace.Event {
	ev := trace.Event{Kind: trace.KindLimit, Budget: l.budget, Metric: l.spec.Metric,
		Per: int64(l.spec.Per), Limit: l.serial, Amount: int64(l.spec.Amount), OK: !l.Closed()}
	if l.Closed() {
		ev.Until = int64(l.closedUntil)
	}
	ev.Align, ev.Zone = string(l.spec.Align), l.spec.Zone
	ev.Shares, ev.Blocked, ev.Phase = l.sharing != nil, l.spec.Blocked, int64(l.phase)
	ev.Keyed = l.keyspec.keyed && l.matchesByName()
	if !l.spec.Independent() { // the period describes a fixed window completely
		ev.Shape, ev.Slots, ev.Burst = string(l.spec.Kind), int64(l.spec.Slots), tracedBurst(l.spec)
		ev.Span = int64(l.spec.Span())
	}
	if l.spec.FirstHit {
		ev.Shape = trace.ShapeFirstHit
	}
	return ev
}

// emitRemoved reports that the limit was removed, and for how long its leases may be outstanding.
func (l *Limit) emitRemoved() {
	if l.ledger.emit != nil {
		l.ledger.emit(trace.Event{Kind: trace.KindLimit, Budget: l.budget, Metric: l.spec.Metric,
			Per: int64(l.spec.Per), Limit: l.serial, OK: true, TTL: int64(l.ledger.RemainingTTL(l))})
	}
}

func (ld *Ledger) emitResume(serial uint64, until budget.Instant) {
	if ld.emit != nil {
		ld.emit(trace.Event{Kind: trace.KindResume, Limit: serial, Until: int64(until)})
	}
}

// emitRepayment reports the latest repayment of a debt, as a grant of n credits to its session.
// Expires is 0 unless the charge is timed.
func (l *Limit) emitRepayment(key string, d debt, n budget.Credits, expires budget.Instant) {
	if ld := l.ledger; ld.emit != nil {
		ld.emit(trace.Event{Kind: trace.KindGrant, Session: uint64(d.Session), Seq: d.Seq,
			Lease: uint64(*ld.lastLease), Limit: l.serial, Key: key, Window: int64(l.window),
			Amount: int64(n), TTL: int64(cmp.Or(expires, l.grantExpiry(ld.now)).Sub(ld.now)),
			Timed: expires > 0})
	}
}

// emitDebtEnd reports the end of a debt's session. The closed flag is false if the debt has
// expired.
func (ld *Ledger) emitDebtEnd(id lease.SessionID, closed bool) {
	if ld.emit != nil {
		ld.emit(trace.Event{Kind: trace.KindSessionEnd, Session: uint64(id), OK: closed})
	}
}

func (l *Limit) emitDebtCancelled(key string, n budget.Credits) {
	if l.ledger.emit != nil {
		l.ledger.emit(trace.Event{Kind: trace.KindCredit, Limit: l.serial, Key: key, N: int64(n)})
	}
}

// emitWindowReset reports that a reset has ended key's first-hit window.
func (l *Limit) emitWindowReset(key string) {
	if l.ledger.emit != nil {
		l.ledger.emit(trace.Event{Kind: trace.KindCredit, Limit: l.serial, Key: key, OK: true})
	}
}

// emitCredit reports that key may be granted c.N more credits. The field c.Until is when the charge
// that they cancel stops counting, or 0 if they cancel none.
func (l *Limit) emitCredit(key string, c budget.Out) {
	if l.ledger.emit != nil {
		l.ledger.emit(creditEvent(l, key, c))
	}
}

// emitCreditCorrected reports that a lease's charge was returned or moved to an earlier instant,
// and with it the part c of a credit.
func (l *Limit) emitCreditCorrected(
	key string, id lease.ID, c budget.Out, movedTo budget.Instant,
) {
	if l.ledger.emit != nil {
		ev := creditEvent(l, key, c)
		ev.Lease, ev.Direct, ev.Lapse = uint64(id), id == 0, int64(movedTo)
		l.ledger.emit(ev)
	}
}

func creditEvent(l *Limit, key string, c budget.Out) trace.Event {
	ev := trace.Event{Kind: trace.KindCredit, Limit: l.serial, Key: key, Amount: int64(c.N)}
	if !l.spec.Independent() {
		ev.Until = int64(c.Until)
	}
	return ev
}
