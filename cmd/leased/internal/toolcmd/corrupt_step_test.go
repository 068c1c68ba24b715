package toolcmd

import (
	"slices"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

// stepCorruptions remove the cause of an event: each remaining event is valid alone, but cannot
// follow its predecessors.
var stepCorruptions = []corruption{
	{"a proposal is omitted", twin.Behaviour, func(r *traceRun) []func() {
		return forEach(r.committedProposals(), fileLine.remove)
	}},
	{"a leader gains no leadership", twin.Behaviour, func(r *traceRun) []func() {
		return forEach(linesOf(r.nodes(), trace.KindLeader, isOK), fileLine.remove)
	}},
	{"an attempt is omitted", twin.Behaviour, func(r *traceRun) []func() {
		var retries []fileLine
		for _, f := range r.fleet() {
			retries = append(retries, f.retries()...)
		}
		return forEach(retries, fileLine.remove)
	}},
	{"a grant is omitted", twin.Behaviour, func(r *traceRun) []func() {
		return forEach(r.grantsBeforeGrants(), r.drop)
	}},
}

// grantsBeforeGrants returns the grants whose next decision is another grant. If one is dropped,
// that grant reveals it, and not a denial or a return.
func (r *traceRun) grantsBeforeGrants() []*line {
	decisions := slices.DeleteFunc(r.log(), func(l *line) bool {
		switch l.event.Kind {
		case trace.KindGrant, trace.KindReplay, trace.KindDeny, trace.KindReturn:
			return false
		}
		return true
	})
	var list []*line
	for i, l := range decisions[:len(decisions)-1] {
		if l.event.Kind == trace.KindGrant && decisions[i+1].event.Kind == trace.KindGrant {
			list = append(list, l)
		}
	}
	return list
}

// retries returns the retried sends, except those that were answered and the last send of each
// session.
func (f *traceFile) retries() []fileLine {
	answered := map[attempt]bool{}
	last := map[uint64]*line{}
	for _, l := range f.lines {
		switch l.event.Kind {
		case trace.KindAccept:
			answered[attemptOf(&l.event)] = true
		case trace.KindSend:
			last[l.event.Session] = l
		}
	}
	sent := map[uint64]uint64{} // each session's last request
	var list []fileLine
	for _, l := range f.lines {
		if e := &l.event; e.Kind == trace.KindSend {
			if sent[e.Session] == e.Seq && !answered[attemptOf(e)] && last[e.Session] != l {
				list = append(list, fileLine{f, l})
			}
			sent[e.Session] = e.Seq
		}
	}
	return list
}

// committedProposals returns the proposals that became entries.
func (r *traceRun) committedProposals() []fileLine {
	type stamp struct {
		epoch uint64
		stamp int64
	}
	entries := map[stamp]bool{}
	for _, l := range r.logLines(trace.KindEntry, isStamped) {
		entries[stamp{l.event.Epoch, l.event.Stamp}] = true
	}
	return linesOf(r.nodes(), trace.KindPropose, func(e trace.Event) bool {
		return entries[stamp{e.Epoch, e.Stamp}]
	})
}
