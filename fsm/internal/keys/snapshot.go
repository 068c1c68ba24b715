package keys

import (
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/codec"
)

// TableItem describes a table in a snapshot. Count KeyItems follow, and then Records recordItems,
// both sorted by key.
type TableItem struct {
	Count       int    `cbor:"1,keyasint,omitempty"`
	SweepCursor string `cbor:"2,keyasint,omitempty"`
	Records     int    `cbor:"3,keyasint,omitempty"`
}

type recordItem struct {
	Key    string `cbor:"1,keyasint"`
	Record Record `cbor:"2,keyasint"`
}

// KeyItem is the settings of one key in a snapshot.
type KeyItem struct {
	Key       string         `cbor:"1,keyasint"`
	Plan      string         `cbor:"2,keyasint,omitempty"`
	Overrides []OverrideItem `cbor:"3,keyasint,omitempty"` // by lineage, so the block is first
}

// OverrideItem has the fields of an Override. In a snapshot, a KeyItem omits Key, and a limit's
// item omits Lineage and Per.
type OverrideItem struct {
	Key     string         `cbor:"1,keyasint,omitempty"`
	Amount  budget.Credits `cbor:"2,keyasint"`
	Burst   budget.Credits `cbor:"3,keyasint,omitempty"`
	Until   budget.Instant `cbor:"4,keyasint,omitempty"`
	Lineage uint64         `cbor:"5,keyasint,omitempty"`
	Per     time.Duration  `cbor:"6,keyasint,omitempty"`
}

// Item returns the override as a limit's snapshot item stores it.
func (o *Override) Item() OverrideItem {
	return OverrideItem{Key: o.key, Amount: o.amount, Burst: o.burst, Until: o.until}
}

// Snapshot is a read-only copy of a table.
type Snapshot struct {
	item    TableItem
	list    sortedList[*Settings]
	records sortedList[Record]
}

// Snapshot returns a copy that later changes do not affect. If frozen is false, it returns a view
// that costs nothing and is valid until the next change of the table.
func (t *Table) Snapshot(frozen bool) Snapshot {
	return Snapshot{TableItem{t.Len(), t.sweepCursor, t.records.count}, t.list.snapshot(frozen),
		t.records.list.snapshot(frozen)}
}

// Item returns the description that Restore needs to read the output of Write.
func (m *Snapshot) Item() TableItem { return m.item }

// Write writes one KeyItem for each key, and then the records.
func (m *Snapshot) Write(out *codec.Writer) error {
	var item KeyItem
	for key, k := range m.list.after("") {
		item = KeyItem{Key: key, Plan: k.plan, Overrides: item.Overrides[:0]}
		for o := range k.all() {
			item.Overrides = append(item.Overrides, OverrideItem{Amount: o.amount, Burst: o.burst,
				Until: o.until, Lineage: o.lineage, Per: o.per})
		}
		if err := out.Encode(&item); err != nil {
			return err
		}
	}
	for key, record := range m.records.after("") {
		if err := out.Encode(recordItem{key, record}); err != nil {
			return err
		}
	}
	return nil
}

// AppendOverrides appends the overrides of a lineage, by key. The snapshot format that has no
// KeyItems stores them in the limit's item.
func (m *Snapshot) AppendOverrides(items []OverrideItem, lineage uint64) []OverrideItem {
	for o := range m.list.allOverrides() {
		if o.lineage == lineage {
			items = append(items, o.Item())
		}
	}
	return items
}

// Restore reads the output of Snapshot.Write into t.
func (s *Store) Restore(t *Table, in *codec.Reader, table TableItem, live IsLive) error {
	last := ""
	for i := range table.Count {
		var item KeyItem
		if err := in.Decode(&item); err != nil {
			return fmt.Errorf("key %d of %d: %w", i, table.Count, err)
		}
		k := NewSettings(item.Plan, nil, nil)
		for _, o := range item.Overrides {
			o.Key = item.Key
			k = k.With(o.Lineage, NewOverride(t.budget, o))
		}
		if k == nil || item.Key <= last {
			return fmt.Errorf("key %.40q has no settings, or is out of order", item.Key)
		}
		s.Put(t, item.Key, k)
		last = item.Key
	}
	for i := range table.Records { // package fsm verifies that the state encodes to what was read
		var item recordItem
		if err := in.Decode(&item); err != nil {
			return fmt.Errorf("record %d of %d: %w", i, table.Records, err)
		}
		s.PutRecord(t, item.Key, string(item.Record))
	}
	t.sweepCursor = table.SweepCursor
	s.setQueued(t, t.NeedsSweep(live))
	return nil
}
