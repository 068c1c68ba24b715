package accounts

import (
	"iter"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/cow"
)

// store has the accounts of a table by row. It is all that a reader needs besides the keys.
type store struct {
	format
	rows cow.List[packed]
	// full has the accounts that cannot be packed, in any order.
	full cow.List[fullAccount]
	// open is the account of row openRow-1, which was last returned for writing; 0 means none. It
	// takes precedence over what rows and full have for that row.
	open    budget.Account
	openRow int32
	// sorted is nil unless the table is read-only. It then replaces rows.
	sorted *sortedRows
}

type fullAccount struct {
	budget.Account
	row int32
}

// read returns the account in a row. Unless that is open, the result is buf. The lists of a packed
// account use arrays, which may be nil.
func (s *store) read(row int32, buf *budget.Account, arrays *lists) *budget.Account {
	if row+1 == s.openRow {
		return &s.open
	}
	var p *packed
	if s.sorted == nil {
		p = s.rows.Get(int(row))
	} else {
		_, account := s.sorted.get(int(row))
		p = &packed{}
		copy(p[:], account)
	}
	if i, ok := p.fullIndex(); ok {
		*buf = s.full.Get(i).Account // opening this row may pack another account, which moves this one
	} else {
		s.unpack(buf, p, arrays)
	}
	return buf
}

// Buffer is memory that accounts are unpacked into, without any allocation.
type Buffer struct {
	account budget.Account
	lists   lists
}

// Snapshot is a point-in-time copy of a table.
type Snapshot struct {
	keys cow.Strings
	store
}

// Snapshot returns the table as it is now. A frozen snapshot never changes, and another goroutine
// may read it. Any other snapshot is valid until the next change, and does not modify the table.
func (t *Table) Snapshot(frozen bool) Snapshot {
	s := Snapshot{t.keys.Snapshot(frozen), t.store}
	s.rows, s.full = t.rows.Snapshot(frozen), t.full.Snapshot(frozen)
	if frozen {
		unshare(&s.open)
	}
	return s
}

// Sorted yields the accounts by key. Each is valid until the next one is yielded.
func (s *Snapshot) Sorted() iter.Seq2[string, *budget.Account] {
	return func(yield func(string, *budget.Account) bool) {
		if s.sorted != nil {
			(&Table{store: s.store}).All()(yield)
			return
		}
		order, buf := s.keys.Sorted(), &Buffer{}
		for i := range order {
			row := order.At(i)
			if !yield(s.keys.Get(row), s.read(int32(row), &buf.account, &buf.lists)) {
				return
			}
		}
	}
}

// unshare replaces everything that an account points to with a copy.
func unshare(a *budget.Account) {
	a.Out, a.Timed, a.Tenants = slices.Clone(a.Out), a.Timed.Clone(), a.Tenants.Clone()
	if a.Ticked != nil {
		ticked := *a.Ticked
		a.Ticked = &ticked
	}
}
