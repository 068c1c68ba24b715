package twin

// Check 3 for slots. The fourth check counts the slots of unexpired leases. That bounds the slots
// in use only if no holder believes in a slot that the log has freed (SlotLease):
//
//	Covered == \A h \in Believes : cli[h].left * LMax <= (tab[h] - C) * CMin
//
// cover.go has checked that for expiries. This file checks it for returns and for heartbeats. A
// heartbeat replaces a lease by a new one, to which the holder moves the slots that are in use.

// heartbeat is one lease of slots.
type heartbeat struct {
	order                  int64
	where                  position
	id                     grantID
	renews                 uint64
	amount, returned, kept int64
	holding                holding
}

// believed is the lease under which a holder has its slots, with those that it moved there.
type believed struct {
	holding
	moved int64
}

func (c *checker) addHeartbeat(b *book) {
	if !b.trusted {
		c.heartbeats.Add(c.logPartition(&b.charge),
			&heartbeat{b.order, b.where, b.id, b.renews, b.amount, b.returned, b.kept, b.holding})
	}
}

// checkSlots follows each chain of heartbeats in log order.
func (c *checker) checkSlots() {
	// replaced has the leases that a later heartbeat replaces, by their ids in the log.
	replaced := map[grantID]believed{}
	for h := range inLogOrder(&c.heartbeats, func(h *heartbeat) int64 { return h.order }) {
		previous := grantID{session: h.id.session, number: h.renews}
		held := c.renew(replaced[previous], h)
		delete(replaced, previous)
		if h.kept >= 0 {
			replaced[h.id] = held
		}
		if !held.complete {
			continue // the files do not show all that the holder gave up
		}
		// The log frees what is returned, and what the next heartbeat does not keep.
		left := h.amount - h.returned
		if h.kept >= 0 {
			left = h.kept
		}
		if has := held.amount - held.gaveUp; has > left {
			c.violated(Books, []position{held.accepted, h.where}, "the client held %s of %s, "+
				"of which the log had freed all but %d", count(has, "slot"), held.id, left)
		}
	}
}

// renew returns the lease under which the holder has its slots once the log has granted h. Both
// leases are in one client's stream, so their positions tell the order of events. A holder that
// accepts the new lease in time ends the old one next, and moves what was in use of it.
func (c *checker) renew(old believed, h *heartbeat) believed {
	next := believed{holding: h.holding}
	switch {
	case next.accepted == 0 || old.ended > next.ended && next.ended != 0:
		return old // the response was lost, or came too late
	case old.ended < next.accepted:
		return next // it had no lease, or has lost its slots
	case old.until > next.from:
		c.violated(Books, []position{next.accepted, old.accepted, h.where},
			"the client still held %s when it accepted %s in its place", old.id, next.id)
	}
	next.moved = max(0, old.moved+old.inUse)
	if next.moved+next.peak > h.amount {
		c.violated(Books, []position{next.peakAt, old.ended, h.where},
			"the client used or gave up %s of %s, which granted %d",
			count(next.moved+next.peak, "slot"), next.id, h.amount)
	}
	return next
}
