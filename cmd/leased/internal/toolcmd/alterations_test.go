package toolcmd

import (
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/trace"
)

// Each function here is an alteration of overshoot_test.go. It keeps the files consistent with each
// other wherever it can, so that the checker has to find the overshoot itself.

// excess is how many credits an alteration admits beyond the bound.
const excess = 50

var isAdmission = ofKind(trace.KindAdmit, trace.KindBatchAdmit)

// lastAdmission is the one that used up the limit.
func lastAdmission(r traceRun) *trace.Event { return r.last(isAdmission) }

// admissionOn returns an admission of n credits on the lease of an event.
func admissionOn(e *trace.Event, n int64) trace.Event {
	return trace.Event{Kind: trace.KindAdmit, Session: e.Session, Lease: e.Lease, Window: e.Window,
		N: n, Count: 1}
}

// enlarge adds n credits to a lease, which the client admits at once.
func enlarge(r traceRun, lease uint64, n int64) {
	r.edit(ofLease(lease, trace.KindGrant, trace.KindAccept),
		func(e *trace.Event) { e.Amount += n })
	accept := ofLease(lease, trace.KindAccept)
	r.clients().insertAfter(accept, admissionOn(r.first(accept), n))
}

func inflateAdmission(r traceRun) { lastAdmission(r).N += excess }

func repeatAdmissions(r traceRun) {
	for _, e := range r.all(isAdmission) {
		f := r.clients()[0]
		f.events = slices.Insert(f.events, slices.Index(f.events, e), new(*e))
	}
}

func inflateResponse(r traceRun) { enlarge(r.clients(), lastAdmission(r).Lease, excess) }

// postpone moves the selected admissions to the end of the run, where the limit is used up.
func postpone(r traceRun, selects filter) {
	for _, e := range r.all(selects) {
		if isAdmission(e) && e.Reservation == 0 {
			r.remove(func(other *trace.Event) bool { return other == e })
			r.remove(ofLease(e.Lease, trace.KindExpire))
			r.clients().insertAtEnd(*e)
		}
	}
}

// inFirstPeriod selects the client's events from before exhaustTwice waits for the next period.
func inFirstPeriod(r traceRun) filter {
	end := r.first(isAdmission).At + int64(30*time.Second)
	return func(e *trace.Event) bool { return e.At < end }
}

func admitLate(r traceRun) { postpone(r, inFirstPeriod(r)) }

func extendLifetimes(r traceRun) {
	r.clients().edit(inFirstPeriod(r), func(e *trace.Event) {
		if e.Life > 0 {
			e.TTL, e.Life = int64(3*time.Minute), int64(2*time.Minute)
		}
	})
	admitLate(r)
}

func reuseReturned(r traceRun) {
	e := r.first(ofKind(trace.KindGiveUp))
	r.clients().insertAfter(sameAs(*e), admissionOn(e, e.N))
}

// forgeReturn has the cluster take back credits that the client spends instead of giving them up.
func forgeReturn(r traceRun) {
	reuseReturned(r)
	r.remove(sameAs(*r.first(ofKind(trace.KindGiveUp))))
}

// admitWithoutGrant removes a grant from the log, and has the cluster grant its credits again.
func admitWithoutGrant(r traceRun) {
	last := lastAdmission(r).Lease
	grant := r.first(ofLease(last-1, trace.KindGrant))
	r.nodes().remove(ofLease(grant.Lease, trace.KindGrant, trace.KindSpent))
	enlarge(r, last, grant.Amount)
}

func admitBeyondLog(r traceRun) {
	send, accept := *r.last(ofKind(trace.KindSend)), *r.last(ofKind(trace.KindAccept))
	send.Seq, send.Attempt = send.Seq+1, send.Attempt+1
	accept.Seq, accept.Attempt = send.Seq, send.Attempt
	accept.Lease, accept.Amount = accept.Lease+100, excess
	r.clients().insertAtEnd(send, accept, admissionOn(&accept, excess))
}

// shareLease has the first session accept and spend the second one's last lease as well.
func shareLease(r traceRun) {
	accept := *r.first(ofLease(lastAdmission(r).Lease, trace.KindAccept))
	accept.Session = r.first(ofKind(trace.KindSend)).Session
	send := trace.Event{Kind: trace.KindSend, Session: accept.Session, Seq: accept.Seq,
		Attempt: accept.Attempt, OK: true}
	r.clients().insertAfter(isAdmission, send, accept, admissionOn(&accept, accept.Amount))
}

func raiseCost(r traceRun) { lastAdmission(r).Costs = fmt.Sprint("requests=", 1+excess) }

func admitDenied(r traceRun) {
	e := *lastAdmission(r)
	e.Serial++
	r.clients().insertAfter(func(send *trace.Event) bool {
		return send.Kind == trace.KindBatchSend && send.Serial == e.Serial
	}, e)
}

func overuseParts(r traceRun) { r.last(ofKind(trace.KindPartsAdmit)).N += 2 * excess }

func overGrant(r traceRun) { enlarge(r, lastAdmission(r).Lease, excess) }

func overGrantOnOneNode(r traceRun) { overGrant(slices.Concat(r.nodes()[:1], r.clients())) }

func overCharge(r traceRun) {
	r.edit(sameAs(*r.last(ofKind(trace.KindCharge))), func(e *trace.Event) { e.Amount += excess })
	raiseCost(r)
}

func overGrantParts(r traceRun) {
	session := r.last(ofKind(trace.KindPartsAdmit)).Session
	r.edit(ofKind(trace.KindParts, trace.KindPartsAccept), func(e *trace.Event) {
		if e.Session == session && e.Amount > 0 {
			e.Amount += 2 * excess
		}
		if e.Session == session && e.Kept > 0 {
			e.Kept += 2 * excess
		}
	})
	overuseParts(r)
}

// editLimits changes what the nodes claim to enforce, and leaves their grants as they were.
func editLimits(r traceRun, change func(*trace.Event)) { r.edit(ofKind(trace.KindLimit), change) }

func halveAmounts(r traceRun) {
	editLimits(r, func(e *trace.Event) { e.Amount, e.Burst = (e.Amount+1)/2, e.Burst/2 })
}

func lengthenPeriods(r traceRun) {
	editLimits(r, func(e *trace.Event) {
		if e.Align != "" {
			e.Align = "hour"
		}
		e.Per, e.Span = 60*e.Per, 60*e.Span
	})
}

func blockLimit(r traceRun) { editLimits(r, func(e *trace.Event) { e.Blocked = true }) }

func raiseLimit(r traceRun) {
	editLimits(r, func(e *trace.Event) {
		e.Amount += excess
		if e.Burst > 0 {
			e.Burst += excess
		}
	})
	r.edit(ofKind(trace.KindGrant), func(e *trace.Event) { e.Cap += excess })
	overGrant(r)
}

// forgeEdit raises the limit shortly before an over-grant.
func forgeEdit(r traceRun) {
	edit := *r.first(ofKind(trace.KindLimit))
	edit.Amount += excess
	r.nodes().insertAfter(ofLease(lastAdmission(r).Lease-1, trace.KindGrant), edit)
	r.edit(ofLease(lastAdmission(r).Lease, trace.KindGrant), func(e *trace.Event) { e.Cap += excess })
	overGrant(r)
}

// returnLate leaves a lease of the first window unspent, and grants its credits in the second.
func returnLate(r traceRun) {
	early, last := inFirstPeriod(r), lastAdmission(r).Lease
	old := r.last(func(e *trace.Event) bool { return isAdmission(e) && early(e) })
	*old = trace.Event{Kind: trace.KindGiveUp, At: old.At, Session: old.Session, Lease: old.Lease,
		Window: old.Window, N: old.N}
	grant := r.first(ofLease(last-1, trace.KindGrant))
	r.nodes().insertAfter(sameAs(*grant), trace.Event{Kind: trace.KindReturn, Index: grant.Index,
		OK: true, Limit: grant.Limit, Session: old.Session, Lease: old.Lease, Window: old.Window,
		Amount: old.N})
	enlarge(r, last, old.N)
}

// speedUpClusterTime makes the files' clocks show that the run took a quarter of its cluster time.
func speedUpClusterTime(r traceRun) {
	start := r[0].events[0].At
	r.convertClock(func(at int64) int64 { return start + (at-start)/4 })
}

// speedUpNodeClocks leaves only the client's clock to show that cluster time is fast.
func speedUpNodeClocks(r traceRun) { speedUpClusterTime(r.clients()) }

// underchargeParent admits more on the last key's own limit than on its parent's.
func underchargeParent(r traceRun) {
	own := r.last(func(e *trace.Event) bool { return e.Kind == trace.KindGrant && e.Key != "" })
	enlarge(r, own.Lease, excess)
}

// skipParent removes the last key's charge from the parent's limit, and lowers that limit to what
// the first key used.
func skipParent(r traceRun) {
	isParents := func(e *trace.Event) bool {
		return (e.Kind == trace.KindGrant || e.Kind == trace.KindCharge) && e.Key == ""
	}
	kept, skipped := *r.first(isParents), *r.last(isParents)
	editLimits(r, func(e *trace.Event) {
		if e.Limit == kept.Limit {
			e.Amount = kept.Amount
		}
	})
	r.remove(sameAs(skipped))
	r.remove(ofLease(skipped.Lease, trace.KindAccept, trace.KindAdmit, trace.KindExpire))
	if e := lastAdmission(r); e.Kind == trace.KindBatchAdmit {
		e.Costs = fmt.Sprint("requests=", skipped.Amount)
	}
}

// spendOldLeases has the new limit grant the 10 credits that it withheld for the old leases.
func spendOldLeases(r traceRun) {
	enlarge(r, lastAdmission(r).Lease, 10)
	old := r.first(isAdmission).Session
	postpone(r, func(e *trace.Event) bool { return e.Session == old })
}

func spendUnsettledLeases(r traceRun) {
	r.remove(sameAs(*r.first(ofKind(trace.KindSettle))))
	spendOldLeases(r)
}

func overGrantSlots(r traceRun) {
	lease := r.last(ofKind(trace.KindAccept)).Lease
	enlarge(r, lease, 1)
	r.edit(ofLease(lease, trace.KindExpire), func(e *trace.Event) { e.N++ })
}

// returnedSlots is the lease with which the first limiter of holdSlots ends.
func returnedSlots(r traceRun) uint64 { return r.first(ofKind(trace.KindReturn)).Lease }

func keepReturnedSlots(r traceRun) {
	r.remove(ofLease(returnedSlots(r), trace.KindRelease, trace.KindGiveUp, trace.KindExpire))
}

// freeSlotInUse renews only one of two slots. The client never releases the other.
func freeSlotInUse(r traceRun) {
	lease := returnedSlots(r)
	r.edit(func(e *trace.Event) bool { return e.Lease == lease }, func(e *trace.Event) {
		e.Amount, e.Kept, e.N = min(e.Amount, 1), min(e.Kept, 1), min(e.N, 1)
	})
}

// reviveSlots renews a lease whose slots have gone to the other limiter.
func reviveSlots(r traceRun) {
	old := r.first(ofLease(returnedSlots(r), trace.KindGrant))
	last := r.last(ofKind(trace.KindGrant))
	grant, accept := *last, *r.last(ofKind(trace.KindAccept))
	grant.Session, grant.Seq, grant.Lease = old.Session, old.Seq+2, last.Lease+1
	grant.From, grant.Kept, grant.Amount = old.Lease, old.Amount, old.Amount
	accept.Session, accept.Seq, accept.Attempt = grant.Session, grant.Seq, grant.Seq
	accept.Lease, accept.Amount = grant.Lease, grant.Amount
	send := trace.Event{Kind: trace.KindSend, Session: accept.Session, Seq: accept.Seq,
		Attempt: accept.Attempt, OK: true}
	r.nodes().insertAfter(sameAs(*last), grant)
	r.clients().insertAfter(ofKind(trace.KindAccept), send, accept,
		admissionOn(&accept, grant.Amount))
}

// admitOutside adds 5,000 admissions without credits, shortly after the session's last response.
func admitOutside(r traceRun, e trace.Event) {
	e.Session, e.N, e.Count = lastAdmission(r).Session, 5000, 5000
	e.Budget, e.Metric, e.Per = "api", "requests", int64(time.Minute)
	r.clients().insertAtEnd(e)
}

func failOpen(r traceRun, policy string, after, outage time.Duration) {
	admitOutside(r, trace.Event{Kind: trace.KindFailOpen, Policy: policy, After: int64(after),
		Elapsed: int64(outage), OK: outage == 0})
}

func failOpenTooEarly(r traceRun) { failOpen(r, trace.PolicyOpen, time.Second, time.Microsecond) }

func failOpenWhileServed(r traceRun)   { failOpen(r, trace.PolicyOpen, time.Second, time.Second) }
func failOpenAsStarting(r traceRun)    { failOpen(r, trace.PolicyOpen, time.Second, 0) }
func failOpenWithoutPolicy(r traceRun) { failOpen(r, "", 0, time.Microsecond) }

func failOpenByForgedPolicy(r traceRun) {
	failOpen(r, trace.PolicyCaller, time.Microsecond, time.Microsecond)
}

func admitInShadow(r traceRun) { admitOutside(r, trace.Event{Kind: trace.KindShadow}) }

// hide empties files, which leaves them out of the check.
func hide(files traceRun) {
	for _, f := range files {
		f.events = nil
	}
}

func hideClient(alter func(traceRun)) func(traceRun) {
	return func(r traceRun) {
		alter(r)
		hide(r.clients())
	}
}

func hideOneNode(r traceRun) {
	overGrant(r)
	hide(r.nodes()[:1])
}

func hideAllNodes(r traceRun) {
	overGrant(r)
	hide(r.nodes())
}

// overGrantEntry over-grants, and returns the index of the log entry that does so.
func overGrantEntry(r traceRun) uint64 {
	overGrant(r)
	events := r.nodes()[0].events
	before := events[:slices.IndexFunc(events, ofLease(lastAdmission(r).Lease, trace.KindGrant))]
	return traceRun{{events: before}}.last(ofKind(trace.KindEntry)).Index
}

func isEntry(index uint64) filter {
	return func(e *trace.Event) bool { return e.Kind == trace.KindEntry && e.Index == index }
}

func truncateLog(r traceRun) {
	entry := isEntry(overGrantEntry(r))
	for _, f := range r.nodes() {
		f.events = f.events[:slices.IndexFunc(f.events, entry)]
	}
}

func omitEntry(r traceRun) {
	r.remove(isEntry(overGrantEntry(r)))
	r.remove(ofLease(lastAdmission(r).Lease, trace.KindGrant))
}

func loseAdmission(r traceRun) {
	e := lastAdmission(r)
	*e = trace.Event{Kind: trace.KindGap, At: e.At, N: 1}
}
