package toolcmd

import (
	"time"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

// slotCorruptions apply to traces of concurrency limits, such as that of useSlots.
var slotCorruptions = []corruption{
	{"more slots are granted than there are", twin.Granted, editGrant(twin.KindSlots,
		func(e *trace.Event) { e.Amount += 3 })},
	{"a heartbeat renews slots that were not held", twin.Granted,
		editHeartbeat(func(e *trace.Event) { e.Kept += 3 })},
	{"slots are kept of a lease that was replaced", twin.Granted, func(r *traceRun) []func() {
		from := map[uint64]uint64{}
		var old []*line
		for _, l := range r.heartbeats() {
			from[l.event.Lease] = l.event.From
			if from[l.event.From] != 0 {
				old = append(old, l)
			}
		}
		return forEach(old, func(l *line) {
			r.change(l, func(e *trace.Event) { e.From = from[e.From] })
		})
	}},
	{"a denial reports one slot more than are left", twin.Granted, editDenial(twin.KindSlots,
		func(e *trace.Event) { e.Amount++ })},
	{"the retry time of slots is too early", twin.TTL, shortenRetry(twin.KindSlots)},
	{"a lease of slots is longer than a period", twin.TTL, editGrant(twin.KindSlots,
		func(e *trace.Event) { e.TTL++ })},
	{"slots have windows of another length", twin.Granted, editLimit(twin.KindSlots,
		func(e *trace.Event) { e.Span-- })},
	{"a heartbeat keeps fewer slots than their holder has", twin.NeverEarly,
		func(r *traceRun) []func() {
			return forEach(r.shrunkLeases(), func(g shrunkLease) {
				g.expire.event.N += g.giveUp.event.N
				g.file.remove(g.giveUp)
			})
		}},
	{"a holder has the slots of two leases, one of which replaced the other", twin.AtMostL,
		func(r *traceRun) []func() {
			return forEach(r.fullLeaseExpiries(), func(p [2]*line) {
				p[0].event.At = p[1].event.At - 1
			})
		}},
	{"more slots are released than are in use", twin.Books, func(r *traceRun) []func() {
		return forEach(linesOf(r.fleet(), trace.KindRelease), func(at fileLine) { at.line.event.N += 3 })
	}},
}

// heartbeats returns the grants of heartbeats.
func (r *traceRun) heartbeats() []*line {
	return r.logLines(trace.KindGrant, func(e trace.Event) bool { return e.From > 0 })
}

func editHeartbeat(edit func(*trace.Event)) func(*traceRun) []func() {
	return func(r *traceRun) []func() {
		return forEach(r.heartbeats(), func(l *line) { r.change(l, edit) })
	}
}

// shrunkLease is a lease whose holder gave up some slots before a heartbeat renewed the rest.
type shrunkLease struct {
	file           *traceFile
	giveUp, expire *line
}

func (r *traceRun) shrunkLeases() (list []shrunkLease) {
	replaced := map[uint64]bool{}
	for _, l := range r.heartbeats() {
		replaced[l.event.From] = true
	}
	for _, f := range r.fleet() {
		expires := map[uint64]*line{}
		for _, ref := range linesOf([]*traceFile{f}, trace.KindExpire) {
			expires[ref.line.event.Lease] = ref.line
		}
		for _, ref := range linesOf([]*traceFile{f}, trace.KindGiveUp) {
			if l := ref.line; replaced[l.event.Lease] {
				list = append(list, shrunkLease{f, l, expires[l.event.Lease]})
			}
		}
	}
	return list
}

// fullLeaseExpiries returns the expiry of each lease that held and renewed all slots, paired with
// the next line of its file if that is much later.
func (r *traceRun) fullLeaseExpiries() (list [][2]*line) {
	all := map[uint64]bool{}
	for _, l := range r.heartbeats() {
		all[l.event.From] = l.event.Kept == 3 && l.event.Amount == 3
	}
	for _, f := range r.fleet() {
		for i, l := range f.lines[:len(f.lines)-1] {
			next := f.lines[i+1]
			if l.event.Kind == trace.KindExpire && all[l.event.Lease] &&
				next.event.At-l.event.At > int64(3*twin.DefaultSlack+time.Millisecond) {
				list = append(list, [2]*line{l, next})
			}
		}
	}
	return list
}
