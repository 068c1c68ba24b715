package keys

import "iter"

const (
	// MaxRecords bounds the records in all tables together.
	MaxRecords = MaxKeys / 2
	// MaxRecordBytes bounds the length of those records and their keys.
	MaxRecordBytes = 128 * MaxRecords
)

// Record is a budget.KeySettings.Record that is not empty.
type Record string

// Overrides returns nil. It lets a sortedList hold records.
func (Record) Overrides() []*Override { return nil }

// records are the records of one table. No request reads them, so they have no index.
type records struct {
	list         sortedList[Record]
	count, bytes int
}

// Record returns the record of a key, or "".
func (t *Table) Record(key string) string {
	if l := &t.records.list; len(l.pages) > 0 {
		if page, i, found := l.search(key); found {
			return string(l.pages[page].entries[i].value)
		}
	}
	return ""
}

// RecordsAfter yields the keys that are greater than cursor, in order, with their records.
func (t *Table) RecordsAfter(cursor string) iter.Seq2[string, Record] {
	return t.records.list.after(cursor)
}

// HasRoomForRecord reports whether a key's record may be replaced, before cluster version 10.
func (s *Store) HasRoomForRecord(t *Table, key, record string) bool {
	count, bytes := recordGrowth(key, t.Record(key), record)
	capacity := s.bounds().Keys / (MaxKeys / MaxRecords)
	return (count <= 0 || s.records+count <= capacity) &&
		(bytes <= 0 || s.recordBytes+bytes <= capacity*(MaxRecordBytes/MaxRecords))
}

func recordGrowth(key, old, next string) (count, bytes int) {
	count = min(1, len(next)) - min(1, len(old))
	return count, count*len(key) + len(next) - len(old)
}

// PutRecord replaces the record of a key, or deletes it if record is empty.
func (s *Store) PutRecord(t *Table, key, record string) {
	old := t.Record(key)
	count, bytes := recordGrowth(key, old, record)
	switch record {
	case old:
	case "":
		t.records.list.remove(key)
	default:
		t.records.list.put(key, Record(record))
	}
	t.records.count, t.records.bytes = t.records.count+count, t.records.bytes+bytes
	s.records, s.recordBytes = s.records+count, s.recordBytes+bytes
}
