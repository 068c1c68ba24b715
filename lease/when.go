package lease

import "slices"

// A refusal says when there will be enough, if that is known. The coordinator knows it for what it
// was asked. A cost may also need what it was not asked for: credits that the holder has, which may
// be over by then, and those of other limits.

// noteAsked remembers which cost a request is about. One that only orders ahead is about none.
func (h *Holder) noteAsked() {
	if h.alwaysKnows() {
		return
	}
	h.asked = append(h.asked[:0], h.missed...)
	if !h.hasMissed {
		clear(h.asked)
	}
}

// alwaysKnows reports whether every denial says when there is enough: that of a single limit which
// opens as a whole. Most keys have one, and need no memory for more.
func (h *Holder) alwaysKnows() bool { return len(h.states) == 1 && !h.states[0].keepsCharge }

// noteDenied remembers which cost was denied last.
func (h *Holder) noteDenied(cost Cost) {
	if !h.alwaysKnows() {
		h.deniedFor = append(h.deniedFor[:0], cost...)
	}
}

// noteAnswered remembers for which cost the latest denial says when there is enough of each limit.
func (h *Holder) noteAnswered(now Reading, d *Denial) {
	h.forgetAnswered()
	by := d.Limit
	h.states[by].answered = 1
	if d.Refilled > 0 {
		h.refilled = after(now.Mono, d.Refilled)
	}
	for i, n := range h.asked {
		if n == 0 || i >= len(h.states) {
			continue
		}
		// Of a bucket that did not deny, a coordinator that does not say when it is refilled knows no
		// more than for the present window.
		l := &h.states[i]
		if (!l.keepsCharge || l.keepsLive()) && (i == by || !l.limit.Refills() || h.refilled > 0) {
			l.answered = n
		}
	}
}

// keepsLive reports whether what the holder has of a limit is there as long as nobody spends it:
// before its lease ends it goes back, and may be granted again.
func (l *limitState) keepsLive() bool {
	return l.live == 0 || l.timed &&
		!slices.ContainsFunc(l.leases, func(d heldLease) bool { return d.returned })
}

// forgetSpent forgets when there is enough of a limit of which the holder has spent some since.
func (l *limitState) forgetSpent() {
	if l.keepsCharge {
		l.answered = 0
	}
}

// forgetAnswered forgets that after a grant, which has taken of what was there.
func (h *Holder) forgetAnswered() {
	h.refilled = 0
	for i := range h.states {
		h.states[i].answered = 0
	}
}

// isFixedWindow reports whether returned credits stay available until others take them.
func (l *limitState) isFixedWindow() bool { return !l.keepsCharge && !l.concurrent }

// noteReturning precedes a return. The credits that the holder has will be available again, so a
// caller that another limit denies still knows when to retry.
func (l *limitState) noteReturning() {
	if l.isFixedWindow() {
		l.answered = max(l.answered, l.live)
	}
}

// forgetAnsweredAfter is forgetAnswered, except after a response without grants, which has taken
// nothing. It acknowledges returns, or that the holder has left the leader's queue.
func (h *Holder) forgetAnsweredAfter(grants []Grant) {
	if len(grants) > 0 {
		h.forgetAnswered()
	}
}

// refilledFor returns when the buckets that cost draws on have as much, beside the limit that has
// denied it. It is a Reading.Mono, and 0 if there are none or it is not known.
func (h *Holder) refilledFor(cost Cost) int64 {
	for i, n := range cost {
		if n > 0 && i != h.deniedBy && i < len(h.states) && h.states[i].limit.Refills() {
			return h.refilled
		}
	}
	return 0
}

// knowsWhen reports whether the cached denials say when there is enough for all of a cost.
func (h *Holder) knowsWhen(now Reading, cost Cost) bool {
	if h.alwaysKnows() {
		return true
	}
	for i, n := range cost {
		if i == len(h.states) {
			return false // the limits have changed since
		}
		l := &h.states[i]
		known := n <= l.answered || l.live >= n && !l.keepsCharge ||
			l.isFixedWindow() && !l.balance.inferred && l.unleased(now)+l.live >= n ||
			l.lacks(n) && l.denial.stands(now) && l.limit.TrailingWindows() == 0
		if !known {
			return false
		}
	}
	return true
}
