package toolcmd

import (
	"slices"
	"time"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

// takeOverCorruptions edit the first entry of a restored cluster, in a trace from recordRestore.
var takeOverCorruptions = []corruption{
	{"a cluster takes over twice", twin.TakeOver, repeatLogged(2, trace.KindTakeOver)},
	{"a cluster that has limits takes over", twin.TakeOver,
		func(r *traceRun) []func() {
			return forEach(r.logLines(trace.KindTakeOver), func(l *line) {
				limit := r.logLines(trace.KindLimit)[0].event
				limit.Limit, limit.OK, limit.Until, limit.Phase = 1, true, 0, 0
				r.insertBefore(l, limit)
			})
		}},
	{"a cluster takes over after its first limit", twin.Behaviour,
		func(r *traceRun) []func() {
			return forEach(r.logLines(trace.KindTakeOver), func(l *line) {
				r.clearFirstPhase()
				r.insertAfter(r.logLines(trace.KindLimit)[0], l.event)
				r.drop(l)
			})
		}},
	{"the old leases are counted from before the restore", twin.TakeOver,
		editLogged(trace.KindTakeOver, func(e *trace.Event) { e.T -= int64(time.Millisecond) })},
	{"the old leases are counted from after the restore", twin.TakeOver,
		editLogged(trace.KindTakeOver, func(e *trace.Event) { e.T++ })},
	{"sessions continue from the IDs of the backup", twin.TakeOver,
		editLogged(trace.KindTakeOver, func(e *trace.Event) { e.Session -= fsm.SerialJump })},
	{"limits continue from the IDs of the backup", twin.TakeOver,
		editLogged(trace.KindTakeOver, func(e *trace.Event) { e.Limit -= fsm.SerialJump })},
	{"leases continue from the IDs of the backup", twin.TakeOver,
		editLogged(trace.KindTakeOver, func(e *trace.Event) { e.Lease -= fsm.SerialJump })},
	{"sessions continue beyond the largest ID", twin.TakeOver,
		editLogged(trace.KindTakeOver, func(e *trace.Event) { e.Session = fsm.MaxSerial + 1 })},
	{"no backup is named", twin.Behaviour,
		editLogged(trace.KindTakeOver, func(e *trace.Event) { e.Hash = "" })},
	{"a cluster omits its takeover event", twin.Behaviour, func(r *traceRun) []func() {
		return forEach(r.logLines(trace.KindTakeOver), func(l *line) {
			r.clearFirstPhase()
			r.drop(l)
		})
	}},
}

// clearFirstPhase removes the phase of the first limit. Without a takeover before that limit, the
// phase would be the first violation.
func (r *traceRun) clearFirstPhase() {
	r.change(r.logLines(trace.KindLimit)[0], func(e *trace.Event) { e.Phase = 0 })
}

// afterRestoreCorruptions edit a restored cluster's decisions while old leases may still be live.
var afterRestoreCorruptions = []corruption{
	{"a limit does not wait for the old leases", twin.TakeOver,
		editLogged(trace.KindLimit, func(e *trace.Event) { e.OK, e.Until = true, 0 })},
	{"a limit waits too briefly for the old leases", twin.TakeOver,
		editLogged(trace.KindLimit, func(e *trace.Event) { e.Until-- })},
	{"a limit grants while the old leases live", twin.TakeOver, func(r *traceRun) []func() {
		return forEach(r.denialsAfterRestore(), func(l *line) {
			limit := r.logLines(trace.KindLimit)[0].event
			now := r.entryOf(l).T + limit.Phase
			r.replace(l, trace.Event{Kind: trace.KindGrant, Session: l.event.Session,
				Seq: l.event.Seq, Limit: l.event.Limit, Key: l.event.Key, Amount: 1,
				Lease:  r.logLines(trace.KindTakeOver)[0].event.Lease + 1,
				Window: now / limit.Per, TTL: limit.Per - now%limit.Per})
		})
	}},
	{"a denial reports too short a wait", twin.Behaviour,
		func(r *traceRun) []func() {
			return forEach(r.denialsAfterRestore(), func(l *line) {
				r.change(l, func(e *trace.Event) { e.TTL -= r.logLines(trace.KindLimit)[0].event.Per })
			})
		}},
	{"a session has an ID of the old cluster", twin.FencingMonotonic,
		func(r *traceRun) []func() {
			return forEach(r.logLines(trace.KindSession), r.undoSerialJump(func(e *trace.Event) *uint64 {
				return &e.Session
			}))
		}},
	{"a limit has an ID of the old cluster", twin.FencingMonotonic,
		func(r *traceRun) []func() {
			return forEach(r.logLines(trace.KindLimit), r.undoSerialJump(func(e *trace.Event) *uint64 {
				return &e.Limit
			}))
		}},
	{"a lease has an ID of the old cluster", twin.FencingMonotonic,
		func(r *traceRun) []func() {
			return forEach(r.logLines(trace.KindGrant), r.undoSerialJump(func(e *trace.Event) *uint64 {
				return &e.Lease
			}))
		}},
}

// restoredCorruptions apply to the trace of a restored cluster.
var restoredCorruptions = slices.Concat(takeOverCorruptions, afterRestoreCorruptions)

// undoSerialJump subtracts the restore's offset from an ID, so that the old cluster may have
// assigned it.
func (r *traceRun) undoSerialJump(number func(*trace.Event) *uint64) func(*line) {
	return func(l *line) {
		r.change(l, func(e *trace.Event) { *number(e) -= fsm.SerialJump })
	}
}

// denialsAfterRestore returns the first denials of requests in windows in which the old cluster's
// leases could still be spent.
func (r *traceRun) denialsAfterRestore() []*line {
	limit := r.logLines(trace.KindLimit)[0].event
	oldLeasesEnd := r.logLines(trace.KindTakeOver)[0].event.T + limit.Per
	return slices.DeleteFunc(r.firstDenials(), func(l *line) bool {
		now := r.entryOf(l).T
		return now-now%limit.Per >= oldLeasesEnd
	})
}

// entryOf returns the entry that a line of the log belongs to.
func (r *traceRun) entryOf(l *line) trace.Event {
	entries := r.logLines(trace.KindEntry, func(e trace.Event) bool { return e.Index == l.pos.index })
	return entries[0].event
}
