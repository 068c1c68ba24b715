package ledger

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/accounttable"
	"github.com/leased-io/leased/fsm/internal/keys"
)

// lineageTable has the accounts of a limit and of the limits that it has replaced. An edit gives
// the table to the new limit, and visits no account: each one is edited when it is next used, or
// when the sweep reaches it.
type lineageTable struct {
	accounttable.Table
	id uint64 // the serial number of its first limit
	// owner is the latest of its limits. If that has retired, the table is kept until it is empty,
	// for a limit that adopts it. Afterwards owner is nil.
	owner *Limit
	// counted is the part of Ledger.totals that is from this table.
	counted accounttable.Totals
	sweep   tableSweep
	// heapIndex is the table's index in Ledger.sweeps, unless sweep.Due is 0.
	heapIndex int
}

// ownsTable reports whether the limit is the latest one of its lineage.
func (l *Limit) ownsTable() bool { return l.table != nil && l.table.owner == l }

// SharesAccounts reports whether other is the limit itself, or one whose accounts it has taken.
func (l *Limit) SharesAccounts(other *Limit) bool {
	return l == other || l.table != nil && l.table == other.table
}

// inheritedTables returns the table for each new limit of b, or nil if it starts unused. Kept has
// the limits of b that exist already, and removed those that the edit has retired.
//
// A limit takes the table of the one that it replaces. If it replaces none, it adopts that of a
// limit of its metric that was removed earlier, so that a revert restores the usage.
func (ld *Ledger) inheritedTables(b budget.Budget, kept, removed []*Limit) []*lineageTable {
	var old, added []budget.Limit
	var indexes []int // in b, of the added limits
	for _, l := range removed {
		old = append(old, l.spec)
	}
	for i, l := range kept {
		if l == nil {
			added, indexes = append(added, b.Limits[i]), append(indexes, i)
		}
	}
	tables := make([]*lineageTable, len(b.Limits))
	for from, to := range budget.Pair(old, added) {
		if to >= 0 {
			tables[indexes[to]] = removed[from].table
		}
	}
	for _, sameID := range [...]bool{true, false} {
		for _, i := range indexes {
			for _, l := range slices.Backward(ld.retiredByName[limitName{b.Name, b.Limits[i].Metric}]) {
				if l.ownsTable() && l.table.Len() > 0 && !slices.Contains(tables, l.table) &&
					(!sameID || l.spec.ID() == b.Limits[i].ID()) {
					tables[i] = cmp.Or(tables[i], l.table)
				}
			}
		}
	}
	return tables
}

// takeTable makes a new limit the owner of a table, or of a new one if that is nil. It returns
// the serial number of the previous owner, or 0.
func (l *Limit) takeTable(t *lineageTable) (from uint64) {
	if t == nil {
		t = &lineageTable{id: l.serial}
	}
	previous := t.owner
	l.table, t.owner = t, l
	if previous != nil {
		l.inheritedUntil = max(previous.inheritedUntil, previous.retirement.lastLeaseExpiry())
		previous.recount()
		from = previous.serial
	}
	l.recount()
	l.markEdited()
	return from
}

// markEdited records that the effective limit of any key may have changed now.
func (l *Limit) markEdited() {
	if l.table != nil {
		l.edited = l.now()
		l.table.restartSweep()
	}
}

// recountTable returns the memory that the limit counts for its table, and updates Ledger.totals.
func (l *Limit) recountTable() int64 {
	if !l.ownsTable() {
		return 0
	}
	t, all := l.table, &l.ledger.totals
	totals := t.Totals()
	all.Debts += totals.Debts - t.counted.Debts
	all.Credited += totals.Credited - t.counted.Credited
	t.counted = totals
	return totals.Bytes
}

// putRow replaces a row of the limit's table with r, or adds it for key if row is negative. It
// takes the memory of r, and returns the row's number and the row for writing.
func (l *Limit) putRow(key string, row int32, r *accounttable.Row) (int32, *accounttable.Row) {
	l.markChanged()
	if row < 0 {
		l.ledger.accounts++
		l.addBytes(accounttable.NewRowBytes(key))
		if r.Creator != 0 {
			l.countCreator(r.Creator, 1)
		}
		l.table.noteGrowth()
	}
	return l.table.Put(key, row, r)
}

// writable returns key's account for writing, advanced to the present. It creates the account if
// necessary. The result is valid until the table is next modified for another key.
func (l *Limit) writable(key string) *accounttable.Row {
	if r := l.existing(key); r != nil {
		return r
	}
	return l.createRow(key, 0)
}

func (l *Limit) createRow(key string, creator uint64) *accounttable.Row {
	r, spec := &l.ledger.spare, l.ownLimit(key)
	l.initRow(r, &spec, l.requestAmount, l.now())
	r.Creator = creator
	_, r = l.putRow(key, -1, r)
	return r
}

// existing is writable for any limit of a lineage, except that it returns nil if key has no
// account.
func (l *Limit) existing(key string) *accounttable.Row {
	row, ok := l.table.Find(key)
	if !ok {
		return nil
	}
	owner := l.table.owner
	owner.markChanged()
	r, spec := l.table.Writable(row), owner.ownLimit(key)
	owner.updateRow(r, &spec, owner.requestAmount, l.now())
	return r
}

// ChangeKey edits the accounts of a key of a budget for a change of its settings from old to next.
// It calls store, which makes next the key's own settings, after it has advanced the accounts.
func (ld *Ledger) ChangeKey(name, key string, old, next *keys.Settings, store func()) {
	if !ld.usesAccounts {
		ld.changeKeyV9(name, key, old, next, store)
		return
	}
	limits := ld.byBudget[name]
	for _, l := range limits {
		l.existing(key)
		if o := next.Rate(l.lineage).Override; o != nil {
			l.recordRate(l.resolveOverride(o))
		}
	}
	store()
	for _, l := range limits {
		l.existing(key)
	}
}

// ChangeNetworks calls store, which may change the settings of some networks in a budget. A network
// may have millions of members, so that counts as an edit of all keys.
func (ld *Ledger) ChangeNetworks(name string, networks []netip.Prefix, store func()) {
	if !ld.usesAccounts {
		ld.changeNetworksV9(name, networks, store)
		return
	}
	store()
	if len(networks) > 0 {
		for _, l := range ld.byBudget[name] {
			l.markEdited()
		}
	}
}
