package direct

import (
	"math"
	"time"

	"github.com/leased-io/leased/budget"
)

// anyUint is the bound of a number that the caller checks itself.
const anyUint = math.MaxUint64

// decoder reads varints and strings. After an error it is empty, and returns zero values.
type decoder[T string | []byte] struct {
	rest   T
	failed bool
}

func (d *decoder[T]) fail() { d.rest, d.failed = d.rest[:0], true }

// uint reads an unsigned varint of at most nine bytes and at most the value limit.
func (d *decoder[T]) uint(limit uint64) uint64 {
	rest := d.rest
	if len(rest) > 0 && rest[0] < 0x80 && uint64(rest[0]) <= limit {
		d.rest = rest[1:]
		return uint64(rest[0])
	}
	var n uint64
	for i := range min(len(rest), 9) {
		c := rest[i]
		n |= uint64(c&0x7f) << (7 * i & 63)
		if c < 0x80 && n <= limit {
			d.rest = rest[i+1:]
			return n
		}
		if c < 0x80 {
			break
		}
	}
	d.fail()
	return 0
}

func (d *decoder[T]) credits() budget.Credits {
	return budget.Credits(d.uint(uint64(budget.MaxAmount)))
}

func (d *decoder[T]) duration() time.Duration { return time.Duration(d.uint(math.MaxInt64)) }

// text reads a length of at most limit, and that many bytes.
func (d *decoder[T]) text(limit uint64) T {
	n := d.uint(limit)
	if n > uint64(len(d.rest)) {
		d.fail()
		return d.rest
	}
	text := d.rest[:n]
	d.rest = d.rest[n:]
	return text
}
