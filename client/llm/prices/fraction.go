package prices

import (
	"math/bits"

	"github.com/leased-io/leased/budget"
)

// maxPrice is the highest price, in microdollars.
const maxPrice = million*million - 1

// scale returns price*numerator/divisor, rounded up and at most maxPrice.
func scale(price, numerator, divisor uint64) uint64 {
	hi, lo := bits.Mul64(price, numerator)
	if hi >= divisor {
		return maxPrice
	}
	quotient, remainder := bits.Div64(hi, lo, divisor)
	return min(min(quotient, maxPrice)+min(remainder, 1), maxPrice)
}

const (
	million = 1_000_000
	// denominator is a multiple of a million tokens and of 60 seconds.
	denominator = 3 * million
)

// fraction is an exact number of microdollars: a 128-bit numerator over denominator. It saturates
// above any amount. A count has 63 bits and a scaled price at most 62, so a term cannot overflow.
type fraction struct{ hi, lo uint64 }

// add adds the cost of count units, of which per units cost price.
func (f *fraction) add(count int64, price, per uint64) {
	hi, lo := bits.Mul64(uint64(max(count, 0)), price*(denominator/per))
	var carry uint64
	f.lo, carry = bits.Add64(f.lo, lo, 0)
	f.hi = min(f.hi+hi+carry, denominator)
}

// ceil returns the fraction rounded up, and at most budget.MaxAmount.
func (f *fraction) ceil() int64 {
	const most = uint64(budget.MaxAmount)
	if f.hi >= denominator { // the quotient needs more than 64 bits
		return int64(most)
	}
	quotient, remainder := bits.Div64(f.hi, f.lo, denominator)
	if quotient < most && remainder > 0 {
		quotient++
	}
	return int64(min(quotient, most))
}
