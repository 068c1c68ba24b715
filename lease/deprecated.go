package lease

import "time"

// MaxPurseLimits is MaxPoolLimits.
//
// Deprecated: use MaxPoolLimits.
const MaxPurseLimits = MaxPoolLimits

// MaxStripes is MaxPoolShards.
//
// Deprecated: use MaxPoolShards.
const MaxStripes = MaxPoolShards

// Purse is TokenPool.
//
// Deprecated: use TokenPool.
type Purse = TokenPool

// Lent is PoolTally.
//
// Deprecated: use PoolTally.
type Lent = PoolTally

// Lend is CheckOut.
//
// Deprecated: use CheckOut.
func (h *Holder) Lend(now Reading, span time.Duration, most int) *Purse {
	return h.CheckOut(now, span, most)
}

// Recall is Reclaim.
//
// Deprecated: use Reclaim.
func (h *Holder) Recall(now Reading) Lent { return h.Reclaim(now) }

// LostIn is SlotsExpireIn.
//
// Deprecated: use SlotsExpireIn.
func (h *Holder) LostIn(now Reading) (in time.Duration, used bool) {
	return h.SlotsExpireIn(now)
}

// Offer is RecordDemand.
//
// Deprecated: use RecordDemand.
func (h *Holder) Offer(now Reading, cost Cost) { h.RecordDemand(now, cost) }

// RunsLow is BelowLowWater.
//
// Deprecated: use BelowLowWater.
func (h *Holder) RunsLow(now Reading) bool { return h.BelowLowWater(now) }

// Sent is StartAttempt.
//
// Deprecated: use StartAttempt.
func (h *Holder) Sent(now Reading) (id uint64) { return h.StartAttempt(now) }

// Take is Accept.
//
// Deprecated: use Accept.
func (h *Holder) Take(now Reading, id uint64, answer Answer) { h.Accept(now, id, answer) }

// Told is NotifyRevision.
//
// Deprecated: use NotifyRevision.
func (h *Holder) Told(now Reading, revision uint64) bool {
	return h.NotifyRevision(now, revision)
}

// ExpectOne says that no caller has made the offers so far.
//
// Deprecated: use Prefetch in place of Admit and ExpectOne.
func (h *Holder) ExpectOne() {
	for i := range h.states {
		l := &h.states[i]
		l.policy.bursts, l.policy.opened = bursts{}, true
	}
}
