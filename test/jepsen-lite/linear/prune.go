package linear

import (
	"cmp"
	"maps"
	"slices"
	"sort"
)

// When porcupine orders an operation too early, it tries every interleaving of the concurrent
// operations before it backtracks. With hundreds of limiters that exhausts memory. The rules in
// this file only exclude orders, so they cannot make an invalid history pass.

// deadline is the latest cluster time at which an operation can be linearized.
type deadline struct {
	at int64
	op int // its index in the history
}

// deadlines returns the deadlines that the responses in h imply, earliest first. It omits those
// that an earlier dated response contradicts, so that the report blames the late operation.
func deadlines(h History) (all []deadline) {
	limits, ends := h.limitsByRevision(), map[uint64]int64{} // ends of windows, by lease
	for _, op := range h {
		if op.Output == nil {
			continue
		}
		for _, g := range op.Output.Grants {
			if is := limits[op.Output.Revision]; g.Limit < len(is) {
				ends[g.Lease] = (g.Window + 1) * is[g.Limit].Per
			}
		}
	}
	for i, op := range h {
		if at := op.deadline(ends); at > 0 && at >= op.since {
			all = append(all, deadline{at, i})
		}
	}
	slices.SortFunc(all, func(a, b deadline) int { return cmp.Compare(a.at, b.at) })
	return all
}

// deadline returns the cluster time of op's deadline. It is not positive if there is none.
func (op *Op) deadline(ends map[uint64]int64) int64 {
	out := op.Output
	switch {
	case out == nil:
		return 0
	case op.at > 0:
		return op.at
	case len(out.Grants) > 0:
		return ends[out.Grants[0].Lease] - 1
	case len(out.Usage) > 0 && len(out.Limits) > 0:
		return (out.Usage[0].Window+1)*out.Limits[0].Per - out.Usage[0].EndsIn
	}
	if i := slices.IndexFunc(out.Taken, isPositive); i >= 0 && i < len(op.Input.Returns) {
		return ends[op.Input.Returns[i].Lease] - 1
	}
	return 0
}

func isPositive(n int64) bool { return n > 0 }

// progress tracks which operations with deadlines are linearized.
type progress struct {
	next  int   // the index of the earliest deadline whose operation is not linearized
	ahead []int // the linearized operations with later deadlines
}

// after returns the progress once c is linearized.
func (p progress) after(c *command) progress {
	if !c.hasDeadline {
		return p
	}
	p.ahead = append(slices.Clone(p.ahead), c.number)
	for ; p.next < len(c.deadlines); p.next++ {
		i := slices.Index(p.ahead, c.deadlines[p.next].op)
		if i < 0 {
			break
		}
		p.ahead = slices.Delete(p.ahead, i, i+1)
	}
	return p
}

// overdue reports whether cluster time t is past the deadline of a pending operation.
func (p progress) overdue(all []deadline, t int64) bool {
	return p.next < len(all) && all[p.next].at < t
}

// span is an interval of cluster time that excludes its end.
type span struct{ start, end int64 }

// gaplessSpans returns the spans in which no unanswered request was granted, earliest first. Lease
// ids increase, so no other lease was granted between those with consecutive ids. Without this
// rule, the pending requests of a killed client would explain a read that is ordered too early.
// Ids are global, so the grants of other accounts appear as gaps.
func gaplessSpans(h History) (all []span) {
	limits, windows := h.limitsByRevision(), map[uint64]span{} // by lease
	for _, op := range h {
		if op.Output == nil {
			continue
		}
		for _, g := range op.Output.Grants {
			if is := limits[op.Output.Revision]; g.Limit < len(is) {
				per := is[g.Limit].Per
				windows[g.Lease] = span{g.Window * per, (g.Window + 1) * per}
			}
		}
	}
	leases, first := slices.Sorted(maps.Keys(windows)), 0
	for i, lease := range leases {
		if i+1 < len(leases) && leases[i+1] == lease+1 {
			continue
		}
		if start, end := windows[leases[first]].end, windows[lease].start; start < end {
			all = append(all, span{start, end})
		}
		first = i + 1
	}
	return all
}

// gapless reports whether the lease ids rule out an unanswered grant in limit i's current window.
// Only reads use it, because a denial also counts the credits that are withheld for waiters.
func (s *state) gapless(i int) bool {
	l := &s.lives[i]
	if s.bears(i, s.t) {
		return false
	}
	end := l.end(l.window(s.t))
	at := sort.Search(len(s.gaplessSpans), func(j int) bool { return s.gaplessSpans[j].end >= end })
	return at < len(s.gaplessSpans) && s.gaplessSpans[at].start <= end-l.Per
}

// postponeCloses moves the start of each close that refunds nothing to the first response that
// shows its session to be gone. No earlier response depends on such a close, so the closes of a
// stopping process need not be permuted. Keyed budgets are left alone, because their sessions also
// end and reopen in other ways.
func postponeCloses(h History) {
	gone := map[uint64]int64{} // by session
	for _, op := range h {
		in, out := op.Input, op.Output
		if in.Keyed || in.Opens {
			return
		}
		if out != nil &&
			(out.Answer == NoSession || in.Kind == GiveBack && (in.Close || !out.SessionKnown)) {
			gone[in.Session] = min(cmp.Or(gone[in.Session], op.Return), op.Return)
		}
	}
	for i, op := range h {
		if in, out := op.Input, op.Output; in.Kind == GiveBack && in.Close && out != nil &&
			!slices.ContainsFunc(out.Taken, isPositive) {
			h[i].Call = max(op.Call, gone[in.Session])
		}
	}
}
