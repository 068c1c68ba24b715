package toolcmd

import (
	"cmp"
	"slices"

	"github.com/leased-io/leased/trace"
)

// leaseHistory holds the trace lines of one lease.
type leaseHistory struct {
	file        *traceFile // the file of the holder's process
	grant       *line
	left        int64 // the account's remaining credits just before the grant
	windowStart *line // the roll that began its window; nil in the first window
	windowEnd   *line // the roll that ended its window; nil if the log ends first
	returned    *line // nil if nothing was returned
	send        *line // the attempt that was answered
	accept      *line
	admits      []*line
	giveUps     []*line
	expire      *line
}

// account identifies the account of one key in one limit.
type account struct {
	limit uint64
	key   string
}

// attempt identifies one attempt of a request.
type attempt struct {
	session, seq, attempt uint64
}

func attemptOf(e *trace.Event) attempt { return attempt{e.Session, e.Seq, e.Attempt} }

// leases returns the histories that meet all conditions, of leases that were accepted and have
// expired, sorted by lease ID.
func (r *traceRun) leases(conditions ...func(*leaseHistory) bool) []*leaseHistory {
	byLease := r.leasesFromLog()
	for _, f := range r.fleet() {
		f.addHolderEvents(byLease)
	}
	var histories []*leaseHistory
	for _, h := range byLease {
		if h.accept != nil && h.expire != nil && h.send != nil {
			histories = append(histories, h)
		}
	}
	slices.SortFunc(histories, func(a, b *leaseHistory) int {
		return cmp.Compare(a.grant.event.Lease, b.grant.event.Lease)
	})
	return slices.DeleteFunc(histories,
		func(h *leaseHistory) bool { return !matchesAll(h, conditions) })
}

// leasesFromLog returns the history of every lease, with only the lines from the log.
func (r *traceRun) leasesFromLog() map[uint64]*leaseHistory {
	byLease := map[uint64]*leaseHistory{}
	amounts := map[uint64]int64{}
	used := map[account]int64{}
	open := map[uint64][]*leaseHistory{} // by limit: the leases of the current window
	begin := map[uint64]*line{}          // by limit: the roll that began the current window
	for _, l := range r.log() {
		e := &l.event
		at := account{e.Limit, e.Key}
		switch e.Kind {
		case trace.KindLimit:
			amounts[e.Limit] = e.Amount
		case trace.KindRoll:
			for _, h := range open[e.Limit] {
				h.windowEnd = l
				used[account{e.Limit, h.grant.event.Key}] = 0
			}
			open[e.Limit], begin[e.Limit] = nil, l
		case trace.KindGrant:
			h := &leaseHistory{grant: l, left: amounts[e.Limit] - used[at], windowStart: begin[e.Limit]}
			byLease[e.Lease] = h
			open[e.Limit] = append(open[e.Limit], h)
			used[at] += e.Amount
		case trace.KindReturn:
			if e.OK {
				byLease[e.Lease].returned = l
				used[at] -= e.Amount
			}
		}
	}
	return byLease
}

// addHolderEvents adds the lines of a client process to the histories of its leases.
func (f *traceFile) addHolderEvents(byLease map[uint64]*leaseHistory) {
	sends := map[attempt]*line{}
	for _, l := range f.lines {
		e := &l.event
		if e.Kind == trace.KindSend {
			sends[attemptOf(e)] = l
		}
		h := byLease[e.Lease]
		if h == nil {
			continue
		}
		switch e.Kind {
		case trace.KindAccept:
			h.file, h.accept, h.send = f, l, sends[attemptOf(e)]
		case trace.KindAdmit:
			h.admits = append(h.admits, l)
		case trace.KindGiveUp:
			h.giveUps = append(h.giveUps, l)
		case trace.KindExpire:
			h.expire = l
		}
	}
}

// Conditions for leases.

func wasSpent(h *leaseHistory) bool    { return len(h.admits) > 0 }
func wasReturned(h *leaseHistory) bool { return h.returned != nil }
func wasRolled(h *leaseHistory) bool   { return h.windowEnd != nil }
func wasKept(h *leaseHistory) bool     { return h.returned == nil && len(h.giveUps) == 0 }

// firstDenials returns the first denial of each request, without those of its retries.
func (r *traceRun) firstDenials() []*line {
	seen := map[request]bool{}
	return slices.DeleteFunc(r.logLines(trace.KindDeny), func(l *line) bool {
		key := requestOf(&l.event)
		repeat := seen[key]
		seen[key] = true
		return repeat
	})
}

// exactDenials returns the first denials whose retry times the checker recomputes. The checker
// skips that check if the leader's queue has reserved credits for earlier waiters.
func (r *traceRun) exactDenials() []*line {
	return slices.DeleteFunc(r.firstDenials(), func(l *line) bool { return l.event.Kept > 0 })
}
