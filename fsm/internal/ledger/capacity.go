package ledger

import (
	"fmt"
	"iter"
	"slices"
)

// The ledger counts the estimated memory of all stored accounts, by budget name. That includes the
// previous window of a fixed window, and retired limits. A new account counts at once. Any other
// change counts from the next Recount, so the counts are exact between entries.

// budgetMemory is the memory of the limits with one budget name, which may all have retired.
type budgetMemory struct {
	bytes  int64
	limits []*Limit // in any order
	// creators counts the active accounts with a recorded creator by client, and sampled is their sum.
	creators map[uint64]int
	sampled  int
}

// limitMemory is the part of a limit that counts its memory.
type limitMemory struct {
	budgetMemory *budgetMemory
	bytes        int64
	changed      bool // the limit is in Ledger.changed
}

const (
	// A budget may use budgetShare percent of the capacity that the other budgets leave, so that there
	// is always room for one more.
	budgetShare = 80
	// reservedShare percent of the capacity, divided equally among the budgets, is available to each
	// of them even if the others have outgrown the capacity.
	reservedShare = 10
	// A client may use clientShare percent of the budget's capacity that the other clients leave.
	clientShare = 90
)

// SetCapacity sets the memory for all accounts, in bytes. With 0, nothing is ever reclaimed.
func (ld *Ledger) SetCapacity(bytes int64) {
	ld.capacity, ld.excess = bytes, 0
	for _, m := range ld.memory { // in any order
		ld.excess += ld.excessOf(m)
	}
}

// excessOf returns by how much a budget's existing accounts have outgrown the largest share. Other
// budgets do not make room for that.
func (ld *Ledger) excessOf(m *budgetMemory) int64 {
	return max(0, m.bytes-ld.capacity*budgetShare/100)
}

// Bytes returns the estimated memory of all accounts.
func (ld *Ledger) Bytes() int64 { return ld.bytes }

// BudgetMemory is the estimated memory of a budget's accounts, and the size at which it is full.
type BudgetMemory struct {
	Budget          string
	Bytes, Capacity int64
}

// Budgets yields the memory of each budget that has not been deleted, in any order.
func (ld *Ledger) Budgets() iter.Seq[BudgetMemory] {
	return func(yield func(BudgetMemory) bool) {
		for name := range ld.byBudget {
			if m := ld.memory[name]; m != nil && !yield(BudgetMemory{name, m.bytes, ld.capacityOf(m)}) {
				return
			}
		}
	}
}

func (ld *Ledger) capacityOf(m *budgetMemory) int64 {
	others := ld.bytes - ld.excess - (m.bytes - ld.excessOf(m))
	return max((ld.capacity-others)*budgetShare/100,
		ld.capacity*reservedShare/100/int64(max(1, len(ld.byBudget))))
}

// CheckRoom reports whether the limit's budget is too full for a client to add key's account. A
// full budget takes no new keys, but a key that it knows gets an account in each of its limits.
// ofClient is true if the budget still takes new keys from other clients.
func (l *Limit) CheckRoom(key string, client uint64) (full, ofClient bool) {
	ld, m := l.ledger, l.budgetMemory
	if !ld.isShort() || !l.keyspec.keyed {
		return false, false // the shares are at most 63 % used
	}
	if free := ld.capacityOf(m) - m.bytes; free > 0 {
		own := m.bytes * int64(m.creators[client]) / int64(max(1, m.sampled))
		if ofClient = own*100 >= (own+free)*clientShare; !ofClient {
			return false, false
		}
	}
	return !l.budgetKnows(key), ofClient
}

// budgetKnows reports whether key has settings in the limit's budget, or an account in any of its
// active or retired limits.
func (l *Limit) budgetKnows(key string) bool {
	return l.settings.Get(key) != nil || l.StoresAccount(key)
}

// stores reports whether any window of the limit has an account of key.
func (l *Limit) stores(key string) bool {
	if l.table != nil {
		return !l.NeedsAccount(key)
	}
	has := func(t *table) bool {
		_, ok := t.findRow(key)
		return ok
	}
	return has(l.accounts) || slices.ContainsFunc(l.past, has)
}

// trackMemory starts to count the memory of a limit that was created or restored.
func (l *Limit) trackMemory() {
	if l.ledger.memory[l.budget] == nil {
		l.ledger.memory[l.budget] = &budgetMemory{}
	}
	l.budgetMemory = l.ledger.memory[l.budget]
	l.budgetMemory.limits = append(l.budgetMemory.limits, l)
}

// releaseMemory drops the accounts of a limit that is deleted.
func (l *Limit) releaseMemory() {
	l.releaseAccounts(l.activeTables())
	l.accounts, l.past = nil, nil
	l.addBytes(-l.bytes)
	m := l.budgetMemory
	m.limits = slices.DeleteFunc(m.limits, func(other *Limit) bool { return other == l })
	if len(m.limits) == 0 {
		delete(l.ledger.memory, l.budget)
	}
}

func (l *Limit) addBytes(n int64) {
	ld, m := l.ledger, l.budgetMemory
	before := ld.excessOf(m)
	l.bytes, m.bytes, ld.bytes = l.bytes+n, m.bytes+n, ld.bytes+n
	ld.excess += ld.excessOf(m) - before
}

// markChanged makes the next Recount visit the limit, which may be nil.
func (l *Limit) markChanged() {
	if l != nil && !l.changed {
		l.changed, l.ledger.changed = true, append(l.ledger.changed, l)
	}
}

// Recount updates the memory of the limits that have changed. Call it at the end of each entry.
func (ld *Ledger) Recount() {
	for i, l := range ld.changed {
		l.recount()
		l.changed, ld.changed[i] = false, nil
	}
	ld.changed = ld.changed[:0]
}

func (l *Limit) recount() {
	n := l.recountTable() + l.accounts.adopt(l)
	for _, t := range l.past {
		n += t.adopt(l)
	}
	if n != l.bytes {
		l.addBytes(n - l.bytes)
	}
}

// adopt makes writes to the table mark a limit as changed, and returns the table's memory.
func (t *table) adopt(owner *Limit) int64 {
	if t == nil {
		return 0
	}
	t.owner = owner
	return t.rows.Bytes()
}

// checkMemory verifies the counts of memory against the accounts.
func (ld *Ledger) checkMemory() error {
	byBudget, limits, total := map[string]int64{}, map[string]int{}, int64(0)
	for _, l := range ld.limits {
		n := int64(0)
		if l.ownsTable() {
			n = l.table.Totals().Bytes
		}
		for _, t := range l.tables() {
			for row := range int32(t.len()) {
				n += t.rows.RowBytes(row)
			}
		}
		if n != l.bytes || l.budgetMemory != ld.memory[l.budget] {
			return fmt.Errorf("the accounts of limit %d take %d bytes, and %d are counted",
				l.serial, n, l.bytes)
		}
		byBudget[l.budget], total = byBudget[l.budget]+n, total+n
		limits[l.budget]++
	}
	excess := int64(0)
	for name, m := range ld.memory {
		if m.bytes != byBudget[name] || len(m.limits) != limits[name] || len(m.limits) == 0 {
			return fmt.Errorf("budget %q takes %d bytes in %d limits, and %d in %d are counted",
				name, byBudget[name], limits[name], m.bytes, len(m.limits))
		}
		excess += ld.excessOf(m)
	}
	if total != ld.bytes || excess != ld.excess {
		return fmt.Errorf("accounts take %d bytes with an excess of %d, and %d with %d are counted",
			total, excess, ld.bytes, ld.excess)
	}
	return nil
}

// StoresAccount reports whether any active or retired limit of the budget has an account of key.
func (l *Limit) StoresAccount(key string) bool {
	return slices.ContainsFunc(l.budgetMemory.limits,
		func(other *Limit) bool { return other.stores(key) })
}

// isShort reports whether half of the capacity is used. Large tables then lose their history.
func (ld *Ledger) isShort() bool { return ld.capacity > 0 && ld.bytes >= ld.capacity/2 }

func (ld *Ledger) isLarge(bytes int64) bool { return bytes > ld.capacity/largeParts }
