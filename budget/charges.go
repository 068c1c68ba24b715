package budget

import "slices"

// Charges is a set of charges by expiry. The zero value is empty. A copy shares the list, and of
// the methods that change a set only Expire may be called on a copy.
//
// A set that is never passed to Pack has all its charges in List, at their exact expiries.
type Charges struct {
	// Sum is the sum of all charges.
	Sum Credits `cbor:"1,keyasint"`
	// List has one positive charge for each expiry after those of Packed, earliest first. It is nil if
	// and only if the set is empty.
	List []Out `cbor:"2,keyasint"`
	// Packed has the earlier charges of a large set. The first one's expiry is relative to Base.
	Packed PackedCharges `cbor:"3,keyasint,omitempty"`
	Base   Instant       `cbor:"4,keyasint,omitempty"`
}

// Add adds n credits that expire at Round(until). N must be positive.
func (c *Charges) Add(until Instant, n Credits) {
	if c.Packed != "" {
		if until = c.Round(until); c.isPacked(until) {
			c.splice(until, n)
			return
		}
	}
	c.Sum += n
	if i, found := search(c.List, until); found {
		c.List[i].N += n
	} else if i == len(c.List) {
		c.List = append(c.List, Out{until, n})
	} else {
		c.List = slices.Insert(c.List, i, Out{until, n})
	}
}

// Remove removes n credits that expire at Round(until), and reports whether there were that many.
func (c *Charges) Remove(until Instant, n Credits) bool {
	if c.Packed != "" {
		if until = c.Round(until); c.isPacked(until) {
			return n > 0 && c.splice(until, -n)
		}
	}
	i, found := search(c.List, until)
	if !found || n < 1 || n > c.List[i].N {
		return false
	}
	c.Sum -= n
	if c.List[i].N -= n; c.List[i].N == 0 {
		c.List = slices.Delete(c.List, i, i+1)
	}
	switch {
	case len(c.List) > 0:
	case c.Packed.entries() == "":
		c.List, c.Packed, c.Base = nil, "", 0
	default:
		c.List = c.unpackFrom(c.Packed.last(), c.List)
	}
	return true
}

// Move changes the expiry of n credits, and reports whether there were that many.
func (c *Charges) Move(from, to Instant, n Credits) bool {
	before := *c
	if !c.Remove(from, n) {
		return false
	}
	if c.List == nil { // keeps the rounding, and saves an allocation
		c.List, c.Packed, c.Base = before.List[:0], before.Packed, before.Base
	}
	c.Add(to, n)
	return true
}

// Shortened returns a copy in which the charges that expire in Round(first)..Round(last) expire at
// Round(to) instead, unless that is later. The list of the copy uses the array of buf.
func (c Charges) Shortened(first, last, to Instant, buf []Out) Charges {
	first, last, to = c.Round(first), c.Round(last), c.Round(to)
	list := append(c.unpackFrom(to, buf[:0]), c.List...)
	i, _ := search(list, max(first, to))
	j, _ := search(list, last+1)
	moved := Credits(0)
	for _, o := range list[i:max(i, j)] {
		moved += o.N
	}
	if c.List = list; moved > 0 {
		c.List, c.Sum = slices.Delete(list, i, j), c.Sum-moved
		c.Add(to, moved)
	}
	return c
}

// Expire removes the charges that expire at t or earlier, and returns their sum.
func (c *Charges) Expire(t Instant) (n Credits) {
	if c.Packed != "" {
		n = c.expirePacked(t)
	}
	for len(c.List) > 0 && c.List[0].Until <= t {
		n, c.List = n+c.List[0].N, c.List[1:]
	}
	if len(c.List) == 0 {
		c.List, c.Packed, c.Base = nil, "", 0
	}
	c.Sum -= n
	return n
}

// At returns the credits that expire exactly at until.
func (c Charges) At(until Instant) Credits {
	if c.isPacked(until) {
		at, prev, _ := c.seek(until)
		if o, _ := c.Packed.read(at, prev); o.Until == until {
			return o.N
		}
	} else if i, found := search(c.List, until); found {
		return c.List[i].N
	}
	return 0
}

// After returns the credits that expire later than t. It adds up the shorter part of the set.
func (c Charges) After(t Instant) (n Credits) {
	i, _ := search(c.List, t+1)
	switch {
	case c.isPacked(t+1) && t-c.Base > c.Packed.last()-t:
		_, _, n = c.seek(t + 1)
	case c.isPacked(t + 1), c.Packed == "" && i < len(c.List)/2:
		c.Expire(t)
		return c.Sum
	}
	for _, o := range c.List[i:] {
		n += o.N
	}
	return n
}

// First returns the charge with the earliest expiry, or the zero value if there are no charges.
func (c *Charges) First() (o Out) {
	if c.Packed.entries() != "" {
		o, _ = c.Packed.read(0, c.Base)
	} else if len(c.List) > 0 {
		o = c.List[0]
	}
	return o
}

// Last returns the latest expiry, or 0 if there are no charges.
func (c Charges) Last() Instant {
	if len(c.List) == 0 {
		return 0
	}
	return c.List[len(c.List)-1].Until
}

// Unpacked returns all charges for reading, earliest first. The result may be List.
func (c Charges) Unpacked() []Out {
	if c.Packed.entries() == "" {
		return c.List
	}
	return c.unpack()
}

// unpack returns all charges of a packed set in a new list.
func (c Charges) unpack() []Out {
	most := len(c.List)
	for _, b := range []byte(c.Packed.entries()) {
		most += int(^b >> 7) // the last byte of a varint
	}
	return append(c.Packed.appendTo(make([]Out, 0, most), 0, c.Base), c.List...)
}

// Clone returns a copy that shares no mutable memory with c.
func (c Charges) Clone() Charges {
	if c.Packed == "" {
		c.List = slices.Clone(c.List)
	} else {
		c.List = newList(c.List)
	}
	return c
}

// search is a binary search. Unlike slices.BinarySearchFunc, it makes no call for each step.
func search(list []Out, until Instant) (i int, found bool) {
	for end := len(list); i < end; {
		if mid := (i + end) >> 1; list[mid].Until < until {
			i = mid + 1
		} else {
			end = mid
		}
	}
	return i, i < len(list) && list[i].Until == until
}
