package accounttable

import (
	"encoding/binary"
	"math/bits"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/cow"
)

// store has the rows of a table by number. It is all that a reader needs besides the keys.
type store struct {
	slots    cow.List[slot]
	overflow cow.List[overflow] // in any order
	headers  cow.List[header]
	origin   budget.Instant // what encoded rows are relative to; 0 before the first one
	// open is row openRow-1, whose slot is out of date. An openRow of 0 means that none is open.
	open    Row
	openRow int32
	// sorted is nil unless the table is read-only.
	sorted *sortedRows
}

// slot is an encoded row. If its first byte is overflowTag, an index into store.overflow follows.
type slot [24]byte

// overflowTag is no valid combination of the flags with which an encoded row begins.
const overflowTag = 0xff

func (s *slot) overflowIndex() (i int, ok bool) {
	return int(binary.LittleEndian.Uint32(s[1:])), s[0] == overflowTag
}

func (s *slot) setOverflowIndex(i int) {
	s[0] = overflowTag
	binary.LittleEndian.PutUint32(s[1:], uint32(i))
}

// overflow is a row that does not fit into its slot. It has one of two forms, which are immutable.
type overflow struct {
	encoded []byte
	decoded *Row // see isLarge
	row     int32
}

// maxEncodedOpen is the number of open charges above which decoding takes longer than a copy. Only
// slots reach it.
const maxEncodedOpen = 64

// isLarge reports whether a row is stored without encoding it.
func isLarge(r *Row) bool { return r.Tenants != nil || len(r.Open.List) > maxEncodedOpen }

// Read returns a row. The caller may modify the result only if that is buf. Any other result is
// valid until the table is next modified.
func (s *store) Read(row int32, buf *Row) *Row {
	if row+1 == s.openRow {
		return &s.open
	}
	if s.sorted != nil {
		return s.readSorted(row, buf)
	}
	r, _ := s.decode(row, buf)
	return r
}

// decode is Read for a row that is not open. It also returns the index of its header, or -1.
func (s *store) decode(row int32, buf *Row) (*Row, int32) {
	stored := s.slots.Get(int(row))
	encoded := stored[:]
	if i, ok := stored.overflowIndex(); ok {
		o := s.overflow.Get(i)
		if o.decoded != nil {
			return o.decoded, -1
		}
		encoded = o.encoded
	}
	return buf, s.decodeInto(buf, encoded)
}

// decodeInto sets r to an encoded row, and returns the index of its header.
func (s *store) decodeInto(r *Row, encoded []byte) int32 {
	d := decoder{rest: encoded}
	flags, i := d.uint(), d.uint()
	d.row(r, flags, s.headers.Get(int(i)), s.origin)
	return int32(i)
}

// Totals describes the rows of a table. Debts and credits count as of each row's last write.
type Totals struct {
	// Bytes is the estimated memory. It decides whether a budget is full, so it depends only on the
	// rows' values, and not on the platform or on how a replica has stored them.
	Bytes int64
	// Debts counts the rows with a debt, and Credited those with unspent extra credits.
	Debts, Credited int
}

const (
	rowBytes      = 52 // a slot, the position of its key, and its share of the index
	overflowBytes = 64 // an element of store.overflow, and the encoded row without its charges
	chargeBytes   = 3  // an encoded charge without its amount
	gaugeBytes    = 24
	// slotCharges is how many charges usually fit into a slot.
	slotCharges = 3

	largeBytes, largeChargeBytes, tenantBytes = 320, 24, 96
)

// NewRowBytes returns the estimated memory of a key's row after its first charge.
func NewRowBytes(key string) int64 { return rowBytes + int64(len(key)) }

// add counts a row, apart from NewRowBytes, or with a sign of -1 reverses that.
func (t *Totals) add(r *Row, sign int) {
	charges, bytes := len(r.Open.List)+len(r.Spent.List)+len(r.Extra.List), 0
	switch {
	case isLarge(r):
		bytes = largeBytes + largeChargeBytes*charges
		if r.Tenants != nil {
			bytes += tenantBytes * (1 + len(r.Tenants.Rows))
		}
	case charges+2*len(r.Gauges) > slotCharges+1:
		mean := uint64(r.Open.Sum+r.Spent.Sum) / uint64(max(1, charges))
		amountBytes := (bits.Len64(mean) + 6) / 7
		bytes = overflowBytes + (chargeBytes+amountBytes)*charges + gaugeBytes*max(0, len(r.Gauges)-1)
	}
	t.Bytes += int64(sign * bytes)
	if r.Debt > 0 {
		t.Debts += sign
	}
	if r.Extra.Sum > 0 {
		t.Credited += sign
	}
}

// Totals returns the table's totals, in constant time.
func (t *Table) Totals() Totals {
	totals := t.closed
	if t.openRow != 0 {
		totals.add(&t.open, 1)
	}
	return totals
}

// Recount returns what Totals should return. It reads every row.
func (t *Table) Recount() (totals Totals) {
	var buf Row
	for row := range int32(t.Len()) {
		totals.Bytes += NewRowBytes(t.Key(row))
		totals.add(t.Read(row, &buf), 1)
	}
	return totals
}
