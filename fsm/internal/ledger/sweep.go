package ledger

import (
	"cmp"
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/accounttable"
	"github.com/leased-io/leased/fsm/internal/cow"
)

// The sweep visits every account from time to time, a few of them in each log entry. It applies the
// latest edit, and drops the account if it is idle. While memory is short, it also drops the usage
// that only a revert of an edit would count (ADR 0053).
//
// An account that is neither used nor swept between two edits skips the first one. It was granted
// nothing under that edit, so the bound holds.

const (
	// A table is swept once in its limit's period, but within these bounds. The pause of a large
	// table doubles after each pass that drops less than 1/usefulPart of it.
	minPause, maxPause = time.Second, time.Hour
	usefulPart         = 8
	// An entry visits up to maxBatches batches if a pass would otherwise last longer than its pause.
	maxBatches = 16
	// passCost is the number of visits that a pass costs even if it has no keys.
	passCost = 8

	// A table is large if it takes more than one part in largeParts of the capacity. While memory is
	// short, the ledger looks for large tables every reclaimInterval, and sweeps those of removed
	// limits every minSweepPause.
	largeParts      = 1024
	reclaimInterval = budget.Instant(time.Second)
	minSweepPause   = time.Minute
)

// tableSweep is the schedule and the progress of a table's sweep.
type tableSweep struct {
	// Due is when the current or next pass begins. It is 0 if the table is empty.
	Due budget.Instant `cbor:"1,keyasint,omitempty"`
	// Cursor is the next hash to visit, and Dropped the number of accounts that the pass has dropped.
	Cursor  uint64 `cbor:"2,keyasint,omitempty"`
	Dropped int    `cbor:"3,keyasint,omitempty"`
	// Ended is when the last pass ended, Kept how many accounts it left, and Pause the time after it.
	Ended budget.Instant `cbor:"4,keyasint,omitempty"`
	Kept  int            `cbor:"5,keyasint,omitempty"`
	Pause time.Duration  `cbor:"6,keyasint,omitempty"`
	// DropsHistory is true once memory was short during the pass. The pass of an active limit then
	// drops history until its end, or else new keys would find the budget full of it again.
	DropsHistory bool `cbor:"7,keyasint,omitempty"`
}

// Before orders tables by the time of their next pass, and then by age.
func (t *lineageTable) Before(other *lineageTable) bool {
	return cmp.Or(cmp.Compare(t.sweep.Due, other.sweep.Due), cmp.Compare(t.id, other.id)) < 0
}

// SetHeapIndex implements cow.HeapItem.
func (t *lineageTable) SetHeapIndex(i int) { t.heapIndex = i }

func (t *lineageTable) usualPause() time.Duration {
	spec := &t.owner.spec
	return min(max(accountLimit(spec, 0).Per, minPause), maxPause)
}

// sweepBy makes the next pass begin no later than at.
func (t *lineageTable) sweepBy(at budget.Instant) {
	heap, at := &t.owner.ledger.sweeps, max(1, at)
	switch {
	case t.sweep.Due == 0:
		t.sweep.Due = at
		heap.Push(t)
	case at < t.sweep.Due:
		t.sweep.Due = at
		heap.Fix(t.heapIndex)
	}
}

// restartSweep begins a pass now, after an edit. The pass continues at its cursor, so frequent
// edits starve no keys.
func (t *lineageTable) restartSweep() {
	if t.Len() > 0 {
		t.sweep.Pause = 0
		t.sweepBy(t.owner.now() - budget.Instant(min(1, t.sweep.Cursor))) // see endPass
	}
}

// noteGrowth is called for each new account. A table that has doubled ends a long pause.
func (t *lineageTable) noteGrowth() {
	if t.sweep.Due == 0 || t.Len() == 2*t.sweep.Kept {
		t.sweepBy(t.owner.now().Add(t.usualPause()))
	}
}

// freeMemory begins a pass if memory is short and the table may have history to drop: after a
// window has ended, and regularly if the limit was removed.
func (l *Limit) freeMemory() {
	switch {
	case !l.ownsTable() || !l.ledger.isShort() || !l.ledger.isLarge(l.bytes):
	case l.Retired() && l.table.sweep.Ended > l.retirement.retiredAt:
		l.table.sweepBy(max(l.now(), l.table.sweep.Ended.Add(minSweepPause)))
	case l.Retired() || l.table.sweep.Ended < l.windowStart():
		l.table.sweepBy(l.now())
	}
}

// Sweeping reports whether a pass is due or unfinished. Each entry continues it, so the caller must
// append entries until it is false.
func (ld *Ledger) Sweeping() bool {
	return ld.sweep.Limit != 0 || len(ld.sweeps) > 0 && ld.sweeps[0].sweep.Due <= ld.now
}

// Reclaim does one step of the sweep, in which it visits about batch keys. Call it after Expire.
// Before is the time of the previous entry.
func (ld *Ledger) Reclaim(before budget.Instant, batch int) {
	if !ld.usesAccounts {
		ld.reclaimV9(before, batch)
		return
	}
	if ld.isShort() && before/reclaimInterval != ld.now/reclaimInterval {
		for _, l := range ld.limits { // in any order
			l.freeMemory()
		}
	}
	ld.sweepAccounts(ld.now.Sub(before), batch)
}

// reclaimAfterRoll counts a limit's new tables, and frees a full budget as soon as its window ends.
func (l *Limit) reclaimAfterRoll() {
	if l.recount(); l.ledger.isShort() {
		l.dropLargePreviousWindow()
	}
	if l.spec.Independent() {
		l.freeMemory()
	}
}

// sweepAccounts visits about batch accounts of the tables that are due. Elapsed is the time since
// the previous entry.
func (ld *Ledger) sweepAccounts(elapsed time.Duration, batch int) {
	for left := batch; left > 0 && len(ld.sweeps) > 0 && ld.sweeps[0].sweep.Due <= ld.now; {
		t := ld.sweeps[0]
		rows, pause := t.Len()+t.sweep.Dropped, t.usualPause()
		paced := rows / int(max(1, pause/max(1, elapsed)))
		visits := min(max(left, paced), maxBatches*batch)
		end := min(t.sweep.Cursor+cow.HashSpace*uint64(visits)/uint64(max(1, rows))+1, cow.HashSpace)
		t.sweep.DropsHistory = t.sweep.DropsHistory && !t.owner.Retired() ||
			ld.isShort() && ld.isLarge(t.owner.bytes)
		for row := range t.Range(t.sweep.Cursor, end) {
			t.owner.sweepAccount(row, t.sweep.DropsHistory)
			left--
		}
		t.owner.recount()
		t.sweep.Cursor, left = end, left-passCost
		if end < cow.HashSpace && t.Len() > 0 {
			return
		}
		t.endPass(batch)
	}
}

func (l *Limit) sweepAccount(row int32, dropsHistory bool) {
	t, key := l.table, l.table.Key(row)
	spec := l.ownLimit(key)
	r := &l.ledger.spare
	if stored := t.Read(row, r); stored != r {
		stored.CopyTo(r)
	}
	serial, limit, hadBalance := r.Serial, r.Limit, r.Debt+r.Extra.Sum > 0
	l.updateRow(r, &spec, r.RequestAmount, l.now())
	switch {
	case l.canDrop(r, dropsHistory):
		l.releaseAccount(r.Creator)
		t.Remove(row)
		t.sweep.Dropped++
	case r.Serial != serial || r.Limit != limit || hadBalance:
		t.Put(key, row, r)
	}
}

// canDrop reports whether an account that is up to date may be dropped.
func (l *Limit) canDrop(r *accounttable.Row, dropsHistory bool) bool {
	switch {
	case r.Limit.Held > 0: // a bucket counts parts as spent when they end
		return false
	case r.Idle():
		return dropsHistory && r.Holders == 0 || r.Holders|r.PrevHolders == 0 && r.Tenants == nil
	case !dropsHistory || r.Open.Sum+r.Extra.Sum+r.Debt > 0 || r.LastReset.NextLease > 0:
		return false
	}
	return l.Retired() || r.Holders == 0 && r.Used() == 0 && (!l.spec.FirstHit || r.Window.End == 0)
}

// endPass schedules the next pass, unless the table is empty.
func (t *lineageTable) endPass(batch int) {
	ld, s := t.owner.ledger, t.sweep
	ld.sweeps.Remove(t.heapIndex)
	t.sweep = tableSweep{}
	if t.Len() == 0 {
		if r := t.owner.retirement; r != nil {
			r.nextGC = min(r.nextGC, ld.now+1)
			ld.retired.Fix(r.heapIndex)
		}
		return
	}
	pause := t.usualPause()
	if t.Len() > batch && s.Dropped < t.Len()/usefulPart {
		pause = min(max(pause, 2*s.Pause), maxPause)
	}
	t.sweep = tableSweep{Ended: ld.now, Kept: t.Len(), Pause: pause}
	if s.Due < t.owner.edited { // the pass began before the edit, and has missed some accounts
		pause = 1
	}
	t.sweepBy(ld.now.Add(pause))
}

// checkTables verifies that every account is well formed and counted, and will be swept.
func (ld *Ledger) checkTables() error {
	var all accounttable.Totals
	var buf accounttable.Row
	scheduled := 0
	for _, l := range ld.limits {
		t := l.table
		if t != nil && t.owner == nil && t.Len() > 0 || t != nil && !l.Retired() && t.owner != l {
			return fmt.Errorf("limit %d has the accounts of another one", l.serial)
		}
		if !l.ownsTable() {
			continue
		}
		if s := t.sweep; (s.Due > 0) != (t.Len() > 0) || s.Cursor >= cow.HashSpace || s.Dropped < 0 ||
			s.Due > 0 && ld.sweeps[t.heapIndex] != t || t.Totals() != t.Recount() || l.edited > ld.now {
			return fmt.Errorf("the %d accounts of limit %d have the totals %+v and the sweep %+v",
				t.Len(), l.serial, t.Totals(), s)
		}
		scheduled += min(1, t.Len())
		all.Debts, all.Credited = all.Debts+t.Totals().Debts, all.Credited+t.Totals().Credited
		for row := range int32(t.Len()) {
			if err := t.Read(row, &buf).Check(); err != nil {
				return fmt.Errorf("limit %d key %q: %w", l.serial, t.Key(row), err)
			}
		}
	}
	if scheduled != len(ld.sweeps) || all != ld.totals {
		return fmt.Errorf("%d tables have the totals %+v, and %d with %+v are counted",
			scheduled, all, len(ld.sweeps), ld.totals)
	}
	return nil
}
