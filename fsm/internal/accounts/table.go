// Package accounts stores the accounts of one window of a limit by key, in little memory and
// without pointers for the garbage collector to scan. The ledger is its only caller.
//
// A Table owns its keys, its accounts and the sums of their charges. It packs an account into 24
// bytes whenever it fits: a fixed window's count, a sliding window with up to a dozen timed
// charges, or a token bucket with a few. Other accounts, such as those with tenants, are
// stored in full. One account is open for writing, and is packed when the next one is opened.
//
// # Invariants
//
//   - The representation is invisible: a reader gets the values that were written.
//   - Find, Key, Read, All, Prefetch and an unfrozen Snapshot do not modify a table, and may run
//     concurrently, except on the result of NewReadOnlyTable.
//   - A frozen Snapshot never changes.
//
// A pointer to an account, and the slices in it, are valid until the table is next modified for
// another key. Row numbers differ between replicas, so no command's result may depend on them.
package accounts

import (
	"iter"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/cow"
)

// Table has accounts by key. Its rows are numbered from 0.
type Table struct {
	keys cow.Keys
	store
	openKey string // the key of the open account
	// lists has the arrays of an open account that was packed. It is nil until one with a list
	// has been closed.
	lists *lists
	// hintRow is tried before the index, unless it is negative.
	hintRow int32
	// usedSum and timedSum add up the window charges and the timed charges of all accounts except the
	// open one.
	usedSum, timedSum budget.Credits
	hadHolders        bool  // an account was closed or loaded with Account.Askers above 0
	bytes             int64 // see Bytes; without the extraBytes of the open account
}

// NewTable returns an empty table. It can pack the timed charges whose expiry is a multiple of
// step, which must be positive.
func NewTable(step budget.Instant) Table {
	return Table{store: store{format: format{step: step}}, hintRow: -1}
}

// Len returns the number of accounts.
func (t *Table) Len() int {
	if t.sorted != nil {
		return t.sorted.records.Len()
	}
	return t.rows.Len()
}

// Totals returns the sums of Account.Used and of the timed charges.
func (t *Table) Totals() (used, timed budget.Credits) {
	return t.usedSum + t.open.Used, t.timedSum + t.open.Timed.Sum
}

// HasHolders returns false only if Account.Askers is 0 in every account.
func (t *Table) HasHolders() bool { return t.hadHolders || t.open.Askers > 0 }

// SetHint sets a row that lookups try before the index, until an account is opened. A wrong hint
// is harmless.
func (t *Table) SetHint(row int32) { t.hintRow = row }

// Find returns the row of a key.
func (t *Table) Find(key string) (row int32, ok bool) {
	if t.openRow != 0 && t.openKey == key {
		return t.openRow - 1, true
	}
	if uint(t.hintRow) < uint(t.Len()) && t.Key(t.hintRow) == key {
		return t.hintRow, true
	}
	return t.FindHashed(key, cow.HashOf(key))
}

// FindHashed is Find for a caller that has the key's hash. It uses no hint.
func (t *Table) FindHashed(key string, h cow.Hash) (row int32, ok bool) {
	if t.sorted != nil {
		return t.sorted.find(key)
	}
	return t.keys.Find(key, h)
}

// MayHave returns false only if no key has the probe's hash. It is much faster than FindHashed.
func (t *Table) MayHave(p cow.Probe) bool { return t.sorted != nil || t.keys.MayHave(p) }

// Prefetch loads the accounts of some keys into the CPU's cache. Adding says that the caller will
// add those that are missing.
func (t *Table) Prefetch(keys *cow.Prefetcher, adding bool) {
	var sum int32
	for _, row := range keys.Load(&t.keys, adding) {
		p := t.rows.Get(int(row))
		sum += int32(p[0]) + int32(p[len(p)-1]) // a row may span two cache lines
	}
	cow.KeepLoads(sum)
}

// AppendRange appends the keys whose hash is in from..to-1, in any order.
func (t *Table) AppendRange(keys []string, from, to uint64) []string {
	for _, row := range t.keys.AppendRows(nil, from, to) {
		keys = append(keys, t.keys.Get(int(row)))
	}
	return keys
}

// Key returns the key of a row. A caller that stores it for long must clone it.
func (t *Table) Key(row int32) string {
	if t.sorted != nil {
		return t.sorted.key(int(row))
	}
	return t.keys.Get(int(row))
}

// Read returns the account in a row for reading. The result may be buf.
func (t *Table) Read(row int32, buf *budget.Account) *budget.Account {
	return t.read(row, buf, nil)
}

// ReadInto is Read without allocations. The result is valid until buf is next used.
func (t *Table) ReadInto(row int32, buf *Buffer) *budget.Account {
	return t.read(row, &buf.account, &buf.lists)
}

// All yields the accounts for reading, by row. Each is valid until the next one is yielded.
func (t *Table) All() iter.Seq2[string, *budget.Account] {
	return func(yield func(string, *budget.Account) bool) {
		buf := &Buffer{}
		for row := range int32(t.Len()) {
			if !yield(t.Key(row), t.ReadInto(row, buf)) {
				return
			}
		}
	}
}

// Writable opens the account in a row for writing.
func (t *Table) Writable(row int32) *budget.Account {
	if row+1 != t.openRow {
		t.close()
		t.load(row)
	}
	return &t.open
}

// load opens the account in a row, while none is open.
func (t *Table) load(row int32) {
	p := t.rows.Get(int(row))
	if i, ok := p.fullIndex(); ok {
		full, first := t.full.Writable(i)
		if first {
			unshare(&full.Account)
		}
		t.open = full.Account
	} else {
		t.unpack(&t.open, p, t.lists)
	}
	t.openRow, t.openKey, t.hintRow = row+1, t.Key(row), -1
	t.usedSum, t.timedSum = t.usedSum-t.open.Used, t.timedSum-t.open.Timed.Sum
	t.bytes -= extraBytes(&t.open)
}

// close stores the open account in its row, packed if possible.
func (t *Table) close() {
	if t.openRow == 0 {
		return
	}
	if t.lists == nil && len(t.open.Out)+len(t.open.Timed.List) > 0 {
		t.lists = &lists{}
	}
	row := t.openRow - 1
	p, _ := t.rows.Writable(int(row))
	i, wasFull := p.fullIndex()
	switch fits := t.pack(p, &t.open); {
	case fits && wasFull:
		t.removeFull(i)
	case wasFull:
		full, _ := t.full.Writable(i)
		full.Account = t.open
	case !fits:
		p.setFullIndex(t.full.Len())
		t.open.Out, t.open.Timed = slices.Clone(t.open.Out), t.open.Timed.Clone() // from t.lists
		t.full.Push(fullAccount{t.open, row})
	}
	t.usedSum, t.timedSum = t.Totals()
	t.hadHolders, t.bytes = t.HasHolders(), t.Bytes()
	t.open, t.openRow = budget.Account{}, 0
}

// removeFull removes element i of t.full, which no row refers to any more.
func (t *Table) removeFull(i int) {
	if moved := t.full.Remove(i); moved != nil {
		p, _ := t.rows.Writable(int(moved.row))
		p.setFullIndex(i)
	}
}

// Put adds the account of a key that has none, and opens it for writing. It copies the key and the
// account's slices, and takes ownership of its pointers.
func (t *Table) Put(key string, a *budget.Account) *budget.Account {
	t.close()
	row := t.keys.Add(key, cow.HashOf(key))
	t.rows.Push(packed{})
	t.bytes += NewAccountBytes(key)
	t.openRow, t.openKey, t.hintRow = row+1, t.Key(row), -1
	t.open = *a
	t.open.Out, t.open.Timed.List = slices.Clone(a.Out), nil
	if a.Timed.Packed != "" {
		t.open.Timed = a.Timed.Clone()
	} else if len(a.Timed.List) > 0 {
		t.Reserve(true)
		t.open.Timed.List = append(t.open.Timed.List, a.Timed.List...)
	}
	return &t.open
}

// Reserve gives the open account an array for Account.Timed, or else for Account.Out, if it has
// none. The caller must add an element, which then allocates nothing.
func (t *Table) Reserve(timed bool) {
	if t.lists == nil {
		return
	}
	switch _, full := t.rows.Get(int(t.openRow - 1)).fullIndex(); {
	case full: // close would keep the array
	case timed && t.open.Timed.List == nil:
		t.open.Timed.List = t.lists.timed[:0]
	case !timed && t.open.Out == nil:
		t.open.Out = t.lists.out[:0]
	}
}

// Remove removes the account in a row by moving the last account there.
func (t *Table) Remove(row int32) {
	t.Writable(row)
	t.bytes -= NewAccountBytes(t.openKey)
	t.open, t.openRow, t.openKey = budget.Account{}, 0, ""
	if i, ok := t.rows.Get(int(row)).fullIndex(); ok {
		t.removeFull(i)
	}
	t.keys.Remove(row)
	if moved := t.rows.Remove(int(row)); moved != nil {
		if i, ok := moved.fullIndex(); ok {
			full, first := t.full.Writable(i)
			if full.row = row; first {
				unshare(&full.Account)
			}
		}
	}
}
