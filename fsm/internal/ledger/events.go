package ledger

import (
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/trace"
)

// Package trace says what each event means. Without Config.Emit, no event is built.

func (l *Limit) emitRoll() {
	if l.ledger.emit != nil {
		l.ledger.emit(trace.Event{Kind: trace.KindRoll, Limit: l.serial, Window: int64(l.window)})
	}
}

// Describe emits the limit and its plans, for the preamble of a trace file.
func (l *Limit) Describe(emit trace.Sink) {
	ev := limitEvent(l)
	ev.Lapse = int64(l.defaultOverride.Until())
	emit(ev)
	for _, name := range slices.Sorted(maps.Keys(l.plans)) {
		if plan := l.plans[name]; plan.hasAmount {
			emit(l.planEvent(name, plan))
		}
	}
}

// emitLimit reports a new limit. From is the limit whose accounts it has taken over, or 0.
func (l *Limit) emitLimit(from uint64) {
	if l.ledger.emit != nil {
		ev := limitEvent(l)
		ev.From, ev.Inherits = from, l.table == nil && l.ledger.rules.RetiredLimits
		l.ledger.emit(ev)
	}
}

// emitChange reports a change of the limit for all keys. Expires is when its override expires, or
// 0.
func (l *Limit) emitChange(expires budget.Instant) {
	if l.ledger.emit != nil {
		ev := limitEvent(l)
		ev.Lapse = int64(expires)
		l.ledger.emit(ev)
	}
}

// emitOverride reports a key's override of the limit, if it differs between two settings.
func (l *Limit) emitOverride(key string, old, next *keys.Settings) {
	o := next.Override(l.lineage)
	if l.ledger.emit == nil || o == old.Override(l.lineage) {
		return
	}
	ev := limitEvent(l)
	ev.Key, ev.Amount, ev.Blocked = key, 0, false
	if o != nil {
		spec := l.Definition().With(l.resolveOverride(o))
		ev.Amount, ev.Blocked, ev.Lapse = int64(spec.Amount), spec.Blocked, int64(o.Until())
		if !spec.Blocked {
			ev.Burst = tracedBurst(spec)
		}
	}
	l.ledger.emit(ev)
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

// emitRemoved reports that the limit was removed.
func (l *Limit) emitRemoved() {
	if l.ledger.emit != nil {
		l.ledger.emit(trace.Event{Kind: trace.KindLimit, Budget: l.budget, Metric: l.spec.Metric,
			Per: int64(l.spec.Per), Limit: l.serial, OK: true})
	}
}

func (ld *Ledger) emitResume(serial uint64, until budget.Instant) {
	if ld.emit != nil {
		ld.emit(trace.Event{Kind: trace.KindResume, Limit: serial, Until: int64(until)})
	}
}

// creditEffect is what a credit or a reset did to an account.
type creditEffect struct {
	cancelled budget.Credits // of the latest charges
	debt      budget.Credits // cancelled
	gift      budget.Credits // added to Terms.Gift
	reset     bool           // no earlier charge counts any more, and a first-hit window has ended
}

func (l *Limit) emitCredit(key string, c creditEffect) {
	if l.ledger.emit != nil && c != (creditEffect{}) {
		l.ledger.emit(trace.Event{Kind: trace.KindCredit, Limit: l.serial, Key: key,
			Amount: int64(c.cancelled), N: int64(c.debt), Gift: int64(c.gift), OK: c.reset})
	}
}

// EmitOverrides traces the overrides that differ between the old and next settings of a key.
func (ld *Ledger) EmitOverrides(name, key string, old, next *keys.Settings) {
	for _, l := range ld.byBudget[name] {
		l.emitOverride(key, old, next)
	}
}
