package budget

import (
	"math/bits"
	"time"
)

// Headroom is how many more requests of one cost a limit allows: Remaining divided by Cost.
type Headroom struct {
	Remaining, Cost Credits // neither is negative
	Per             time.Duration
}

// Less reports whether h allows fewer requests than o. If both allow equally many, it reports
// whether h has the longer period, and so probably the longer wait.
func (h Headroom) Less(o Headroom) bool {
	hHigh, hLow := bits.Mul64(uint64(h.Remaining), uint64(max(1, o.Cost)))
	oHigh, oLow := bits.Mul64(uint64(o.Remaining), uint64(max(1, h.Cost)))
	switch {
	case hHigh != oHigh:
		return hHigh < oHigh
	case hLow != oLow:
		return hLow < oLow
	}
	return h.Per > o.Per
}
