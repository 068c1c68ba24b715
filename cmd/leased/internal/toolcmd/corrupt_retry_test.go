package toolcmd

import (
	"slices"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

// retryCorruptions apply to traces with retries of committed requests, such as that of
// recordLostResponses.
var retryCorruptions = []corruption{
	{"a retry is charged again", twin.RequestOnce, func(r *traceRun) []func() {
		byLease := r.leasesFromLog()
		return forEach(r.logLines(trace.KindReplay), func(l *line) {
			again := byLease[l.event.Lease].grant.event
			again.Lease += unusedIDOffset
			again.TTL = l.event.TTL
			r.replace(l, again)
		})
	}},
	{"a retry receives one credit more", twin.RequestOnce,
		editLogged(trace.KindReplay, func(e *trace.Event) { e.Amount++ })},
	{"a retry receives another session's lease", twin.RequestOnce, func(r *traceRun) []func() {
		return forEach(r.logLines(trace.KindReplay), func(l *line) {
			other := slices.IndexFunc(r.logLines(trace.KindGrant), func(g *line) bool {
				return g.event.Session != l.event.Session
			})
			lease := r.logLines(trace.KindGrant)[other].event.Lease
			r.change(l, func(e *trace.Event) { e.Lease = lease })
		})
	}},
	{"a retry receives the first response's TTL", twin.TTL, func(r *traceRun) []func() {
		byLease := r.leasesFromLog()
		later := func(e trace.Event) bool { return e.TTL < byLease[e.Lease].grant.event.TTL }
		return forEach(r.logLines(trace.KindReplay, later), func(l *line) {
			r.change(l, func(e *trace.Event) { e.TTL = byLease[e.Lease].grant.event.TTL })
		})
	}},
	{"a retry receives one lease of two", twin.Behaviour, func(r *traceRun) []func() {
		charged := map[request]int{}
		for _, l := range r.logLines(trace.KindGrant) {
			charged[requestOf(&l.event)]++
		}
		two := func(e trace.Event) bool { return charged[requestOf(&e)] == 2 }
		return forEach(r.logLines(trace.KindReplay, two), r.drop)
	}},
}
