package lease

import (
	"time"

	"github.com/leased-io/leased/budget"
)

// Status describes what a holder has and does, for people.
type Status struct {
	Revision uint64
	// State is 0 while the holder works. Otherwise it is the verdict on every offer.
	State  Verdict
	RTT    time.Duration // the usual time from send to answer; 0 before the first answer
	Limits []LimitStatus // in the order of Config.Limits
}

// LimitStatus describes what a holder has of one limit.
type LimitStatus struct {
	Live   budget.Credits // credits that may be spent now
	InUse  budget.Credits // slots that are in use
	Owed   budget.Credits // used and never leased
	Window budget.Window  // the window of the last live lease, if there are any
	Left   time.Duration  // until the last live lease ends
	// LowWater is the low-water mark. With fewer live credits the holder asks for more, to have
	// Target.
	LowWater, Target budget.Credits
	// RetryAfter is how long the coordinator's last denial still stands. It is 0 if none does.
	RetryAfter time.Duration
}

// Status describes the holder.
func (h *Holder) Status(now Reading) Status {
	now = h.observe(now)
	s := Status{Revision: h.revision, State: h.state, RTT: h.request.rtt.Smoothed,
		Limits: make([]LimitStatus, len(h.states))}
	for i := range h.states {
		l := &h.states[i]
		l.expire(now, &h.rec)
		l.policy.demand.decay(now.Mono)
		st := LimitStatus{Live: l.live, Owed: l.debt}
		st.LowWater = l.lowWater(now, s.RTT)
		st.Target = min(l.ceiling, h.backlog[i]+l.ahead(now, s.RTT))
		if l.denial.stands(now) {
			st.RetryAfter = elapsed(now.Mono, l.denial.until)
		}
		for j := range l.leases {
			st.Window = l.leases[j].window
			st.InUse += l.leases[j].inUse
			st.Left = max(st.Left, l.leases[j].remaining(now))
		}
		s.Limits[i] = st
	}
	return s
}
