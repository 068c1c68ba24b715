package accounttable

import (
	"encoding/binary"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/account"
)

// An encoded row is a series of varints: its flags, the index of its header, At, the spent and the
// open charges, and then the fields that the flags name, in their order. Snapshots have the same
// form, so it never changes.

const (
	hasHolders = 1 << iota
	hasRequestAmount
	hasWindow    // of a first-hit limit
	hasOwnGauge  // there is no other gauge, so the header implies all but its usage
	hasAnyGauges // there are others
	hasRare      // the debt, extra credits, last reset and creator
)

// header is the part of a row that it usually has in common with many others.
type header struct {
	Serial uint64         `cbor:"1,keyasint"`
	Limit  account.Limit  `cbor:"2,keyasint"`
	Memory time.Duration  `cbor:"3,keyasint"`
	Window account.Window `cbor:"4,keyasint,omitzero"` // only of a fixed window
}

func headerOf(r *Row) header {
	h := header{Serial: r.Serial, Limit: r.Limit, Memory: r.Memory}
	if r.Limit.Kind == account.Fixed {
		h.Window = r.Window
	}
	return h
}

func ownGauge(l *account.Limit, used budget.Credits, part uint64) account.Gauge {
	return account.Gauge{Burst: l.Burst, Rate: account.Rate{N: l.Amount, Per: l.Per}, Used: used,
		Part: part}
}

// appendRow appends a row without its tenants.
func appendRow(b []byte, r *Row, header int32, origin budget.Instant) []byte {
	flags := len(b)
	b = binary.AppendVarint(appendUints(b, 0, uint64(header)), int64(r.At-origin))
	b = appendCharges(appendCharges(b, r.Spent.List, r.At), r.Open.List, r.At)
	if r.Holders|r.PrevHolders != 0 {
		b[flags] |= hasHolders
		b = appendUints(b, uint64(r.Holders), uint64(r.PrevHolders))
	}
	if r.RequestAmount != 0 {
		b[flags] |= hasRequestAmount
		b = appendUints(b, uint64(r.RequestAmount))
	}
	if r.Limit.Kind != account.Fixed && r.Window.End != 0 {
		b[flags] |= hasWindow
		b = appendInstant(appendUints(b, uint64(r.At-r.Window.Start)), r.Window.End, r.At)
	}
	switch g := r.Gauges; {
	case len(g) == 1 && g[0] == ownGauge(&r.Limit, g[0].Used, g[0].Part):
		b[flags] |= hasOwnGauge
		b = appendUints(b, uint64(g[0].Used), g[0].Part)
	case len(g) > 0:
		b[flags] |= hasAnyGauges
		b = appendUints(b, uint64(len(g)))
		for _, g := range g {
			b = appendUints(b, uint64(g.Burst), uint64(g.Rate.N), uint64(g.Rate.Per), uint64(g.Used),
				g.Part, uint64(g.Until))
		}
	}
	if r.Debt != 0 || r.Extra.Sum != 0 || r.LastReset != (account.Reset{}) || r.Creator != 0 {
		b[flags] |= hasRare
		b = appendCharges(appendUints(b, uint64(r.Debt)), r.Extra.List, r.At)
		b = appendUints(b, r.LastReset.NextLease, uint64(r.LastReset.Until), r.Creator)
	}
	return b
}

func appendUints(b []byte, values ...uint64) []byte {
	for _, n := range values {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

func appendCharges(b []byte, list []account.Charge, at budget.Instant) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, c := range list {
		b, at = binary.AppendUvarint(appendInstant(b, c.End, at), uint64(c.N)), c.End
	}
	return b
}

const millisecond = budget.Instant(time.Millisecond)

// appendInstant appends t as its distance from the millisecond that contains prev. Most charges end
// on a millisecond, so the lowest bit selects that unit or nanoseconds.
func appendInstant(b []byte, t, prev budget.Instant) []byte {
	d := t - prev/millisecond*millisecond
	if d%millisecond == 0 {
		return binary.AppendVarint(b, int64(d/millisecond)<<1)
	}
	return binary.AppendVarint(b, int64(d)<<1|1)
}

// decoder reads what appendRow has written. It reads zeros after the end of its input, so a
// damaged snapshot yields a row that is then checked.
type decoder struct{ rest []byte }

func (d *decoder) uint() (n uint64) {
	for i, c := range d.rest {
		n |= uint64(c&0x7f) << (7 * i & 63)
		if c < 0x80 {
			d.rest = d.rest[i+1:]
			return n
		}
	}
	d.rest = nil
	return 0
}

func (d *decoder) int() int64 {
	n := d.uint()
	return int64(n>>1) ^ -int64(n&1)
}

func (d *decoder) credits() budget.Credits { return budget.Credits(d.uint()) }

// count reads the length of a list, which cannot exceed that of the input.
func (d *decoder) count() uint64 { return min(d.uint(), uint64(len(d.rest))) }

func (d *decoder) instant(prev budget.Instant) budget.Instant {
	n := d.int()
	distance := budget.Instant(n >> 1)
	if n&1 == 0 {
		distance *= millisecond
	}
	return prev/millisecond*millisecond + distance
}

func (d *decoder) charges(c *account.Charges, at budget.Instant) {
	list, sum := c.List[:0], budget.Credits(0)
	for range d.count() {
		at = d.instant(at)
		n := d.credits()
		list, sum = append(list, account.Charge{End: at, N: n}), sum+n
	}
	c.List, c.Sum = list, sum
}

// row reads the rest of a row after its flags and the index of its header. It reuses the memory
// of r.
func (d *decoder) row(r *Row, flags uint64, h *header, origin budget.Instant) {
	r.Serial, r.Limit, r.Memory, r.Window = h.Serial, h.Limit, h.Memory, h.Window
	r.Holders, r.PrevHolders, r.Tenants, r.RequestAmount, r.Creator = 0, 0, nil, 0, 0
	r.Gauges, r.Extra = r.Gauges[:0], account.Charges{List: r.Extra.List[:0]}
	r.Debt, r.LastReset = 0, account.Reset{}
	r.At = origin + budget.Instant(d.int())
	d.charges(&r.Spent, r.At)
	d.charges(&r.Open, r.At)
	if flags&hasHolders != 0 {
		r.Holders, r.PrevHolders = uint32(d.uint()), uint32(d.uint())
	}
	if flags&hasRequestAmount != 0 {
		r.RequestAmount = d.credits()
	}
	if flags&hasWindow != 0 {
		r.Window = account.Window{Start: r.At - budget.Instant(d.uint()), End: d.instant(r.At)}
	}
	if flags&hasOwnGauge != 0 {
		r.Gauges = append(r.Gauges, ownGauge(&r.Limit, d.credits(), d.uint()))
	}
	if flags&hasAnyGauges != 0 {
		for range d.count() {
			r.Gauges = append(r.Gauges, account.Gauge{Burst: d.credits(),
				Rate: account.Rate{N: d.credits(), Per: time.Duration(d.uint())},
				Used: d.credits(), Part: d.uint(), Until: budget.Instant(d.uint())})
		}
	}
	if flags&hasRare != 0 {
		r.Debt = d.credits()
		d.charges(&r.Extra, r.At)
		r.LastReset = account.Reset{NextLease: d.uint(), Until: budget.Instant(d.uint())}
		r.Creator = d.uint()
	}
}
