package budget

import (
	"fmt"
	"slices"
)

// Two methods bound the size of an account's charges. Pack stores all but the latest charges in a
// few bytes each, without loss. If they are still too large, Coarsen rounds their expiries up to a
// coarser grid, which merges neighbours.
//
// The rounded expiry is a function of the exact one: see Rounding. So a lease always finds its own
// charge, and repeated rounding never delays a charge by more than one cell of the coarsest grid.

const (
	// MaxListed is the length of List at which an account is packed.
	MaxListed = 16
	// MaxGridSteps is the coarsest grid, with which the packed charges of any limit take at most about
	// a kilobyte.
	MaxGridSteps = 32
)

// Rounding says how the expiries of an account's charges are rounded up. The zero value rounds
// nothing.
type Rounding struct {
	// Until is the latest expiry that is rounded, and Grid what it is rounded to a multiple of.
	Until, Grid Instant
}

// Round returns the expiry of the charge for credits that may be spent until t.
func (r Rounding) Round(t Instant) Instant {
	if t >= r.Until || t <= 0 {
		return t
	}
	return min(r.Until, (t+r.Grid-1)/r.Grid*r.Grid)
}

// Rounding returns the rounding of the set's charges. It ends when the set is empty.
func (c *Charges) Rounding() Rounding { return c.Packed.rounding() }

// Round is Rounding().Round.
func (c *Charges) Round(t Instant) Instant { return c.Rounding().Round(t) }

// Pack moves all but the latest keep charges from List to Packed. Keep is in 1..len(List)-1. Step
// divides every expiry, and is the same in all calls.
func (c *Charges) Pack(step Instant, keep int) {
	entries, moved := c.Packed.entries(), c.List[:len(c.List)-keep]
	if entries == "" {
		c.Base = moved[0].Until - step
	}
	prev := c.Base
	if entries != "" {
		prev = c.Packed.last()
	}
	var buf [MaxListed * maxEntrySize / 2]byte
	b, last := appendEntries(buf[:0], moved, step, prev)
	c.Packed = entries + PackedCharges(appendTrailer(b, step, last, c.Rounding()))
	if size := cap(c.List); size == MaxListed || keep > MaxListed && size <= 4*keep {
		c.List = slices.Delete(c.List, 0, len(moved))
	} else {
		c.List = newList(c.List[len(moved):])
	}
}

// newList returns a copy of the list of a packed set, which does not have to grow before it is
// packed again.
func newList(list []Out) []Out { return append(make([]Out, 0, MaxListed), list...) }

// Coarsen returns a packed set with all expiries rounded up to the finest grid with which Packed
// takes at most size bytes, or else to gridSteps steps. The grid never becomes finer.
func (c Charges) Coarsen(size, gridSteps int) Charges {
	step, merged := c.Packed.step(), c.unpack()
	r := Rounding{Until: max(c.Rounding().Until, c.Last()), Grid: max(2*step, c.Rounding().Grid)}
	for ; ; r.Grid *= 2 {
		finer := merged
		merged = merged[:0]
		for _, o := range finer {
			if until, last := r.Round(o.Until), len(merged)-1; last >= 0 && merged[last].Until == until {
				merged[last].N += o.N
			} else {
				merged = append(merged, Out{until, o.N})
			}
		}
		packed := max(0, len(merged)-len(c.List))
		base := merged[0].Until - step
		b, last := appendEntries(make([]byte, 0, len(c.Packed)), merged[:packed], step, base)
		if b = appendTrailer(b, step, last, r); len(b) <= size || r.Grid >= Instant(gridSteps)*step {
			return Charges{Sum: c.Sum, List: newList(merged[packed:]), Packed: PackedCharges(b), Base: base}
		}
	}
}

// Check verifies that the trailer of a packed set agrees with its entries and with step, and that
// its charges are rounded.
func (c Charges) Check(step Instant) error {
	if c.Packed == "" && c.Base == 0 {
		return nil
	}
	all, r := c.Unpacked(), c.Rounding()
	last := c.Base
	if packed := len(all) - len(c.List); packed > 0 {
		last = all[packed-1].Until
	}
	if c.Packed == "" || len(c.List) == 0 || c.Packed.step() != step || c.Packed.last() != last ||
		r.Until%step != 0 || r.Grid > MaxGridSteps*step || r.Grid/step&(r.Grid/step-1) != 0 {
		return fmt.Errorf("packed charges %q after %d do not fit the step %d or the list %v",
			c.Packed, c.Base, step, c.List)
	}
	for _, o := range all {
		if o.Until%step != 0 || r.Round(o.Until) != o.Until {
			return fmt.Errorf("%+v is not rounded to the step %d and to %+v", o, step, r)
		}
	}
	return nil
}
