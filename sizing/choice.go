package sizing

import (
	"time"

	"github.com/leased-io/leased/budget"
)

// A round is the time for which one arm chooses the size of orders. It is a quarter of a window,
// but at most a minute.
//
// The ledger plays every arm on from one round to the next, so that an arm's costs are those of a
// holder that always orders by it. A holder that changes the arm in the middle of a window may pay
// one more order for each change. But shorter rounds learn sooner, and on an hour of calls to a
// language model that is worth more.
const (
	roundsPerWindow = 4
	maxRound        = time.Minute
)

// Status is what a sizer knows and has chosen, for people.
type Status struct {
	Policy Policy
	// Size is the size of an order now. Expected is the demand in the rest of the window.
	Size, Expected budget.Credits
	// Rounds counts the rounds that something was learned from.
	Rounds uint64
	// Regret is how much more the choices so far are expected to have cost than the best arm would
	// have, in calls. A negative one means that they cost less. It never exceeds Bound, whatever the
	// demand was. Both follow the ledger, and are 0 with PolicyEOQ, which has one arm.
	Regret, Bound float64
}

// Status describes the sizer.
func (s *Sizer) Status(now int64) Status {
	s.advance(now)
	left := time.Duration(s.windowEnd - s.now)
	return Status{
		Policy:   s.policy,
		Size:     s.choose(),
		Expected: credits(s.predictor.expected(left, float64(s.fresh))),
		Rounds:   s.learners.rounds,
		Regret:   s.learners.excess,
		Bound:    s.learners.regret(),
	}
}

func (s *Sizer) roundLength() time.Duration { return min(s.span/roundsPerWindow, maxRound) }

// closeRound tells the learners what each arm has cost, and starts the next round. It goes on with
// the same arm if nothing was offered.
func (s *Sizer) closeRound() {
	s.roundStart = s.slotStart
	if cost := s.ledger.takeCosts(); cost != (arms{}) {
		s.learners.learn(&cost)
		s.startRound()
	}
}

// startRound draws the arm of the next round. PolicyAided gives the learners a forecast as a hint.
func (s *Sizer) startRound() {
	var hint arms
	if s.policy == PolicyAided {
		s.resize(s.slotStart)
		t := s.roundLength()
		d := s.predictor.expected(t, 0)
		hint = s.ledger.forecast(d, float64(t)/float64(s.span), &s.size)
	}
	s.learners.prepare(&hint)
	s.arm = s.learners.draw(point(s.seed, s.learners.rounds))
}

// choose returns the size of an order now, by the arm of the round.
func (s *Sizer) choose() budget.Credits {
	s.resize(s.now)
	return credits(s.size[s.arm])
}

// multiples are the sizes of the EOQ arms, as multiples of the economic order quantity. PolicyEOQ
// has only the first one.
var multiples = [EOQArms]float64{1, 0.5, 2}

// resize sets the size that each arm orders at a time within the window. It is at least 1.
func (s *Sizer) resize(at int64) {
	left, fresh := time.Duration(max(1, s.windowEnd-at)), float64(s.fresh)
	most := s.ledger.bound
	if s.policy == PolicyAided {
		// More than a burst could spend in the rest of the window would be stranded.
		most = max(1, s.predictor.reserve(left, fresh))
	}
	for i, size := range s.grid[:s.fixed] {
		s.size[i] = min(size, most)
	}
	demand := min(s.predictor.expected(left, fresh), s.ledger.bound)
	eoq := economicOrder(demand, float64(left)/float64(s.span), s.ledger.hold)
	for i := s.fixed; i < s.ledger.n; i++ {
		s.size[i] = max(1, multiples[i-s.fixed]*eoq)
	}
}
