package lease

import (
	"math"
	"time"
)

// MaxAttempts is the number of attempts that a holder remembers. An answer to an older attempt is
// dropped, which is always safe. It is never timed from another attempt (R7).
const MaxAttempts = 16

// attempt is one send of a request. The first send and each retry are attempts of their own, since
// the life of what is granted counts from the send that was answered.
type attempt struct {
	id      uint64
	session SessionID
	seq     uint64
	start   Reading // just before the send (R7)
}

// request is the outstanding request, or the last one.
type request struct {
	seq         uint64
	asks        []Ask
	outstanding bool
	// outdated is the number of the last request whose denial was outdated before it came: see
	// NotifyCredits.
	outdated uint64
	// firstAttempt is the id of the request's first attempt, and lastAttempt that of the latest
	// attempt. Ids are never reused, not even by the next incarnation, which numbers its requests from
	// 1 again. So an answer to an earlier request is never taken for one to this.
	firstAttempt, lastAttempt uint64
	// attempts has the latest MaxAttempts attempts, by their id less 1 modulo MaxAttempts.
	attempts []attempt
	// forHead says that the limiter's queue had a head when the request was made. waitsUntil is the
	// Reading.Mono until which the request waits if it is denied.
	forHead    bool
	waitsUntil int64

	answeredAt int64 // Reading.Mono of the last accepted answer
	rtt        RTT
	// Nothing is sent before resumeAt, a Reading.Mono, if paused.
	paused   bool
	resumeAt int64
}

// askOf returns what the request asks of a limit, if it asks anything.
func (r *request) askOf(limit int) (Ask, bool) {
	for _, a := range r.asks {
		if a.Limit == limit {
			return a, true
		}
	}
	return Ask{}, false
}

// Poll returns the next request to send, if one is due and none is outstanding. The holder gives up
// with this call what the request returns to the coordinator. The caller sends the request, again
// and again if need be, until Accept has an answer, and must not change its slices.
func (h *Holder) Poll(now Reading) (Request, bool) {
	now = h.observe(now)
	for i := range h.states {
		h.states[i].expire(now, &h.rec)
	}
	if !h.planRequest(now) {
		return Request{}, false
	}
	r := &h.request
	r.seq++
	h.noteAsked()
	partsAsks := h.partsAsks(now)
	r.outstanding, r.paused, h.notified, h.keyChanged = true, false, false, false
	h.holdingsDue, h.hasSettled = false, false
	r.firstAttempt = r.lastAttempt + 1
	r.asks = append([]Ask(nil), h.plan.asks...)
	req := Request{Session: h.rec.session, Seq: r.seq, Revision: h.revision, Asks: r.asks,
		Parts: partsAsks}
	for i := range h.states {
		h.states[i].exchanged = exchanged{}
	}
	h.giveUpUnkept()
	for _, g := range h.plan.returns {
		l := &h.states[g.limit]
		l.noteReturning()
		req.Returns = append(req.Returns, l.giveUp(&l.leases[g.lease], g.n, &h.rec))
	}
	for _, g := range h.plan.returns {
		h.states[g.limit].endSpent(&h.rec)
	}
	for i := range h.states {
		l := &h.states[i]
		// A recall may overtake a response, so only the response to a later request supersedes it.
		l.policy.askedBacklog, l.policy.returnsAll, l.policy.reported = h.backlog[i], false, l.live
		if l.stock != nil {
			l.stock.recalled = false
		}
		if l.live == 0 {
			l.wanted = false // the leader says so again while others wait
		}
	}
	wasQueued := h.queuedUntil != math.MinInt64
	h.addWait(now, &req)
	h.addReports(&req)
	if wasQueued || !h.onlyJoinsQueue(now, &req) {
		h.addSpent(&req)
		req.Corrections = h.TakeCorrections()
	}
	h.reportUnspent(now, &req)
	return req, true
}

// StartAttempt must be called just before each send of the outstanding request (TLA+ Send). The
// life of what is granted counts from now, which was read before the send (R7). It returns the id
// that the answer to this attempt is passed to Accept with, or 0 if nothing is outstanding.
func (h *Holder) StartAttempt(now Reading) (id uint64) {
	now = h.observe(now)
	r := &h.request
	if !r.outstanding {
		return 0
	}
	r.lastAttempt++
	a := attempt{id: r.lastAttempt, session: h.rec.session, seq: r.seq, start: now}
	if len(r.attempts) < MaxAttempts {
		r.attempts = append(r.attempts, a)
	} else {
		r.attempts[(a.id-1)%MaxAttempts] = a
	}
	h.rec.sent(a)
	return a.id
}

// Accept takes the answer to the attempt with an id (TLA+ Accept). The first answer to any attempt
// of the outstanding request closes the request and all its attempts. Every other answer is dropped
// (R9), and so is one to a forgotten attempt. A malformed answer closes the request too, and those
// parts of it that make no sense are ignored.
func (h *Holder) Accept(now Reading, id uint64, answer Answer) {
	now = h.observe(now)
	r := &h.request
	var a attempt
	if i := (id - 1) % MaxAttempts; i < uint64(len(r.attempts)) && r.attempts[i].id == id {
		a = r.attempts[i]
	}
	if !r.outstanding || a.id < r.firstAttempt {
		h.rec.dropped(id, a)
		return
	}
	r.outstanding, r.answeredAt = false, now.Mono
	r.rtt.Record(elapsed(a.start.Mono, now.Mono))
	h.applyAnswer(now, a, answer)
}

// pause keeps the holder from sending a request until d from now.
func (r *request) pause(now Reading, d time.Duration) {
	r.paused, r.resumeAt = true, after(now.Mono, d)
}
