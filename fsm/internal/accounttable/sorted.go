package accounttable

import (
	"encoding/binary"
	"sort"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/cow"
)

// sortedRows replaces the keys, the index and the slots of a read-only table. It takes about half
// of their memory, which matters because a node loads a second state to verify a snapshot.
type sortedRows struct {
	// records is sorted by key. A record is the key's length as a varint, the key, and the row.
	records cow.Strings
	tenants map[int32]*budget.Tenants
}

// SetReadOnly makes an empty table store its rows in less memory. Only Load may modify it then, and
// it has no Range or Prefetch.
func (t *Table) SetReadOnly() { t.sorted = &sortedRows{tenants: map[int32]*budget.Tenants{}} }

// appendSorted adds a row to a read-only table. Its key is the largest so far.
func (t *Table) appendSorted(key string, r *Row) {
	if r.Tenants != nil {
		t.sorted.tenants[int32(t.Len())] = r.Tenants
	}
	t.buf = append(binary.AppendUvarint(t.buf[:0], uint64(len(key))), key...)
	t.buf = t.encode(t.buf, r)
	t.sorted.records.Push(string(t.buf))
	t.closed.Bytes += NewRowBytes(key)
	t.closed.add(r, 1)
}

// get returns the key and the encoded form of a row.
func (s *sortedRows) get(row int32) (key, encoded string) {
	record := s.records.Get(int(row))
	length, start := binary.Uvarint([]byte(record))
	return record[start:][:length], record[start:][length:]
}

func (s *sortedRows) find(key string) (row int32, ok bool) {
	i, found := sort.Find(s.records.Len(), func(i int) int {
		other, _ := s.get(int32(i))
		return strings.Compare(key, other)
	})
	return int32(i), found
}

// readSorted is Read for a read-only table.
func (s *store) readSorted(row int32, buf *Row) *Row {
	_, encoded := s.sorted.get(row)
	s.decodeInto(buf, []byte(encoded))
	buf.Tenants = s.sorted.tenants[row]
	return buf
}
