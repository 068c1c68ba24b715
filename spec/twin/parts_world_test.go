package twin

import (
	"cmp"

	"github.com/leased-io/leased/trace"
)

const (
	partsTTL = 30 * second
	// The periods of the parts of world.sliding, and of a world.bucket of 500.
	slidingPeriod = 1005 * ms
	bucketPeriod  = 2500 * ms
)

// region is a holder with parts of one limit.
type region struct {
	*holder
	limit               *policy
	size, period, until int64
	spent               int64
}

func (w *world) region(name string, p *policy, period int64) *region {
	return &region{holder: w.open(w.process(name), "team", ""), limit: p, period: period}
}

func (r *region) record(e trace.Event) {
	e.Session, e.Limit = r.id, r.limit.serial
	r.w.record(r.file, e)
}

// ask sends a request that leaves the region n parts, and reserves more for 3 s.
func (r *region) ask(n, reserved int64) {
	r.seq++
	r.send()
	r.w.entry(func() {
		e := trace.Event{Kind: trace.KindParts, Session: r.id, Seq: r.seq, Limit: r.limit.serial,
			Amount: n, Kept: r.size, Count: r.spent, N: reserved, Until: r.w.t + 3*second}
		if n > 0 {
			e.Per, e.TTL, e.OK, e.Slots = r.period, partsTTL, true, cmp.Or(r.limit.burst, r.limit.amount)
		}
		r.w.emit(e)
	})
	r.size, r.until = n, r.w.t+partsTTL
}

// acceptParts takes the answer that the latest entry gave to the latest attempt.
func (r *region) acceptParts() {
	ttl := r.until - r.w.t
	r.record(trace.Event{Kind: trace.KindPartsAccept, Seq: r.seq, Attempt: r.attempt, Amount: r.size,
		Per: r.period, TTL: ttl, Life: life(ttl)})
}

// hold is a whole request that leaves the region n parts.
func (r *region) hold(n int64) {
	if n < r.size {
		r.size = n
		r.record(trace.Event{Kind: trace.KindPartsRelease, Kept: n})
	}
	if r.ask(n, 0); n > 0 {
		r.acceptParts()
	}
}

func (r *region) spend(n int64, reservation uint64) {
	r.spent += n
	r.record(trace.Event{Kind: trace.KindPartsAdmit, N: n, Count: 1, First: r.w.now, Last: r.w.now,
		Reservation: reservation})
}

// spendLease admits n credits from an ordinary lease.
func (h *holder) spendLease(n int64, p *policy) {
	l := h.acquireTimed(n, p, 10*ms)
	h.admit(l, n)
	h.expire(l)
}

// movingParts is a run of a sliding limit of 30, whose parts move from one region to another.
func movingParts() *world {
	w := directWorld()
	s := w.sliding(30, 0)
	east, west := w.region("east", s, slidingPeriod), w.region("west", s, slidingPeriod)
	east.hold(20)
	east.spend(20, 1)
	east.record(trace.Event{Kind: trace.KindPartsRefund, N: 5, Reservation: 1})
	east.spend(5, 0)
	west.spendLease(10, s)
	w.until(1100 * ms)
	east.spend(20, 0)
	east.hold(12)
	free := w.t + 1 + slidingPeriod
	west.deniedUntil(s, 10, free)
	west.ask(10, 8) // the answer is lost
	west.send()
	w.entry(nil)
	west.acceptParts()
	west.spend(10, 0)
	w.until(free)
	east.deniedUntil(s, 0, w.t+second)
	west.ask(18, 0)
	west.acceptParts()
	w.until(3 * second)
	west.spend(18, 0)
	west.ask(18, 0) // the lease ends for its holder before the answer renews it
	west.record(trace.Event{Kind: trace.KindPartsRelease})
	west.acceptParts()
	w.until(19500 * ms)
	west.spend(6, 0)
	w.until(20 * second)
	west.spend(8, 0)
	east.spend(12, 0)
	west.record(trace.Event{Kind: trace.KindPartsRelease})
	w.entry(func() {
		w.emit(trace.Event{Kind: trace.KindParts, Session: west.id, Limit: s.serial})
		cooldown := trace.Event{Kind: trace.KindPartsCooldown, Session: west.id, Limit: s.serial, N: 4}
		w.emit(cooldown)
		cooldown.N, cooldown.TTL = 6, 505*ms
		w.emit(cooldown)
		w.emit(trace.Event{Kind: trace.KindSessionEnd, Session: west.id, OK: true})
	})
	east.spendLease(4, s)
	w.until(east.until + slidingPeriod)
	east.spendLease(30, s)
	return w
}
