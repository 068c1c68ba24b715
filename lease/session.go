package lease

// A holder for one key of many has a session only while it holds something. When it has a
// request without one, the caller opens a session and calls Reset.

// Session returns the holder's session, or 0 if it has none.
func (h *Holder) Session() SessionID { return h.rec.session }

// LimitsKnown reports whether Limits are those of the holder's own key. They are known from the
// key's first session until they may have changed without one. Otherwise no cost is Oversized.
func (h *Holder) LimitsKnown() bool { return h.limitsKnown }

// Detach gives up the holder's session if it holds, awaits and owes nothing, and no further
// callers are expected soon. The caller closes the session that it returns.
func (h *Holder) Detach(now Reading) (SessionID, bool) {
	now = h.observe(now)
	id := h.rec.session
	if id == 0 || h.state != 0 || h.request.outstanding || h.hasBacklog || h.missedWaits ||
		len(h.reports) > 0 || h.keyChanged || now.Mono < h.queuedUntil || h.HeldParts() > 0 {
		return 0, false
	}
	for i := range h.states {
		l := &h.states[i]
		l.expire(now, &h.rec)
		if len(l.leases)+len(l.pledged) > 0 || l.debt > 0 || l.hasReports() ||
			l.busy(now) {
			return 0, false
		}
	}
	if h.correctionsDue(now) {
		return 0, false
	}
	for i := range h.states {
		h.states[i].leased, h.states[i].unsent = false, nil
	}
	h.rec.session = 0
	if h.notified && h.isNews(h.notifiedRevision) {
		h.forgetLimits()
	}
	return id, true
}

// NotifyKeyChanged says that the override of the holder's key has changed. It reports whether the
// holder may have a request now.
func (h *Holder) NotifyKeyChanged(now Reading) bool {
	h.observe(now)
	if h.state == Closed || h.state == Lost {
		return false
	}
	h.request.paused = false
	if h.rec.session == 0 {
		h.forgetLimits()
	}
	h.keyChanged = h.rec.session != 0
	return true
}

// forgetLimits makes a holder without session leave every decision to the coordinator.
func (h *Holder) forgetLimits() {
	h.limitsKnown = h.unkeyed
	for i := range h.states {
		l := &h.states[i]
		l.ceiling, l.denial = ceilingOf(l.limit, h.unkeyed), denial{}
	}
}

// Reopen follows Close if the holder, which has no debt, is to continue under another session.
// Every verdict is Lost until Reset.
func (h *Holder) Reopen() { h.state = Lost }
