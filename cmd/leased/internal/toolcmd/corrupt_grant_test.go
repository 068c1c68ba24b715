package toolcmd

import (
	"time"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

const (
	// unusedIDOffset is added to an ID to get one that was never assigned.
	unusedIDOffset = 1_000_000
	// clockJump is longer than a failover takes.
	clockJump = 30 * time.Second
	// minFastClockSpan is how long a clock must run 10 percent fast until the slack is used up.
	minFastClockSpan = 800 * time.Millisecond
)

// grantCorruptions are invalid decisions of the state machine.
var grantCorruptions = []corruption{
	{"one credit more is granted than is left", twin.NoOverGrant, func(r *traceRun) []func() {
		return forEach(r.leases(), func(h *leaseHistory) {
			r.change(h.grant, func(e *trace.Event) { e.Amount = h.left + 1 })
		})
	}},
	{"a limit is a quarter of its amount", twin.NoOverGrant,
		editLogged(trace.KindLimit, func(e *trace.Event) { e.Amount /= 4 })},
	{"a limit is blocked, and grants", twin.Blocked,
		editLogged(trace.KindLimit, func(e *trace.Event) { e.Blocked = true })},
	{"a grant is from a limit that is not in force", twin.NoOverGrant,
		editLogged(trace.KindGrant, func(e *trace.Event) { e.Limit += unusedIDOffset })},
	{"a denial reports one credit more than is left", twin.NoOverGrant,
		func(r *traceRun) []func() {
			return forEach(r.firstDenials(), func(l *line) {
				r.change(l, func(e *trace.Event) { e.Amount++ })
			})
		}},
	{"a charged request is denied as well", twin.RequestOnce, func(r *traceRun) []func() {
		return forEach(r.logLines(trace.KindGrant), func(l *line) {
			e := l.event
			r.insertAfter(l, trace.Event{Kind: trace.KindDeny, Session: e.Session, Seq: e.Seq,
				Limit: e.Limit, Key: e.Key, TTL: e.TTL})
		})
	}},
	{"a lease ID is reused", twin.FencingMonotonic, func(r *traceRun) []func() {
		grants := r.logLines(trace.KindGrant)
		return forEach(grants[1:], func(l *line) {
			used := grants[0].event.Lease + (l.event.Lease-grants[0].event.Lease)/2
			r.change(l, func(e *trace.Event) { e.Lease = used })
		})
	}},
	{"a grant comes twice", twin.FencingMonotonic, repeatLogged(2, trace.KindGrant)},
	{"a session ID is reused", twin.FencingMonotonic, func(r *traceRun) []func() {
		sessions := r.logLines(trace.KindSession)
		return forEach(sessions[1:], func(l *line) {
			r.change(l, func(e *trace.Event) { e.Session = sessions[0].event.Session })
		})
	}},
	{"a limit ID is reused", twin.FencingMonotonic, func(r *traceRun) []func() {
		limits := r.logLines(trace.KindLimit)
		return forEach(limits[1:], func(l *line) {
			r.change(l, func(e *trace.Event) { e.Limit = limits[0].event.Limit })
		})
	}},
}

// answerCorruptions are invalid responses.
var answerCorruptions = []corruption{
	{"a TTL is a nanosecond longer", twin.TTL,
		editLogged(trace.KindGrant, func(e *trace.Event) { e.TTL++ })},
	{"a denial lasts a nanosecond longer", twin.TTL, func(r *traceRun) []func() {
		return forEach(r.exactDenials(), func(l *line) {
			r.change(l, func(e *trace.Event) { e.TTL++ })
		})
	}},
	{"a lease is of the window before", twin.Roll,
		editLogged(trace.KindGrant, func(e *trace.Event) { e.Window-- })},
}

func isOK(e trace.Event) bool { return e.OK }

// returnCorruptions are returns that the state machine must reject.
var returnCorruptions = []corruption{
	{"a return is applied twice", twin.ReturnOnce, repeatLogged(2, trace.KindReturn, isOK)},
	{"a return is applied after the roll", twin.ReturnOnce, func(r *traceRun) []func() {
		unspent := func(h *leaseHistory) bool { return h.expire.event.N > 0 }
		return forEach(r.leases(wasKept, wasRolled, unspent), func(h *leaseHistory) {
			g := h.grant.event
			r.insertAfter(h.windowEnd, trace.Event{Kind: trace.KindReturn, Session: g.Session,
				Lease: g.Lease, Limit: g.Limit, Key: g.Key, Window: g.Window,
				Amount: h.expire.event.N, OK: true})
		})
	}},
	{"a return is of more than the lease", twin.ReturnOnce, func(r *traceRun) []func() {
		return forEach(r.leases(wasReturned), func(h *leaseHistory) {
			r.change(h.returned, func(e *trace.Event) { e.Amount = h.grant.event.Amount + 1 })
		})
	}},
	{"a return is of one credit that was spent", twin.ReturnOnce, func(r *traceRun) []func() {
		preceding := r.precedingLines()
		hasPreceding := func(h *leaseHistory) bool {
			return preceding[h.windowEnd.pos.index] != nil
		}
		return forEach(r.leases(wasSpent, wasKept, wasRolled, hasPreceding), func(h *leaseHistory) {
			g := h.grant.event
			r.insertAfter(preceding[h.windowEnd.pos.index], trace.Event{Kind: trace.KindReturn,
				Session: g.Session, Lease: g.Lease, Limit: g.Limit, Key: g.Key, Window: g.Window,
				Amount: 1, OK: true})
		})
	}},
	{"a return has no give-up", twin.ReturnOnce, editLease(func(h *leaseHistory) {
		for _, l := range h.giveUps {
			h.file.remove(l)
			h.expire.event.N += l.event.N
		}
	}, wasReturned)},
	{"a return is another session's", twin.ReturnOnce, func(r *traceRun) []func() {
		return forEach(r.logLines(trace.KindReturn, isOK), func(l *line) {
			r.change(l, func(e *trace.Event) { e.Session = r.otherSession(e.Session) })
		})
	}},
	{"a return is under the next window", twin.ReturnOnce,
		editLogged(trace.KindReturn, func(e *trace.Event) { e.Window++ }, isOK)},
	{"a return names an unknown lease", twin.ReturnOnce,
		editLogged(trace.KindReturn, func(e *trace.Event) { e.Lease += unusedIDOffset }, isOK)},
}

// precedingLines maps each entry to the log line before it, unless that line opens an epoch.
func (r *traceRun) precedingLines() map[uint64]*line {
	preceding := map[uint64]*line{}
	log := r.log()
	for i, l := range log {
		if i > 0 && l.event.Kind == trace.KindEntry && log[i-1].event.Kind != trace.KindEpoch {
			preceding[l.pos.index] = log[i-1]
		}
	}
	return preceding
}

// otherSession returns a different session ID from the log.
func (r *traceRun) otherSession(session uint64) uint64 {
	for _, l := range r.logLines(trace.KindSession) {
		if l.event.Session != session {
			return l.event.Session
		}
	}
	return session
}
