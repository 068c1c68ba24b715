package ledger

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/cow"
)

// The ledger keeps some accounts that no active limit counts: a retired limit's, so that an edit
// can be reverted, and those of a fixed window that has just ended. While more than half of the
// capacity is used, it reclaims the large tables among them (ADR 0053).
//
// A sweep drops the accounts of a retired limit, those with the least usage first. The limit keeps
// one residual charge, which is at least the usage of any dropped key. A later successor counts it
// for every key without an account, so the bound holds even if the limit is created again.

const (
	// The first pass of a sweep drops the keys that have used at most 1/2^firstShift of the amount.
	// Each further pass doubles that, and the last one has no threshold.
	firstShift = 6
	// The residual charge is taken from every new key if the limit returns. So a threshold above
	// 1/2^mildShift applies only to a budget that takes more than one part in hugeParts of the
	// capacity.
	mildShift, hugeParts = 3, 32
)

// Sweep is the progress of the running sweep. The zero value means that there is none.
type Sweep struct {
	Limit uint64 `cbor:"1,keyasint"`
	// Shift is the threshold of this pass: see firstShift.
	Shift int `cbor:"2,keyasint,omitempty"`
	// Cursor is the next hash to visit, and Step the number of hashes that one entry visits.
	Cursor uint64 `cbor:"3,keyasint,omitempty"`
	Step   uint64 `cbor:"5,keyasint,omitempty"`
	// Kept is the memory of the keys that this pass has kept only because of the threshold.
	Kept int64 `cbor:"4,keyasint,omitempty"`
}

// Sweep returns the running sweep, for a snapshot. The caller must append entries until it is zero.
func (ld *Ledger) Sweep() Sweep { return ld.sweep }

// RestoreSweep continues the sweep of a snapshot.
func (ld *Ledger) RestoreSweep(s Sweep) error {
	ld.sweep = s
	return ld.checkSweep()
}

func (ld *Ledger) checkSweep() error {
	s := ld.sweep
	if l := ld.limits[s.Limit]; s != (Sweep{}) && (l == nil || !l.Retired() || s.Shift < 0 ||
		s.Shift > firstShift || s.Cursor >= cow.HashSpace || s.Step > cow.HashSpace || s.Kept < 0) {
		return fmt.Errorf("the sweep %+v is out of range", s)
	}
	return nil
}

func (ld *Ledger) reclaimV9(before budget.Instant, batch int) {
	if ld.isShort() && before/reclaimInterval != ld.now/reclaimInterval {
		for _, l := range ld.limits { // in any order
			l.dropLargePreviousWindow()
		}
		if ld.sweep.Limit == 0 && ld.isShort() {
			ld.startSweep()
		}
	}
	if ld.sweep.Limit != 0 {
		ld.continueSweep(batch)
	}
}

// dropLargePreviousWindow drops the accounts of a fixed window that has ended. Their demand only
// refines the size of leases and the shares of tenants. They also let the limit cover others in an
// edit: see coverageStart.
func (l *Limit) dropLargePreviousWindow() {
	if l.Retired() || !l.spec.Independent() || len(l.past) == 0 || l.past[0] == nil ||
		!l.ledger.isLarge(l.past[0].rows.Bytes()) {
		return
	}
	l.beginDrop()
	l.past, l.droppedUntil = nil, l.windowStart()
	l.endDrop()
	l.recount()
}

// startSweep starts to sweep the largest retired limit that is due.
func (ld *Ledger) startSweep() {
	var largest *Limit
	for _, r := range ld.retired {
		l := r.limit
		if ld.isLarge(l.bytes) && l.keyspec.keyed && r.nextSweep <= ld.now && (largest == nil ||
			cmp.Or(cmp.Compare(l.bytes, largest.bytes), cmp.Compare(l.serial, largest.serial)) > 0) {
			largest = l
		}
	}
	if largest != nil {
		ld.sweep = Sweep{Limit: largest.serial, Shift: firstShift}
	}
}

// continueSweep visits the next range of hashes. The keys are independent, so their order within
// the range does not matter.
func (ld *Ledger) continueSweep(batch int) {
	s, l := &ld.sweep, ld.limits[ld.sweep.Limit]
	r, successors := l.retirement, slices.Collect(l.dependents)
	if r.isPinned(successors) {
		ld.endSweep()
		return
	}
	if s.Step == 0 {
		stored := 0
		for _, t := range l.tables() {
			stored += t.len()
		}
		s.Step = cow.HashSpace * uint64(batch) / uint64(max(batch, stored))
	}
	end := s.Cursor + s.Step
	var keys []string
	for _, t := range l.tables() {
		if t != nil {
			keys = t.rows.AppendRange(keys, s.Cursor, end)
		}
	}
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		switch usage, needed := r.summarize(key, successors); {
		case needed:
		case s.Shift > 0 && usage.N > l.spec.Capacity()>>s.Shift:
			s.Kept += l.keyBytes(key)
		default:
			l.dropKey(key, usage)
		}
	}
	l.recount()
	switch s.Cursor = end; {
	case end < cow.HashSpace:
	case !ld.isLarge(s.Kept), s.Shift <= mildShift && l.budgetMemory.bytes <= ld.capacity/hugeParts:
		ld.endSweep()
	case ld.isShort():
		*s = Sweep{Limit: s.Limit, Shift: s.Shift - 1}
	default: // the next sweep starts when memory is short again
		*s = Sweep{}
	}
}

// endSweep schedules the next sweep of the limit, for what its successors still count. The pause
// grows with the time since it retired, so a limit is swept about 20 times between two edits.
func (ld *Ledger) endSweep() {
	r := ld.limits[ld.sweep.Limit].retirement
	r.nextSweep, ld.sweep = ld.now.Add(max(minSweepPause, ld.now.Sub(r.retiredAt))), Sweep{}
}

// restartSweeps makes the retired limits of a name due for a sweep, because a limit that may have
// counted their accounts has retired.
func (ld *Ledger) restartSweeps(name limitName) {
	for _, l := range ld.retiredByName[name] {
		l.retirement.nextSweep = 0
		if ld.sweep.Limit == l.serial {
			ld.sweep = Sweep{}
		}
	}
}

// isPinned reports whether dropping any account could change what an active limit counts.
func (r *retirement) isPinned(successors []*Limit) bool {
	l := r.limit
	return r.residual.N > 0 && r.isCounted(r.residual.Until, successors) ||
		slices.ContainsFunc(l.ledger.byBudget[l.budget], (*Limit).SharesUsage)
}

// isCounted reports whether any successor counts a charge that ends at u.
func (r *retirement) isCounted(u budget.Instant, successors []*Limit) bool {
	now := r.limit.now()
	return slices.ContainsFunc(successors, func(l *Limit) bool {
		end := u
		if l.spec.Refills() && r.limit.spec.Timed() && u < r.retiredAt { // appendTimed may round up
			end = min(r.limit.leaseExpiry(u-1), r.retiredAt)
		}
		return l.chargeExpiresAt(min(end, l.predecessorOf(r).lastChargeEnd()), now) > now
	})
}

// summarize returns key's usage as one charge. It also reports whether the account is needed,
// because a lease is outstanding or a successor counts it.
func (r *retirement) summarize(key string, successors []*Limit) (usage budget.Out, needed bool) {
	uncovered := *r // a covered lease can still be returned
	uncovered.coveredFrom = 0
	p := predecessor{retirement: &uncovered}
	for _, c := range append(p.charges(key), p.deficit(key)) {
		if c.N > 0 {
			usage = budget.Out{Until: max(usage.Until, c.Until), N: min(usage.N+c.N, budget.MaxAmount)}
		}
	}
	if a, _ := r.limit.findAccount(key); a != nil && a.Size != nil {
		return usage, true // a charge cannot express its excess
	}
	return usage, usage.Until > r.limit.now() || usage.N > 0 && r.isCounted(usage.Until, successors)
}

// keyBytes returns the memory of key's accounts in all windows.
func (l *Limit) keyBytes(key string) (n int64) {
	for _, t := range l.tables() {
		if row, ok := t.findRow(key); ok {
			n += t.rows.RowBytes(row)
		}
	}
	return n
}

// dropKey removes key's accounts from a retired limit, and raises the residual charge to its usage.
func (l *Limit) dropKey(key string, usage budget.Out) {
	r := l.retirement
	r.residual = budget.Out{Until: max(r.residual.Until, usage.Until), N: max(r.residual.N, usage.N)}
	r.total = nil
	for age, t := range l.tables() {
		row, ok := t.findRow(key)
		if !ok {
			continue
		}
		a := t.rows.Read(row, new(budget.Account))
		l.counters.dropped += a.Charged()
		if age == 0 {
			l.writtenOff = max(0, l.writtenOff-a.Used)
		}
		if age == 0 || !l.spec.Independent() {
			l.releaseAccount(t.creators[key])
		}
		t.removeRow(key, row)
	}
}

// residualFor returns the charge that stands for key's usage if its account may have been dropped.
func (p predecessor) residualFor(key string) budget.Out {
	if p.residual.N == 0 || p.limit.stores(key) {
		return budget.Out{}
	}
	return p.residual
}
