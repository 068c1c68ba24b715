package sizing

import (
	"math"
	"time"

	"github.com/leased-io/leased/budget"
)

const (
	// GridArms is the number of fixed sizes: a limit's bound, a half of it, a quarter and so on, as
	// long as that is at least one credit.
	GridArms = 12
	// EOQArms is the number of sizes that are multiples of the economic order quantity: half of it,
	// once and twice.
	EOQArms = 3
)

// Demand is summed up over slots. A slot is a 64th of a window, within these bounds.
const (
	slotsPerWindow = 64
	minSlot        = time.Millisecond
	maxSlot        = time.Second
)

// Sizer chooses how many credits of one limit a holder orders. It implements lease.Sizer: the
// holder reports every offer to Offered, and asks Size before it orders. Time is given as readings
// of the holder's monotonic clock, in nanoseconds. A Sizer is not safe for concurrent use.
type Sizer struct {
	policy Policy
	seed   uint64
	span   time.Duration

	// first is the first reading, if started. The other times are nanoseconds after it, never
	// negative.
	started    bool
	first      int64
	now        int64 // the latest reading
	slotStart  int64 // when the present slot began
	roundStart int64 // when the present round began
	windowEnd  int64 // when the present window ends; always after slotStart

	fresh  budget.Credits // the demand in the slot so far
	offers int64          // the number of offers in the slot

	predictor predictor
	ledger    ledger
	learners  learners
	grid      [GridArms]float64 // the fixed sizes, fixed of them
	fixed     int
	size      arms // the size that each arm orders: see resize
	arm       int  // the arm of the present round
}

// New returns a sizer for a limit. Both limit and c must be valid. For PolicyFixed, use NewFixed.
func New(limit budget.Limit, c Config) *Sizer {
	bound := max(1, min(limit.Capacity(), budget.MaxAmount))
	s := &Sizer{policy: c.Policy, seed: c.Seed, span: max(limit.Span(), 1)}
	s.predictor.slot = min(max(s.span/slotsPerWindow, minSlot), maxSlot)
	s.ledger = ledger{bound: float64(bound), hold: float64(c.Stranding) / float64(bound)}
	if c.Policy != PolicyEOQ {
		for size := bound; s.fixed < GridArms && size > 0; size /= 2 {
			s.grid[s.fixed] = float64(size)
			s.fixed++
		}
	}
	s.ledger.n = s.fixed
	switch c.Policy {
	case PolicyEOQ:
		s.ledger.n++
	case PolicyAided:
		s.ledger.n += EOQArms
	}
	s.learners = newLearners(s.ledger.n)
	return s
}

// Offered records an offer of n credits, admitted or not. It allocates nothing.
func (s *Sizer) Offered(now int64, n budget.Credits) {
	s.advance(now)
	s.fresh = min(s.fresh+min(max(0, n), budget.MaxAmount), budget.MaxAmount)
	s.offers++
}

// Size returns how many credits to order, at least 1, and the reserve: how few may be left when
// they are ordered, given that they take lead to arrive. Neither exceeds budget.MaxAmount. Left is
// how long the limit's window still lasts, or 0 if that is not known. Size allocates nothing.
func (s *Sizer) Size(now int64, left, lead time.Duration) (size, reserve budget.Credits) {
	s.advance(now)
	if left > 0 {
		s.windowEnd = after(s.now, min(left, s.span))
	}
	until := time.Duration(s.windowEnd - s.now)
	reserve = credits(s.predictor.reserve(min(max(0, lead), until), float64(s.fresh)))
	return s.choose(), reserve
}

// advance closes the slot, the window and the round if they are over at a reading. It takes the
// same time however long ago the last call was.
func (s *Sizer) advance(reading int64) {
	now := s.elapsed(reading)
	if now <= s.now {
		return // from before the latest one
	}
	s.now = now
	if s.offers > 0 && now >= s.slotEnd() {
		s.closeSlot(s.slotEnd())
	}
	if s.offers == 0 {
		s.passIdle(min(now, s.windowEnd))
	}
	if now < s.windowEnd {
		return
	}
	s.ledger.endWindow()
	// Whole windows without an offer cost nothing.
	missed := (now - s.windowEnd) / int64(s.span) * int64(s.span)
	s.slotStart = s.windowEnd + missed
	s.windowEnd = after(s.slotStart, s.span)
	s.predictor.passIdle(missed / int64(s.predictor.slot))
	s.closeRound()
	s.passIdle(now)
}

// elapsed returns the time since the first reading, when the first window is assumed to begin.
func (s *Sizer) elapsed(reading int64) int64 {
	if !s.started {
		s.started, s.first, s.windowEnd = true, reading, int64(s.span)
		s.startRound()
	}
	t := reading - s.first
	switch {
	case reading <= s.first:
		return 0
	case t < 0:
		return math.MaxInt64
	}
	return t
}

// slotEnd returns when the present slot ends. That is when its window ends at the latest.
func (s *Sizer) slotEnd() int64 { return min(after(s.slotStart, s.predictor.slot), s.windowEnd) }

// closeSlot ends the present slot, which had offers.
func (s *Sizer) closeSlot(at int64) {
	demand := float64(s.fresh)
	s.resize(s.slotStart)
	s.ledger.playSlot(demand, float64(s.offers), s.partOfWindow(at), &s.size)
	s.predictor.learn(demand)
	s.fresh, s.offers, s.slotStart = 0, 0, at
	if at-s.roundStart >= int64(s.roundLength()) {
		s.closeRound()
	}
}

// passIdle passes time without offers: the whole slots until a time, or all time until the window's
// end.
func (s *Sizer) passIdle(until int64) {
	slots := (until - s.slotStart) / int64(s.predictor.slot)
	if until >= s.windowEnd {
		s.ledger.playIdle(s.partOfWindow(until))
		s.slotStart = until
	} else if slots > 0 {
		at := s.slotStart + slots*int64(s.predictor.slot)
		s.ledger.playIdle(s.partOfWindow(at))
		s.slotStart = at
	}
	s.predictor.passIdle(slots)
}

// partOfWindow returns the time from the slot's start until at, as a part of a window.
func (s *Sizer) partOfWindow(at int64) float64 { return float64(at-s.slotStart) / float64(s.span) }

// credits returns x rounded up and cut to 0..budget.MaxAmount. A NaN counts as 0.
func credits(x float64) budget.Credits {
	switch {
	case !(x > 0):
		return 0
	case x >= float64(budget.MaxAmount):
		return budget.MaxAmount
	}
	return budget.Credits(math.Ceil(x))
}

// after returns the reading d after t, saturated. d is not negative.
func after(t int64, d time.Duration) int64 {
	if t > math.MaxInt64-int64(d) {
		return math.MaxInt64
	}
	return t + int64(d)
}
