package budget

import (
	"encoding/binary"
	"errors"
)

// PackedCharges is an immutable list of charges, earliest first, in one to three bytes for a
// typical charge. Its format is part of a snapshot.
//
// An entry is a varint with the amount above two low bits. Their values 1, 2 and 3 mean that the
// charge expires 1, 2 or 4 steps after the previous one. A varint with the low bits 0 may precede
// it, and adds the steps above them. So the entries can be read in both directions.
//
// A trailer follows the entries: the step, the last entry's expiry and Rounding.Until as 64-bit
// little-endian integers, and a byte with the steps of Rounding.Grid. The empty string has neither
// entries nor rounding.
type PackedCharges string

const (
	trailerSize = 3*8 + 1
	// maxEntrySize bounds the two varints of an entry.
	maxEntrySize = 2 * binary.MaxVarintLen64
)

// entries returns p without its trailer.
func (p PackedCharges) entries() PackedCharges { return p[:max(0, len(p)-trailerSize)] }

// trailerField returns one of the integers in the trailer of a list that is not "".
func (p PackedCharges) trailerField(i int) Instant {
	at := len(p) - trailerSize + 8*i
	return Instant(binary.LittleEndian.Uint64([]byte(p[at : at+8])))
}

func (p PackedCharges) step() Instant { return p.trailerField(0) }

// last returns the expiry of the last entry. It equals Charges.Base if there are no entries.
func (p PackedCharges) last() Instant { return p.trailerField(1) }

func (p PackedCharges) rounding() Rounding {
	if p == "" {
		return Rounding{}
	}
	return Rounding{Until: p.trailerField(2), Grid: p.step() * Instant(p[len(p)-1])}
}

func appendTrailer(b []byte, step, last Instant, r Rounding) []byte {
	for _, t := range [...]Instant{step, last, r.Until} {
		b = binary.LittleEndian.AppendUint64(b, uint64(t))
	}
	return append(b, byte(r.Grid/step))
}

// appendEntries appends charges that expire after prev, and returns the last expiry.
func appendEntries(b []byte, list []Out, step, prev Instant) (_ []byte, last Instant) {
	for _, o := range list {
		code := uint64((o.Until - prev) / step)
		if code == 4 {
			code = 3
		} else if code > 2 {
			b, code = binary.AppendUvarint(b, (code-1)<<2), 1
		}
		b, prev = binary.AppendUvarint(b, uint64(o.N)<<2|code), o.Until
	}
	return b, prev
}

// varint returns the varint at an offset, and the offset after it.
func (p PackedCharges) varint(at int) (v uint64, next int) {
	for shift := 0; ; shift += 7 {
		c := p[at]
		at++
		if v |= uint64(c&0x7f) << (shift & 63); c < 0x80 {
			return v, at
		}
	}
}

// entry returns the steps and the amount of the entry at an offset, and the offset after it.
func (p PackedCharges) entry(at int) (steps Instant, n Credits, next int) {
	v, next := p.varint(at)
	if v&3 == 0 {
		steps = Instant(v >> 2)
		v, next = p.varint(next)
	}
	return steps + 1<<(v&3)>>1, Credits(v >> 2), next
}

// read returns the charge at an offset, and the offset after it. Prev is the previous expiry.
func (p PackedCharges) read(at int, prev Instant) (o Out, next int) {
	steps, n, next := p.entry(at)
	return Out{prev + steps*p.step(), n}, next
}

// varintBefore returns the offset of the varint that ends at a positive offset.
func (p PackedCharges) varintBefore(at int) int {
	for at--; at > 0 && p[at-1] >= 0x80; {
		at--
	}
	return at
}

// appendTo appends the charges from an offset on. Prev is the previous expiry.
func (p PackedCharges) appendTo(list []Out, at int, prev Instant) []Out {
	for end, step := len(p.entries()), p.step(); at < end; {
		steps, n, next := p.entry(at)
		prev, at = prev+steps*step, next
		list = append(list, Out{prev, n})
	}
	return list
}

// MarshalBinary returns the bytes of p.
func (p PackedCharges) MarshalBinary() ([]byte, error) { return []byte(p), nil }

// UnmarshalBinary sets p to a copy of b. It fails unless b can be read to its end; Charges.Check
// verifies the values.
func (p *PackedCharges) UnmarshalBinary(b []byte) error {
	list, malformed := PackedCharges(b), errors.New("budget: malformed packed charges")
	if len(b) > 0 && (len(b) < trailerSize || list.step() < 1 || list.step() > Instant(MaxPer) ||
		list.rounding().Until != 0 && list.rounding().Grid == 0) {
		return malformed
	}
	skipped := false
	for rest := b[:len(list.entries())]; len(rest) > 0 || skipped; {
		v, size := binary.Uvarint(rest)
		if size < 1 || skipped && v&3 == 0 {
			return malformed
		}
		rest, skipped = rest[size:], v&3 == 0
	}
	*p = list
	return nil
}

// isPacked reports whether a charge that expires at until belongs in c.Packed.
func (c *Charges) isPacked(until Instant) bool {
	return len(c.Packed) > trailerSize && until <= c.Packed.last()
}

// seek returns the offset of the first entry that expires at until or later, the expiry before it,
// and the sum from there on. It searches from the end, where most changes are.
func (c *Charges) seek(until Instant) (at int, prev Instant, sum Credits) {
	p, step := c.Packed, c.Packed.step()
	for at, prev = len(p.entries()), p.last(); at > 0 && prev >= until; {
		if at = p.varintBefore(at); at > 0 {
			if skip := p.varintBefore(at); p[skip]&3 == 0 {
				at = skip
			}
		}
		steps, n, _ := p.entry(at)
		prev, sum = prev-steps*step, sum+n
	}
	return at, prev, sum
}

// splice adds n credits, which may be negative, to a packed charge. It does nothing and returns
// false if the charge would be negative.
func (c *Charges) splice(until Instant, n Credits) bool {
	p, step := c.Packed, c.Packed.step()
	at, prev, _ := c.seek(until)
	o, next := p.read(at, prev)
	var array [2]Out
	list := array[:0]
	switch {
	case o.Until != until && n > 0:
		list = append(list, Out{until, n}, o)
	case o.Until != until || o.N+n < 0:
		return false
	case o.N+n > 0:
		list = append(list, Out{until, o.N + n})
	case next < len(p.entries()): // the next entry gets another predecessor
		o, next = p.read(next, until)
		list = append(list, o)
	}
	if until <= prev { // it is before the first entry
		c.Base, prev = until-step, until-step
	}
	var buf [2*maxEntrySize + trailerSize]byte
	b, last := appendEntries(buf[:0], list, step, prev)
	if next == len(p.entries()) {
		b, next = appendTrailer(b, step, last, p.rounding()), len(p)
	}
	c.Packed, c.Sum = p[:at]+PackedCharges(b)+p[next:], c.Sum+n
	return true
}

// unpackFrom removes the entries that expire at until or later, and appends them to list.
func (c *Charges) unpackFrom(until Instant, list []Out) []Out {
	if !c.isPacked(until) {
		return list
	}
	p := c.Packed
	at, prev, _ := c.seek(until)
	var buf [trailerSize]byte
	c.Packed = p[:at] + PackedCharges(appendTrailer(buf[:0], p.step(), prev, p.rounding()))
	return p.appendTo(list, at, prev)
}

// expirePacked removes the entries that expire at t or earlier, and returns their sum. It removes
// the trailer once the rounding concerns only expired charges.
func (c *Charges) expirePacked(t Instant) (n Credits) {
	for step := c.Packed.step(); len(c.Packed) > trailerSize; {
		steps, amount, next := c.Packed.entry(0)
		if c.Base+steps*step > t {
			return n
		}
		c.Packed, c.Base, n = c.Packed[next:], c.Base+steps*step, n+amount
	}
	if c.Packed.rounding().Until <= max(0, t) {
		c.Packed, c.Base = "", 0
	}
	return n
}
