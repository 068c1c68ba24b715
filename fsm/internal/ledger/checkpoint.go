package ledger

import (
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/trace"
)

// This file describes the ledger in the events of a checkpoint: see spec/trace-format.md.

// DescribeLimits emits all limits by serial number, with their plans, overrides and parts.
func (ld *Ledger) DescribeLimits(emit trace.Sink) {
	for _, serial := range slices.Sorted(maps.Keys(ld.limits)) {
		ld.limits[serial].describe(emit)
	}
}

func (l *Limit) describe(emit trace.Sink) {
	ev := limitEvent(l)
	ev.Window, ev.Lapse = int64(l.window), int64(l.defaultOverride.Until())
	ev.Expires, ev.KeyRates = int64(max(l.timedUntil, l.extendedUntil)), l.rates.Fill > 0
	ev.Off, ev.Timed, ev.Stamp = int64(l.rebase.Shift), l.rebase.Pinned, int64(l.rebase.Start)
	if r := l.retirement; r != nil {
		ev.From, ev.T, ev.Template = r.lastSerial, int64(r.retiredAt), l.keyspec.text
		ev.Until, ev.Expires = int64(r.leaseExpiry), int64(r.lastLeaseExpiry())
	}
	emit(ev)
	for _, name := range slices.Sorted(maps.Keys(l.plans)) {
		if plan := l.plans[name]; plan.hasAmount {
			emit(l.planEvent(name, plan))
		}
	}
	l.describeOverrides(emit)
}

// describeOverrides emits the limit's overrides of single keys, with the amounts as they were set.
func (l *Limit) describeOverrides(emit trace.Sink) {
	if l.settings == nil || l.settings.Overrides(l.lineage) == 0 {
		return
	}
	for key, settings := range l.settings.After("") {
		if o := settings.Override(l.lineage); o != nil {
			ev := l.overrideEvent(key, o)
			emit(trace.Event{Kind: trace.KindLimit, Limit: l.serial, Key: key, Amount: ev.Amount,
				Burst: ev.Burst, Blocked: ev.Blocked, Lapse: ev.Lapse, Own: int64(o.Amount()),
				Per: int64(o.Per())})
		}
	}
}

// DescribeAccounts emits the tombstones, and the charges, credits, debts and parts of all limits.
func (ld *Ledger) DescribeAccounts(emit trace.Sink) {
	for _, t := range slices.SortedFunc(slices.Values(ld.tombstoneItems()), tombstoneItem.compare) {
		emit(trace.Event{Kind: trace.KindAccount, Budget: t.Budget, Metric: t.Metric,
			Until: int64(t.Until)})
	}
	for _, serial := range slices.Sorted(maps.Keys(ld.limits)) {
		l := ld.limits[serial]
		for age, tbl := range l.tables() {
			for key, a := range tbl.all() {
				l.describeAccount(emit, key, a, age)
			}
		}
		for _, key := range slices.Sorted(maps.Keys(l.debts)) {
			d := l.debts[key]
			emit(trace.Event{Kind: trace.KindSession, Session: uint64(d.Session), Budget: l.budget,
				Limit: serial, Key: key, Seq: d.Seq, N: int64(d.N), Amount: int64(l.overspendOf(d))})
		}
		for session, held := range l.parts.Leases() {
			emit(trace.Event{Kind: trace.KindParts, Session: session, Limit: serial,
				Amount: int64(held.Size), Per: int64(held.Period), Until: int64(held.Until)})
		}
	}
	for _, stored := range slices.SortedFunc(ld.offsets.list.All(), compareOffsets) {
		if l := ld.limits[stored.Limit]; l != nil && l.retirement == nil {
			l.describeCredits(emit, stored.Key)
		}
	}
}

// describeAccount emits what counts of an account in the table of the window age before the
// current one.
func (l *Limit) describeAccount(emit trace.Sink, key string, a *budget.Account, age int) {
	charge := trace.Event{Kind: trace.KindAccount, Limit: l.serial, Key: key}
	if l.spec.Refills() && l.retirement == nil {
		current := l.advanceAccount(key, a, age, l.now())
		a, age = &current, 0
		emit(trace.Event{Kind: trace.KindAccount, Limit: l.serial, Key: key, OK: true,
			Amount: int64(a.Tokens), N: int64(a.Parts)})
	}
	if l.spec.FirstHit && a.At > l.now() {
		emit(trace.Event{Kind: trace.KindAccount, Limit: l.serial, Key: key, OK: true,
			Until: int64(a.At)})
	}
	expiring := a.Timed.Unpacked()
	switch {
	case l.spec.Concurrent():
		expiring = a.Out
	case a.Used > 0 && age <= l.spec.TrailingWindows():
		for tick := range budget.Ticks {
			if n := a.UsedIn(tick); n > 0 {
				ev := charge
				ev.Window, ev.Amount = int64(l.window)-int64(age), int64(n)
				if l.spec.TrailingWindows() > 0 {
					ev.Tick = int64(tick)
				}
				emit(ev)
			}
		}
	}
	for _, out := range expiring {
		if out.N > 0 && out.Until.Add(l.spec.CountsAfterExpiry()) > l.now() {
			charge.Until, charge.Amount = int64(out.Until), int64(out.N)
			emit(charge)
		}
	}
	if r := a.Timed.Rounding(); r.Until > 0 && l.retirement == nil {
		emit(l.roundingEvent(key, r))
	}
}

func (l *Limit) describeCredits(emit trace.Sink, key string) {
	o := l.offsetOf(key)
	if o == nil {
		return
	}
	for _, c := range append([]budget.Out{{N: o.Extra}}, o.Cancelled.List...) {
		if c.N > 0 {
			emit(creditEvent(l, key, c))
		}
	}
}

// DescribeLease returns the event of a lease, without its session and key.
func (ld *Ledger) DescribeLease(ls Lease) trace.Event {
	ev := trace.Event{Kind: trace.KindLease, Lease: uint64(ls.ID), Limit: ls.Limit,
		Window: int64(ls.Window), Amount: int64(ls.Amount), Kept: int64(ls.Unreturned),
		Timed: ls.Timed(), Until: int64(max(ls.Until, ls.Expires))}
	switch l := ld.limits[ls.Limit]; {
	case l == nil || ev.Until > 0:
	case ls.Window != l.window && l.spec.Align == "":
		ev.Until = int64(l.endOf(ls.Window))
	case ls.Window != l.window:
		ev.Until = int64(ld.now)
	case l.retirement != nil:
		ev.Until = int64(l.retirement.leaseExpiry)
	default:
		ev.Until = int64(l.untimedExpiry(ld.now))
	}
	return ev
}
