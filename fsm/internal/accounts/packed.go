package accounts

import (
	"encoding/binary"

	"github.com/leased-io/leased/budget"
)

// packed is an account without pointers. Its first byte has a flag for each number that is not 0,
// and those numbers follow as varints. With hasOut, the length and the elements of Account.Out
// come next. The rest are the timed charges, up to a zero byte. A charge is the number of steps
// from the previous one, and its amount unless that is 1.
//
// If the first byte is isFull, an index into store.full follows instead. The zero value is an
// unused account.
type packed [24]byte

const (
	hasUsed = 1 << iota
	hasPeak
	hasAskers
	hasPrevAskers
	hasTokens
	hasParts
	hasAt
	hasOut

	isFull = 0xff
)

// maxCharges and maxOut bound the lists of a packed account, and so the time to unpack it.
const maxCharges, maxOut = 12, 2

// lists has the arrays for the lists of an unpacked account, with room to add an element to each.
type lists struct {
	timed [maxCharges + 1]budget.Out
	out   [maxOut + 1]budget.Out
}

// maxSteps bounds an expiry in steps, so that a difference of two has room for a sign and a flag.
const maxSteps = 1 << 60

// format has what the packed accounts of one table have in common.
type format struct {
	// step divides the expiry of every packed charge. It is positive.
	step budget.Instant
	// origin is what instants are relative to: the first one that was packed, or 0 before that.
	origin budget.Instant
}

// fullIndex returns the index of an account that is not packed.
func (p *packed) fullIndex() (i int, ok bool) {
	return int(binary.LittleEndian.Uint32(p[1:])), p[0] == isFull
}

func (p *packed) setFullIndex(i int) {
	p[0] = isFull
	binary.LittleEndian.PutUint32(p[1:], uint32(i))
}

// pack stores a in p, if unpack would return an equal account. Otherwise it leaves p unchanged and
// returns false.
func (f *format) pack(p *packed, a *budget.Account) bool {
	if len(a.Out) > maxOut || len(a.Timed.List) > maxCharges || a.Tenants != nil || a.Ticked != nil ||
		a.Size != nil || a.Timed.Packed != "" {
		return false
	}
	var buf [(8 + 2*maxOut) * binary.MaxVarintLen64]byte
	b := appendField(buf[:1], hasUsed, uint64(a.Used))
	b = appendField(b, hasPeak, uint64(a.Peak))
	b = appendField(b, hasAskers, uint64(a.Askers))
	b = appendField(b, hasPrevAskers, uint64(a.PrevAskers))
	b = appendField(b, hasTokens, uint64(a.Tokens))
	b = appendField(b, hasParts, a.Parts)
	if a.At != 0 {
		b[0] |= hasAt
		b = f.appendInstant(b, a.At)
	}
	b = appendField(b, hasOut, uint64(len(a.Out)))
	for _, out := range a.Out {
		if out.Until == 0 { // it could not become the origin
			return false
		}
		b = binary.AppendUvarint(f.appendInstant(b, out.Until), uint64(out.N))
	}
	ok := a.Timed.Sum == 0
	if len(a.Timed.List) > 0 {
		b, ok = f.appendCharges(b, a)
	}
	if !ok || len(b) > len(p) || b[0] == isFull {
		return false
	}
	*p = packed(buf[:len(p)])
	return true
}

// appendInstant appends an instant that is not 0.
func (f *format) appendInstant(b []byte, t budget.Instant) []byte {
	if f.origin == 0 {
		f.origin = t
	}
	return binary.AppendUvarint(b, zigzag(t-f.origin))
}

// appendCharges appends the timed charges of an account that has some, or returns false.
func (f *format) appendCharges(b []byte, a *budget.Account) (_ []byte, ok bool) {
	if f.origin == 0 {
		f.origin = a.Timed.List[0].Until
	}
	prev, sum := f.firstStep(a.At), budget.Credits(0)
	for _, c := range a.Timed.List {
		steps := c.Until / f.step
		if steps == 0 || steps*f.step != c.Until || uint64(steps|prev) >= maxSteps ||
			len(b) >= len(packed{}) {
			return b, false
		}
		if head := (zigzag(steps-prev) + 1) << 1; c.N == 1 {
			b = binary.AppendUvarint(b, head)
		} else {
			b = binary.AppendUvarint(binary.AppendUvarint(b, head|1), uint64(c.N))
		}
		prev, sum = steps, sum+c.N
	}
	return b, sum == a.Timed.Sum
}

func appendField(b []byte, flag byte, n uint64) []byte {
	if n == 0 {
		return b
	}
	b[0] |= flag
	return binary.AppendUvarint(b, n)
}

// firstStep returns what the first charge of an account is relative to. At is Account.At.
func (f *format) firstStep(at budget.Instant) budget.Instant {
	if at == 0 {
		at = f.origin
	}
	return at / f.step
}

// unpack sets a to the account in p. Its lists use the arrays in buf, or new ones if buf is nil.
func (f *format) unpack(a *budget.Account, p *packed, buf *lists) {
	r := reader{p: p, next: 1}
	*a = budget.Account{}
	a.Used, a.Peak = budget.Credits(r.field(hasUsed)), budget.Credits(r.field(hasPeak))
	a.Askers, a.PrevAskers = uint32(r.field(hasAskers)), uint32(r.field(hasPrevAskers))
	a.Tokens, a.Parts = budget.Credits(r.field(hasTokens)), r.field(hasParts)
	if p[0]&hasAt != 0 {
		a.At = f.origin + unzigzag(r.uint())
	}
	var out, list []budget.Out
	if buf != nil {
		out, list = buf.out[:0], buf.timed[:0]
	}
	for range r.field(hasOut) {
		out = append(out, budget.Out{Until: f.origin + unzigzag(r.uint()), N: budget.Credits(r.uint())})
		a.Out = out
	}
	if !r.more() {
		return
	}
	for steps := f.firstStep(a.At); r.more(); {
		head, n := r.uint(), budget.Credits(1)
		if head&1 != 0 {
			n = budget.Credits(r.uint())
		}
		steps += unzigzag(head>>1 - 1)
		list, a.Timed.Sum = append(list, budget.Out{Until: steps * f.step, N: n}), a.Timed.Sum+n
	}
	a.Timed.List = list
}

// reader reads the varints that pack has written.
type reader struct {
	p    *packed
	next int
}

func (r *reader) more() bool { return r.next < len(r.p) && r.p[r.next] != 0 }

func (r *reader) field(flag byte) uint64 {
	if r.p[0]&flag == 0 {
		return 0
	}
	return r.uint()
}

func (r *reader) uint() (n uint64) {
	for shift := 0; ; shift += 7 {
		c := r.p[r.next]
		r.next++
		if n |= uint64(c&0x7f) << (shift & 63); c < 0x80 {
			return n
		}
	}
}

func zigzag(d budget.Instant) uint64 { return uint64(d<<1 ^ d>>63) }

func unzigzag(n uint64) budget.Instant { return budget.Instant(n>>1) ^ -budget.Instant(n&1) }
