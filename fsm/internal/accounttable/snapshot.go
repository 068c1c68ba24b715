package accounttable

import (
	"errors"
	"fmt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/codec"
	"github.com/leased-io/leased/fsm/internal/cow"
)

// item is a row in a snapshot. Rows are written by key, and headers are numbered in that order.
type item struct {
	Key string `cbor:"1,keyasint"`
	Row []byte `cbor:"2,keyasint"` // relative to the time of the snapshot
	// Header is set if no earlier row has had it.
	Header  *header         `cbor:"3,keyasint,omitempty"`
	Tenants *budget.Tenants `cbor:"4,keyasint,omitempty"`
}

// Snapshot is a point-in-time copy of a table.
type Snapshot struct {
	keys cow.Strings
	store
}

// Snapshot returns the table as it is now. A frozen snapshot never changes, and another goroutine
// may read it. Any other snapshot is valid until the next change, and does not modify the table.
func (t *Table) Snapshot(frozen bool) *Snapshot {
	s := &Snapshot{t.keys.Snapshot(frozen), t.store}
	s.slots, s.overflow = t.slots.Snapshot(frozen), t.overflow.Snapshot(frozen)
	s.headers = t.headers.Snapshot(frozen)
	if frozen {
		s.open = Row{}
		t.open.CopyTo(&s.open)
	}
	return s
}

// byKey yields the keys in ascending order, with their rows.
func (s *Snapshot) byKey(yield func(string, int32) bool) {
	if s.sorted != nil {
		for row := range int32(s.sorted.records.Len()) {
			if key, _ := s.sorted.get(row); !yield(key, row) {
				return
			}
		}
		return
	}
	order := s.keys.Sorted()
	for i := range order {
		if row := order.At(i); !yield(s.keys.Get(row), int32(row)) {
			return
		}
	}
}

// Write writes one item for each row. Now is the time of the snapshot.
func (s *Snapshot) Write(out *codec.Writer, now budget.Instant) (err error) {
	var buf Row
	var encoded []byte
	var last header
	var index int32
	written := map[header]int32{}
	for key, row := range s.byKey {
		r := s.Read(row, &buf)
		h, known := headerOf(r), len(written) > 0
		if !known || h != last {
			index, known = written[h]
			last = h
		}
		var first *header
		if !known {
			index, first = int32(len(written)), new(h)
			written[h] = index
		}
		encoded = appendRow(encoded[:0], r, index, now)
		if first != nil || r.Tenants != nil {
			err = out.Encode(item{key, encoded, first, r.Tenants})
		} else { // the same bytes, without reflection
			b := codec.AppendText(append(out.Buffer(), codec.Map+1, 1), key)
			err = out.WriteItem(codec.AppendBytesField(b, 0, 2, encoded))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Load adds the n rows that Snapshot.Write has written to an empty table. It calls visit with each.
func (t *Table) Load(in *codec.Reader, n int, now budget.Instant, visit func(*Row)) error {
	var headers []header
	var r Row
	for i := range n {
		it, err := readItem(in)
		if err == nil {
			if it.Header != nil {
				headers = append(headers, *it.Header)
			}
			err = it.decode(&r, headers, now)
		}
		if err == nil && i > 0 && it.Key <= t.Key(int32(i-1)) {
			err = errors.New("its key is out of order")
		}
		if err != nil {
			return fmt.Errorf("account %d of %d: %w", i, n, err)
		}
		visit(&r)
		if t.sorted != nil {
			t.appendSorted(it.Key, &r)
		} else {
			t.Put(it.Key, -1, &r)
		}
	}
	return nil
}

// readItem parses the common form of an item without reflection. The result is valid until the
// next read.
func readItem(in *codec.Reader) (item, error) {
	p := in.Parser()
	p.Require(p.Head(codec.Map) == 2 && p.Key(1))
	key := p.Text()
	p.Require(p.Key(2))
	if row := p.Bytes(); !p.Failed() {
		in.Advance(p)
		return item{Key: key, Row: row}, nil
	}
	var it item
	err := in.Decode(&it)
	return it, err
}

func (it *item) decode(r *Row, headers []header, now budget.Instant) error {
	d := decoder{rest: it.Row}
	flags, i := d.uint(), d.uint()
	if i >= uint64(len(headers)) {
		return fmt.Errorf("it has header %d of %d", i, len(headers))
	}
	d.row(r, flags, &headers[i], now)
	r.Tenants = it.Tenants
	if r.At > now || r.RequestAmount < 0 {
		return fmt.Errorf("it was written at %d, with an amount of %d", r.At, r.RequestAmount)
	}
	return r.Check()
}
