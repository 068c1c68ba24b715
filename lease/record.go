package lease

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/trace"
)

// FlushEvery is the longest time for which admissions stay unreported while the holder is called. A
// trace that ends in a crash lacks no more than that.
const FlushEvery = 100 * time.Millisecond

// recorder reports to the sink what becomes of requests and leases. Without a sink it builds no
// event.
//
// The events of each lease add up exactly. The Amount of its KindAccept is the sum of N over its
// KindAdmit, less its KindRefund, its KindRepay, its KindGiveUp and its one KindExpire, which comes
// last. For slots, which are admitted
// and released again, it is the sum over KindGiveUp and KindExpire.
type recorder struct {
	sink    trace.Sink
	session SessionID
	now     Reading // of the present call
	at      int64   // its Mono
	// unreported says that some lease has unreported admissions, the first of them made at
	// unreportedSince.
	unreported      bool
	unreportedSince int64
	// losses counts the leases that ended while some of their slots were in use.
	losses uint64
	// corrections go to the cluster, not to the sink.
	corrections corrections
}

// sent reports that an attempt is about to be sent.
func (r *recorder) sent(a attempt) {
	if r.sink != nil {
		r.sink(trace.Event{
			Kind: trace.KindSend, At: a.start.Mono, OK: true,
			Session: uint64(a.session), Seq: a.seq, Attempt: a.id,
		})
	}
}

// denied reports a denial, of which the log may have no record.
func (r *recorder) denied(a attempt) {
	if r.sink != nil {
		r.sink(trace.Event{
			Kind: trace.KindDenied, At: r.at,
			Session: uint64(a.session), Seq: a.seq, Attempt: a.id,
		})
	}
}

// dropped reports an answer that came too late (R9). The event of a forgotten attempt has no Seq.
func (r *recorder) dropped(id uint64, a attempt) {
	if r.sink != nil {
		r.sink(trace.Event{
			Kind: trace.KindDrop, At: r.at,
			Session: uint64(a.session), Seq: a.seq, Attempt: id,
		})
	}
}

// accepted reports a new lease and the life that it was given.
func (r *recorder) accepted(a attempt, g Grant, life time.Duration) {
	if r.sink != nil {
		r.sink(trace.Event{
			Kind: trace.KindAccept, At: r.at,
			Session: uint64(a.session), Seq: a.seq, Attempt: a.id,
			Lease: uint64(g.Lease), Window: int64(g.Window), Amount: int64(g.Amount),
			TTL: int64(g.TTL), Life: int64(life),
		})
	}
}

// admitted reports the admissions on d that were not reported yet.
func (r *recorder) admitted(d *heldLease) {
	if d.unreported.count > 0 && r.sink != nil {
		e := r.event(trace.KindAdmit, d)
		e.N, e.Count, e.Continued = int64(d.unreported.n), d.unreported.count, d.unreported.continued
		e.First, e.Last = d.unreported.first, d.unreported.last
		r.sink(e)
	}
	d.unreported = admissions{}
}

// gaveUp reports that n credits of d were given up, to be returned (R8), and that keep others may
// be later.
func (r *recorder) gaveUp(d *heldLease, n, keep int64) {
	r.admitted(d)
	if r.sink != nil {
		e := r.event(trace.KindGiveUp, d)
		e.N, e.Kept = n, keep
		r.sink(e)
	}
}

// reserved reports that n credits of d were admitted for a reservation.
func (r *recorder) reserved(d *heldLease, n budget.Credits, reservation uint64) {
	r.admitted(d)
	if r.sink != nil {
		e := r.event(trace.KindAdmit, d)
		e.N, e.Count, e.First, e.Last, e.Reservation = int64(n), 1, r.at, r.at, reservation
		r.sink(e)
	}
}

// refunded reports that a reservation is settled, and did not use n of the credits of d that were
// admitted for it.
func (r *recorder) refunded(d *heldLease, n budget.Credits, reservation uint64) {
	if r.sink != nil {
		e := r.event(trace.KindRefund, d)
		e.N, e.Reservation = int64(n), reservation
		r.sink(e)
	}
}

// owes reports how much is owed of a limit: it was used without a lease, and is to be repaid.
func (r *recorder) owes(l *limitState) {
	if r.sink != nil && r.session != 0 {
		r.sink(trace.Event{
			Kind: trace.KindOwe, At: r.at, Session: uint64(r.session), Budget: l.parent,
			Metric: l.limit.Metric, Per: int64(l.limit.Per), N: int64(l.debt),
		})
	}
}

// repaid reports that n credits of d were spent on what is owed.
func (r *recorder) repaid(d *heldLease, n budget.Credits) {
	r.admitted(d)
	if r.sink != nil {
		e := r.event(trace.KindRepay, d)
		e.N = int64(n)
		r.sink(e)
	}
}

// released reports that n slots of d are no longer in use.
func (r *recorder) released(d *heldLease, n budget.Credits) {
	r.admitted(d)
	if r.sink != nil {
		e := r.event(trace.KindRelease, d)
		e.N = int64(n)
		r.sink(e)
	}
}

// expired reports that d has ended, with what was neither spent nor given up.
func (r *recorder) expired(d *heldLease) {
	r.admitted(d)
	if d.inUse > 0 {
		r.losses++
	}
	if r.sink != nil {
		e := r.event(trace.KindExpire, d)
		e.N = int64(d.left + d.inUse)
		r.sink(e)
	}
}

func (r *recorder) event(kind trace.Kind, d *heldLease) trace.Event {
	return trace.Event{
		Kind: kind, At: r.at, Session: uint64(r.session),
		Lease: uint64(d.id), Window: int64(d.window),
	}
}

// admissionMade notes that there is an admission to report.
func (r *recorder) admissionMade() {
	if r.sink != nil && !r.unreported {
		r.unreported, r.unreportedSince = true, r.at
	}
}

// flushDue reports whether an admission has been unreported for too long.
func (r *recorder) flushDue() bool {
	return r.unreported && elapsed(r.unreportedSince, r.at) >= FlushEvery
}
