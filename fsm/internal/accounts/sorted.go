package accounts

import (
	"bytes"
	"sort"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/cow"
)

// sortedRows replaces the keys, the index and the rows of a read-only table. It takes less than
// half of their memory, which matters because a node loads a second state to verify a snapshot.
type sortedRows struct {
	// records is sorted by key. A record is the key, the packed account without its trailing zeros,
	// and a byte with the length of that account.
	records cow.Strings
	// cursor is the row at which the last search ended. Most searches come in the order of the keys.
	cursor int
	buf    []byte
}

// NewReadOnlyTable returns an empty table for Load, which must add the keys in ascending order.
// The table has no Put, Writable and Remove, and only one goroutine may use it. Step is as for
// NewTable.
func NewReadOnlyTable(step budget.Instant) Table {
	t := NewTable(step)
	t.sorted = &sortedRows{}
	return t
}

// Load adds an account from a snapshot, and takes ownership of its slices and pointers. It returns
// false if the key has an account, or is out of order in a read-only table.
func (t *Table) Load(key string, a *budget.Account) bool {
	if t.sorted == nil {
		_, duplicate := t.Find(key)
		if !duplicate {
			t.Put(key, a)
		}
		return !duplicate
	}
	row := int32(t.Len())
	if row > 0 && key <= t.Key(row-1) {
		return false
	}
	var p packed
	if !t.pack(&p, a) {
		p.setFullIndex(t.full.Len())
		t.full.Push(fullAccount{*a, row})
	}
	t.sorted.push(key, bytes.TrimRight(p[:], "\x00"))
	t.usedSum, t.timedSum = t.usedSum+a.Used, t.timedSum+a.Timed.Sum
	t.bytes += NewAccountBytes(key) + extraBytes(a)
	t.hadHolders = t.hadHolders || a.Askers > 0
	return true
}

func (s *sortedRows) push(key string, account []byte) {
	s.buf = append(append(append(s.buf[:0], key...), account...), byte(len(account)))
	s.records.Push(string(s.buf))
}

// get returns the parts of a record.
func (s *sortedRows) get(row int) (key, account string) {
	record := s.records.Get(row)
	end := len(record) - 1
	start := end - int(record[end])
	return record[:start], record[start:end]
}

func (s *sortedRows) key(row int) string {
	key, _ := s.get(row)
	return key
}

// find returns the row of a key. It searches forward from the cursor in steps that double.
func (s *sortedRows) find(key string) (row int32, ok bool) {
	n, from, to := s.records.Len(), 0, s.cursor
	if to == 0 || s.key(to-1) < key {
		from = to
		for step := 1; to < n && s.key(to) < key; step *= 2 {
			from, to = to+1, min(n, to+step)
		}
	}
	s.cursor = from + sort.Search(to-from, func(i int) bool { return s.key(from+i) >= key })
	return int32(s.cursor), s.cursor < n && s.key(s.cursor) == key
}
