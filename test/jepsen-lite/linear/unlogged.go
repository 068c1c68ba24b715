package linear

import "slices"

// From cluster version 7, the leader answers some requests without the log: denials, and requests
// that ask for nothing. Such a response is advice, not a linearizable operation. A deposed leader
// may give it, and another copy of the request may still be granted. The leader's queue also
// withholds credits for waiters, so a denial need not report all that is left. The model therefore
// treats these requests as unanswered. The trace checker judges the denials that are in the log.

// queued reports whether any request in h may have waited in the leader's queue.
func queued(h History) bool {
	return slices.ContainsFunc(h, func(op Op) bool { return op.Input.Waits })
}

// withoutUnlogged removes the responses that may not come from the log, and the Stale responses
// that only those requests explain.
func withoutUnlogged(h History, queued bool) History {
	if !slices.ContainsFunc(h, func(op Op) bool { return op.Output != nil && op.Output.Balances }) {
		return h
	}
	h = slices.Clone(h)
	latest := map[uint64]uint64{} // by session: the last request that is treated as unanswered
	for i := range h {
		op := &h[i]
		if in := &op.Input; op.Output != nil && in.Kind == Acquire && op.mayBeUnlogged(queued) {
			op.Output, op.Return = nil, 0
			latest[in.Session] = max(latest[in.Session], in.Seq)
		}
	}
	return slices.DeleteFunc(h, func(op Op) bool {
		return op.Output != nil && op.Output.Answer == Stale && op.Input.Seq < latest[op.Input.Session]
	})
}

// mayBeUnlogged reports whether the response to a request is advice. A denial that reports enough
// credits for the request is wrong in any case, and stays in the history.
func (op *Op) mayBeUnlogged(queued bool) bool {
	in, out := &op.Input, op.Output
	if out.Answer != Denied || out.Denial == nil {
		return out.Answer == Granted && len(in.Asks)+len(in.Returns) == 0
	}
	advice := out.Balances && (queued || len(in.Returns) == 0)
	return advice && slices.ContainsFunc(in.Asks, func(a Ask) bool {
		return a.Limit == out.Denial.Limit && out.Denial.Left < max(1, a.Need)
	})
}
