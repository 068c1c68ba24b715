// Package accounttable stores the accounts of one limit by key, in little memory and with few
// pointers for the garbage collector to scan. The ledger is its only caller.
//
// A row takes 24 bytes if its account has only a few charges, and is a separate string otherwise.
// What many rows have in common, such as their limit, is stored once. One row is open for writing,
// and is encoded when the next one is opened.
//
// # Invariants
//
//   - The representation is invisible: a reader gets the values that were written.
//   - Find, Key, Read, Prefetch and an unfrozen Snapshot do not modify a table, and may run
//     concurrently.
//   - A frozen Snapshot never changes.
//
// Row numbers differ between replicas, so no command's result may depend on them.
package accounttable

import (
	"iter"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/account"
	"github.com/leased-io/leased/fsm/internal/cow"
)

// Row is a key's account, and what the ledger stores with it. Only the account bounds grants.
type Row struct {
	account.Account
	// Serial is that of the limit that has last written the row.
	Serial uint64
	// Holders counts the sessions that have asked for credits in the window that contains At, and
	// PrevHolders those in the window before. They determine the size of leases.
	Holders, PrevHolders uint32
	// Tenants is nil unless the account is shared.
	Tenants *budget.Tenants
	// RequestAmount is the amount of the last request that was charged, if it had its own.
	RequestAmount budget.Credits
	// Creator is the client that has created the row, for a sample of the keys, and otherwise 0.
	Creator uint64
}

// CopyTo makes dst an independent copy of r, and reuses the memory of dst.
func (r *Row) CopyTo(dst *Row) {
	r.Account.CopyTo(&dst.Account)
	dst.Serial, dst.Holders, dst.PrevHolders = r.Serial, r.Holders, r.PrevHolders
	dst.Tenants, dst.RequestAmount, dst.Creator = r.Tenants.Clone(), r.RequestAmount, r.Creator
}

// Table has rows by key. They are numbered from 0. The zero value is an empty table.
type Table struct {
	keys cow.Keys
	store
	headerIndex
	openKey string
	hint    int32  // a row that Find tries before the index
	closed  Totals // of all rows but the open one
	buf     []byte
}

// Len returns the number of rows.
func (t *Table) Len() int {
	if t.sorted != nil {
		return t.sorted.records.Len()
	}
	return t.slots.Len()
}

// SetHint sets a row that Find tries first. A wrong hint is harmless.
func (t *Table) SetHint(row int32) { t.hint = row + 1 }

// Find returns the row of a key.
func (t *Table) Find(key string) (row int32, ok bool) {
	if t.openRow != 0 && t.openKey == key {
		return t.openRow - 1, true
	}
	if t.hint > 0 && int(t.hint) <= t.Len() && t.Key(t.hint-1) == key {
		return t.hint - 1, true
	}
	if t.sorted != nil {
		return t.sorted.find(key)
	}
	return t.keys.Find(key, cow.HashOf(key))
}

// Key returns the key of a row. A caller that stores it for long must clone it.
func (t *Table) Key(row int32) string {
	if t.sorted != nil {
		key, _ := t.sorted.get(row)
		return key
	}
	return t.keys.Get(int(row))
}

// Range yields the rows whose key has a hash in from..to-1, in any order. The caller may replace or
// remove the row that it was given.
func (t *Table) Range(from, to uint64) iter.Seq[int32] {
	const prefetchRows = 128
	return func(yield func(int32) bool) {
		rows := t.keys.AppendRows(nil, from, to)
		slices.Sort(rows)
		slices.Reverse(rows) // Remove moves only the last row, which has then been yielded
		for chunk := range slices.Chunk(rows, prefetchRows) {
			t.keys.Prefetch(chunk)
			t.prefetchSlots(chunk)
			for _, row := range chunk {
				if !yield(row) {
					return
				}
			}
		}
	}
}

// Prefetch loads the rows of some keys into the CPU's cache.
func (t *Table) Prefetch(keys *cow.Prefetcher) { t.prefetchSlots(keys.Load(&t.keys, true)) }

func (t *Table) prefetchSlots(rows []int32) {
	var sum int32
	for _, row := range rows {
		s := t.slots.Get(int(row))
		sum += int32(s[0]) + int32(s[len(s)-1]) // a slot may span two cache lines
	}
	cow.KeepLoads(sum)
}

// Writable opens a row for writing. The result is valid until another row is opened.
func (t *Table) Writable(row int32) *Row {
	if row+1 != t.openRow {
		t.close()
		t.take(row)
	}
	return &t.open
}

// Put replaces a row with r, or adds one for key if row is negative, and opens it for writing. It
// takes the memory of r, and leaves it other memory to reuse.
func (t *Table) Put(key string, row int32, r *Row) (int32, *Row) {
	if row >= 0 {
		t.Writable(row)
	} else {
		t.close()
		row = t.keys.Add(key, cow.HashOf(key))
		t.slots.Push(slot{})
		t.closed.Bytes += NewRowBytes(key)
		t.openRow, t.openKey, t.hint = row+1, t.Key(row), 0
	}
	t.open, *r = *r, t.open
	return row, &t.open
}

// Remove removes a row by moving the last one there.
func (t *Table) Remove(row int32) {
	t.Writable(row)
	t.closed.Bytes -= NewRowBytes(t.openKey)
	t.release()
	t.openRow, t.openKey = 0, ""
	t.keys.Remove(row)
	if moved := t.slots.Remove(int(row)); moved != nil {
		if i, ok := moved.overflowIndex(); ok {
			o, _ := t.overflow.Writable(i)
			o.row = row
		}
	}
}

// take moves a row out of its slot, and makes it the open one.
func (t *Table) take(row int32) {
	stored, header := t.decode(row, &t.open)
	if stored != &t.open {
		stored.CopyTo(&t.open) // a snapshot may be reading it
	}
	t.openRow, t.openKey, t.hint, t.openHeader = row+1, t.Key(row), 0, header+1
	t.closed.add(&t.open, -1)
	if i, ok := t.slots.Get(int(row)).overflowIndex(); ok {
		if moved := t.overflow.Remove(i); moved != nil {
			s, _ := t.slots.Writable(int(moved.row))
			s.setOverflowIndex(i)
		}
	}
}

// close stores the open row in its slot.
func (t *Table) close() {
	if t.openRow == 0 {
		return
	}
	r, row := &t.open, t.openRow-1
	s, _ := t.slots.Writable(int(row))
	t.closed.add(r, 1)
	t.openRow = 0
	if isLarge(r) {
		t.release()
		s.setOverflowIndex(t.overflow.Len())
		t.overflow.Push(overflow{decoded: new(*r), row: row})
		t.open = Row{}
		return
	}
	t.buf = t.encode(t.buf[:0], r)
	if len(t.buf) <= len(s) {
		copy(s[:], t.buf)
		return
	}
	s.setOverflowIndex(t.overflow.Len())
	t.overflow.Push(overflow{encoded: append([]byte(nil), t.buf...), row: row})
}

// encode appends a row that is about to be stored, and counts its reference to a header.
func (t *Table) encode(b []byte, r *Row) []byte {
	if t.origin == 0 {
		t.origin = max(1, r.At)
	}
	return appendRow(b, r, t.intern(headerOf(r)), t.origin)
}

// headerIndex counts the rows that refer to each element of store.headers.
type headerIndex struct {
	byHeader map[header]int32
	refs     []int32
	free     []int32 // the elements without references
	last     int32   // the latest result of intern
	// openHeader is 1 more than the header that the open row was stored with, or 0. The row keeps its
	// reference until it is closed, because it usually needs the same header again.
	openHeader int32
}

// intern moves the open row's reference to a header, and returns the header's index.
func (t *Table) intern(h header) int32 {
	i, found := t.last, int(t.last) < len(t.refs) && t.refs[t.last] > 0
	if !found || *t.headers.Get(int(i)) != h {
		i, found = t.byHeader[h]
	}
	if !found {
		i = t.addHeader(h)
	}
	t.refs[i]++
	t.release()
	t.last = i
	return i
}

func (t *Table) addHeader(h header) (i int32) {
	if n := len(t.free); n > 0 {
		i, t.free = t.free[n-1], t.free[:n-1]
		stored, _ := t.headers.Writable(int(i))
		*stored = h
	} else {
		i, t.refs = int32(len(t.refs)), append(t.refs, 0)
		t.headers.Push(h)
	}
	if t.byHeader == nil {
		t.byHeader = map[header]int32{}
	}
	t.byHeader[h] = i
	return i
}

// release drops the open row's reference to a header, if it has one.
func (t *Table) release() {
	i := t.openHeader - 1
	if i < 0 {
		return
	}
	t.openHeader = 0
	t.refs[i]--
	if t.refs[i] == 0 {
		delete(t.byHeader, *t.headers.Get(int(i)))
		t.free = append(t.free, i)
	}
}
