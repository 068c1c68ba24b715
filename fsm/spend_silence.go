package fsm

import (
	"math"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/holds"
	"github.com/leased-io/leased/internal/spend"
)

// This file charges abandoned holds. A silent reporter may be dead or only cut off.
// Its holds are first booked at their typical cost, and later lose their headroom. They stay in the
// table, so that a reporter that returns replaces each estimate with the true cost.

// book records the typical cost of a hold as estimated spend, or reverses that.
func (s spendLedger) book(h *holds.Hold, booked bool) {
	if booked && !h.Booked {
		s.record(h, h.Estimate(), h.Estimate())
	} else if h.Booked && !booked {
		s.record(h, -h.Estimate(), -h.Estimate())
	}
	h.Booked = booked
}

func (s spendLedger) bookAll(r *holds.Reporter, booked bool) {
	for _, h := range r.Holds() {
		s.book(h, booked)
	}
}

const (
	// releaseDelay is how long the requests of a silent reporter may still run. A hold admits them
	// until its TTL ends (R5).
	releaseDelay = spend.HoldTTL + spend.RequestTimeout
	// reconnectDelay is how long a reporter has to find a new leader.
	reconnectDelay = time.Minute
)

// silence books the holds of a reporter, and schedules the refund of their headroom. The delay
// counts from now, because cluster time may have jumped over an outage in which no reporter could
// report.
func (s spendLedger) silence(r *holds.Reporter, delay time.Duration) {
	s.bookAll(r, true)
	if s.version.before10() {
		delay = releaseDelayV9
	}
	var releaseAt budget.Instant
	if r.HasJobs() {
		releaseAt = s.t.Add(delay)
	}
	for _, h := range r.Holds() {
		if h.Headroom > 0 {
			releaseAt = max(releaseAt, s.t.Add(delay), h.Until)
		}
	}
	if s.holds.SetState(r, false, releaseAt); releaseAt != 0 {
		r.Epoch = s.epoch
	}
}

// releaseAll refunds the headroom of a silent reporter. Its jobs keep theirs for as long as they
// may run.
func (s spendLedger) releaseAll(r *holds.Reporter) {
	if r.Epoch != s.epoch { // the delay may have passed while the cluster had no leader
		s.silence(r, reconnectDelay)
		return
	}
	for _, h := range r.Holds() {
		s.release(h)
	}
	end := r.Seen.Add(spend.JobTimeout)
	if r.HasJobs() && s.t < end && (r.Closing || !s.version.before10()) {
		s.holds.SetState(r, false, end)
		return
	}
	for _, h := range r.TakeJobs() {
		s.release(h)
	}
	s.holds.SetState(r, false, 0)
}

// abandoned reports whether a hold is not expected to refund anything.
func (s spendLedger) abandoned(h *holds.Hold, now budget.Instant) bool {
	return s.holds.Abandoned(h, now) && (h.Headroom == 0 || s.version.before10())
}

// release refunds the headroom of a hold, which leaves its estimate unchanged.
func (s spendLedger) release(h *holds.Hold) {
	if h.Headroom > 0 {
		s.settleHold(h, &spend.Entry{}, h.Estimate())
		h.Released = true
	}
}

// writeOff removes an abandoned hold. Its typical cost counts as estimated spend.
func (s spendLedger) writeOff(h *holds.Hold) {
	s.book(h, true)
	s.release(h)
	s.chargeEarly(h, h.Amount)
	if h.Session == 0 && h.Amount > 0 {
		s.chargeOverrun(h, h.Amount)
	}
	s.holds.Remove(h)
	s.endLeases(h)
}

func (s spendLedger) writeOffBelow(r *holds.Reporter, floor uint64) {
	for len(r.Holds()) > 0 && (r.Holds()[0].Number < floor || floor == math.MaxUint64) {
		s.writeOff(r.Holds()[0])
	}
}

// expire books and releases the holds of silent reporters, and removes old holds and reporters. If
// there are very many, it leaves the rest to the next entries.
func (s spendLedger) expire() {
	for range s.bounds.expired {
		if r, at := s.holds.NextSilent(); r != nil && at <= s.t {
			s.silence(r, releaseDelay)
		} else if r, at := s.holds.NextRelease(); r != nil && at <= s.t {
			s.releaseAll(r)
		} else if h := s.holds.Expired(s.t); h != nil {
			s.writeOff(h)
		} else if r := s.holds.Obsolete(s.t); r != nil {
			s.writeOffBelow(r, math.MaxUint64)
			s.holds.Forget(r)
		} else {
			return
		}
	}
}

// NextSilence returns when the holds of a silent process are due to be recorded as estimated spend
// or to lose their headroom, or 0 if none are. The first entry at or after that time does so.
func (s *State) NextSilence() budget.Instant {
	_, at := s.holds.NextSilent()
	if r, release := s.holds.NextRelease(); r != nil && (at == 0 || release < at) {
		return release
	}
	return at
}
