package ledger

import (
	"math"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/account"
	"github.com/leased-io/leased/fsm/internal/accounttable"
)

// This file brings a stored account up to date: it applies the edits, calendar windows and parts
// since its last use. In its functions, spec is the key's own limit, and amount is that of the
// request, or 0.

// anyLease is a lease ID that no reset ignores.
const anyLease = math.MaxUint64

// accountLimit returns the limit of an account, without parts. Sliding windows and token buckets
// get the period with the margin for clock drift.
func accountLimit(spec *budget.Limit, amount budget.Credits) account.Limit {
	l := account.Limit{Amount: spec.Amount, Per: spec.Per}
	switch {
	case spec.Kind == budget.KindBucket:
		l.Kind, l.Per, l.Burst = account.Bucket, spec.RefillPeriod(), spec.Capacity()
		return l
	case spec.Kind == budget.KindSlots:
		l.Kind = account.Slots
		return l
	case spec.Kind == budget.KindSliding:
		l.Kind, l.Per = account.Sliding, spec.Memory()
	case spec.FirstHit:
		l.Kind = account.FirstHit
	}
	if amount != 0 {
		l.Amount = min(l.Amount, amount)
	}
	return l
}

// withParts returns the limit of an account with what parts take from it at t.
func (l *Limit) withParts(limit account.Limit, t budget.Instant) account.Limit {
	limit.Held, limit.HeldRate = 0, 0
	if l.load != nil {
		step := l.loadAt(t)
		limit.Held, limit.HeldRate = step.Charged, step.Refill
	}
	return limit
}

// accountWindow returns the current window of a fixed window limit.
func (l *Limit) accountWindow() account.Window {
	switch {
	case l.spec.Align != "":
		return account.Window{Start: l.started, End: l.expectedWindowEnd()}
	case l.spec.Kind == budget.KindWindow:
		return account.Window{Start: l.windowStart(), End: l.windowEnd()}
	}
	return account.Window{}
}

// initRow makes r the account of a key that has none, at t.
func (l *Limit) initRow(
	r *accounttable.Row, spec *budget.Limit, amount budget.Credits, t budget.Instant,
) {
	r.Init(l.withParts(accountLimit(spec, amount), t), l.accountWindow(), t)
	r.Serial, r.Holders, r.PrevHolders, r.Tenants = l.serial, 0, 0, nil
	r.RequestAmount, r.Creator = 0, 0
	l.drainRow(r)
}

// isCurrent reports whether updateRow would not change r.
func (l *Limit) isCurrent(
	r *accounttable.Row, spec *budget.Limit, amount budget.Credits, t budget.Instant,
) bool {
	return r.At == t && r.Serial == l.serial &&
		r.Limit == l.withParts(accountLimit(spec, amount), t) &&
		(l.spec.Align == "" || r.Window == l.accountWindow())
}

// updateRow advances a stored account to t, which is in the limit's window.
func (l *Limit) updateRow(
	r *accounttable.Row, spec *budget.Limit, amount budget.Credits, t budget.Instant,
) {
	if l.Retired() { // no limit reads the account, so it only ages
		r.Advance(l.retirement.retiredAt)
		l.editRow(r, r.Limit)
		r.Advance(t)
		r.Holders, r.PrevHolders, r.Tenants = 0, 0, nil
		return
	}
	if l.isCurrent(r, spec, amount, t) {
		return
	}
	l.rollDemand(r)
	missedDrain := r.At < l.rates.OpenedAt
	// While the account was idle, it had the amount of its last request.
	idle := accountLimit(spec, r.RequestAmount)
	if r.Serial != l.serial || r.Limit.Amount != idle.Amount || r.Limit.Burst != idle.Burst ||
		r.Limit.Per != idle.Per {
		if r.Serial == l.serial && l.edited >= l.started {
			l.alignRow(r)
		}
		r.Advance(l.edited)
		r.Edit(l.withParts(idle, r.At), l.accountWindow())
		r.Serial = l.serial
	}
	l.alignRow(r)
	for l.load != nil && l.load.At(r.At).Until <= t {
		r.Advance(l.load.At(r.At).Until)
		l.editRow(r, idle)
	}
	r.Advance(t)
	if amount != r.RequestAmount || l.load != nil || r.Limit.Held+r.Limit.HeldRate > 0 {
		l.editRow(r, accountLimit(spec, amount))
	}
	if missedDrain {
		l.drainRow(r)
	}
}

// editRow gives an account other amounts, and the parts that count at its time.
func (l *Limit) editRow(r *accounttable.Row, limit account.Limit) {
	if limit = l.withParts(limit, r.At); limit != r.Limit {
		r.Edit(limit, r.Window)
	}
}

// alignRow moves the account of an aligned limit into the current calendar window.
func (l *Limit) alignRow(r *accounttable.Row) {
	if l.spec.Align == "" {
		return
	}
	// A leap ends a window early, but only once none of the limit's own leases is in use (K2).
	if r.At < l.started && l.inheritedUntil <= l.started && r.Open.After(l.started) > 0 {
		r.Return(account.Lease{ID: anyLease, End: r.At + 1}, 0, r.Open.Sum, r.At)
	}
	r.Align(l.accountWindow())
}

// drainRow leaves a token bucket at most what it has refilled since the leases of a lost cluster
// ended: see bucket_drain.go.
func (l *Limit) drainRow(r *accounttable.Row) {
	if l.rates.DrainedAt == 0 || l.rates.DeferDrain || r.Limit.Kind != account.Bucket {
		return
	}
	var drained account.Account
	drained.Init(r.Limit, account.Window{}, min(l.rates.DrainedAt, r.At))
	drained.Overrun(drained.Left())
	drained.Advance(r.At)
	if excess := r.Left() - drained.Left(); excess > 0 {
		r.Overrun(excess)
	}
}

// rollDemand moves an account's holders and tenants into the limit's window.
func (l *Limit) rollDemand(r *accounttable.Row) {
	if r.Serial != l.serial {
		r.Holders, r.PrevHolders, r.Tenants = 0, 0, nil
		return
	}
	if r.Holders|r.PrevHolders == 0 && r.Tenants == nil {
		return
	}
	age := l.windowsSince(r.At)
	if age == 0 {
		return
	}
	r.Holders, r.PrevHolders = 0, r.Holders
	if age > 1 {
		r.PrevHolders = 0
	}
	if l.sharing == nil || r.Tenants == nil {
		r.Tenants = nil
		return
	}
	r.Tenants.SmoothDemand(l.spec)
	for ; age > 0 && r.Tenants != nil; age-- {
		r.Tenants = r.Tenants.Next(l.spec)
	}
}

// windowsSince returns how many of the limit's windows have begun after t.
func (l *Limit) windowsSince(t budget.Instant) int64 {
	switch {
	case l.spec.Align == "":
		return int64(l.window - l.windowAt(t))
	case t >= l.started:
		return 0
	}
	return 1 + int64(l.started.Sub(t)/(l.spec.Per+l.spec.Per/16)) // a month may be longer than Per
}
