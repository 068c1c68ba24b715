package budget

import (
	"math/bits"
	"time"
)

// PartsRefill returns how much of a token bucket's Amount n parts with a positive period take. The
// result is rounded up, and at most MaxAmount.
func (l Limit) PartsRefill(n Credits, period time.Duration) Credits {
	return mulAddDiv(n, l.pace(), period-1, period)
}

// PartsWithin returns the most parts with a period whose PartsRefill does not exceed refill.
func (l Limit) PartsWithin(refill Credits, period time.Duration) Credits {
	return mulAddDiv(refill, period, 0, l.pace())
}

// mulAddDiv returns (n*mul + add) / div, at most MaxAmount.
func mulAddDiv(n Credits, mul, add, div time.Duration) Credits {
	hi, lo := bits.Mul64(uint64(n), uint64(mul))
	lo, carry := bits.Add64(lo, uint64(add), 0)
	if hi += carry; hi >= uint64(div) {
		return MaxAmount
	}
	q, _ := bits.Div64(hi, lo, uint64(div))
	return Credits(min(q, uint64(MaxAmount)))
}
