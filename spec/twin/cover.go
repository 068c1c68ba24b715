package twin

import (
	"slices"
	"time"
)

// Check 3: every admission is covered by a grant. The invariants are those of WindowLease.
//
// In amount: each credit of a grant is held, spent, given up or lost, and never two of these.
//
//	Books == ... tab[k].g = cli[a].cred + cli[a].back + use[k].spent + use[k].lost
//
// In time: the client's clock, at its slowest, ends a lease before the cluster clock, at its
// fastest, reaches the expiry. So no credit is spent after its window, or after its holder has
// finished.
//
//	Covered(left, win) == left > 0 => left * LMax <= ((win + 1) * W - C) * CMin
//	LeaseCover  == \A a \in Att : cli[a].st = "held" => Covered(cli[a].left, cli[a].win) ...
//	NoCarryOver == \A a \in Att : MayAdmit(cli[a]) => cli[a].win = Win(T)
//
// The result is a span for each credit that did not come back, for the fourth check.

// book is a grant, with all that the log and the client say about it.
type book struct {
	grant
	returned, admitted int64
	// closed is the instant of the entry before which the holder had finished, or never.
	closed int64
	// reports say that credits were spent, or slots freed, before an entry. They are in log order.
	reports  []update
	holding  holding // zero if no client recorded the lease
	kept     int64   // by the heartbeat that replaced the lease; -1 without one
	drawn    int64   // see checkLevels
	usedAt   position
	requests int64
}

// books are those of one partition. The charges of a decision follow each other.
type books struct {
	list    []book
	first   map[grantID]int
	batches map[grantID]int64 // when each was closed
}

// of returns the books of a grant: one for each charge of a decision, and otherwise at most one.
func (bs *books) of(id grantID) []book {
	first, ok := bs.first[id]
	if !ok {
		return nil
	}
	end := first + 1
	for id.isDecision() && end < len(bs.list) && bs.list[end].id == id {
		end++
	}
	return bs.list[first:end]
}

// checkCover joins the facts about each grant, one partition at a time.
func (c *checker) checkCover() {
	bs := books{first: map[grantID]int{}, batches: map[grantID]int64{}}
	for p := range max(c.grants.Partitions(), c.uses.Partitions()) {
		c.loadBooks(&bs, p)
		for u := range c.uses.Records(p) {
			charges := bs.of(u.id)
			i := slices.IndexFunc(charges, func(b book) bool { return b.index == u.index })
			if c.otherClusters.precedesLoad(u.id.session) {
				c.cannotCheck(u)
				continue
			}
			if i < 0 {
				_, decided := bs.batches[grantID{u.id.session, u.id.number, wholeBatch}]
				c.ungranted(u, decided)
				continue
			}
			if b := &charges[i]; !b.stated || !c.precedesPeriod(u.where, u.last) {
				c.coverUse(b, u)
			}
		}
		for i := range bs.list {
			c.closeBook(&bs.list[i])
		}
	}
}

func (c *checker) loadBooks(bs *books, partition int) {
	bs.list = bs.list[:0]
	clear(bs.first)
	clear(bs.batches)
	for g := range c.grants.Records(partition) {
		if _, known := bs.first[g.id]; !known {
			bs.first[g.id] = len(bs.list)
		} else if g.trusted {
			continue // a checkpoint after a gap in the log lists it again
		}
		bs.list = append(bs.list, book{grant: *g, closed: never, kept: -1})
	}
	for u := range c.updates.Records(partition) {
		if u.id.item == wholeBatch {
			bs.batches[u.id] = u.at
		}
		charges := bs.of(u.id)
		for i := range charges {
			c.updateBook(&charges[i], u)
		}
	}
	for i := range bs.list {
		b := &bs.list[i]
		if at, ok := bs.batches[grantID{b.id.session, b.id.number, wholeBatch}]; ok {
			b.closed = at
		}
	}
	for h := range c.holdings.Records(partition) {
		if lease := bs.of(h.id); lease != nil && !c.otherClusters.precedesLoad(h.id.session) {
			c.coverHolding(&lease[0], h)
		}
	}
}

func (c *checker) updateBook(b *book, u *update) {
	switch u.kind {
	case returned:
		if u.account != b.account && u.account != anyAccount {
			return
		}
		if b.id.isDecision() {
			b.returned = b.amount // a decision is given up as a whole
		} else {
			b.returned += u.n
		}
		if b.returned > b.amount && !b.trusted {
			c.violated(Books, []position{u.where, b.where}, "%s came back of %s, which granted %d",
				count(b.returned, "credit"), b.id, b.amount)
		}
		if c.limitOf(b).Kind == KindSlots {
			b.reports = append(b.reports, *u)
		}
	case spent:
		b.reports = append(b.reports, *u)
	case renewed:
		b.kept, b.closed = u.n, min(b.closed, u.at)
	case closed:
		b.closed = min(b.closed, u.at)
	}
}

// coverHolding checks that a client took a lease for no more, and for no longer, than it was.
func (c *checker) coverHolding(b *book, h *holding) {
	accepted := []position{h.accepted, b.where}
	switch {
	case b.stated && c.precedesPeriod(h.peakAt, max(h.peakReading, h.from)):
	case c.rho.stretch(h.life) > max(0, h.ttl):
		c.violated(LeaseCover, accepted, "the client allowed %s a life of %v, which may outlast "+
			"its TTL of %v", b.id, time.Duration(h.life), time.Duration(h.ttl))
	case h.peak > h.amount && (!b.trusted ||
		c.fileAt(h.peakAt).date(h.peakReading) >= c.checkpointDate):
		c.violated(Books, []position{h.peakAt, b.where},
			"the client admitted %s on %s, which granted %d",
			count(h.peak, "credit"), b.id, h.amount)
	case b.trusted: // the checkpoint lists only what was left of it
	case h.ttl > b.expires-b.at:
		c.violated(LeaseCover, accepted, "the client took %s for %v, and it was granted for %v",
			b.id, time.Duration(h.ttl), time.Duration(b.expires-b.at))
	case h.amount > b.amount:
		c.violated(Books, accepted, "the client took %s for %s, and it granted %d",
			b.id, count(h.amount, "credit"), b.amount)
	case b.holding.accepted != 0 && !b.id.isShare():
		c.violated(Books, []position{h.accepted, b.holding.accepted}, "%s was accepted twice", b.id)
	}
	b.holding = *h
}

// coverUse checks that a use fits its grant, and adds its spans.
func (c *checker) coverUse(b *book, u *use) {
	clk, lim := c.fileAt(u.where).clock, c.limitOf(b)
	// The response left the cluster at the instant answered, which the client's send preceded. So a
	// reading of the client's clock is no later than the instant that latest returns for it.
	answered := b.expires - u.ttl
	if b.id.isDecision() {
		answered = b.at + u.age
	}
	latest := func(reading int64) int64 { return answered + c.rho.stretch(reading-u.sent) }
	events, last := []position{u.where, b.where}, latest(u.last)
	if last >= b.expires {
		c.violated(LeaseCover, events, "the client used %s when it may have expired", b.id)
	}
	if last > b.closed && b.kept < 0 && clk.reached(u.last-c.slack) > b.closed {
		c.violated(NoCarryOver, events, "the client used %s after it had finished with it", b.id)
	}
	if b.trusted {
		if !c.coversFromCheckpoint(b, u) {
			return
		}
	} else {
		c.addSighting(clk, sighting{answered, u.sent, u.received, u.where})
		if lim.Kind == KindWindow && !b.id.isShare() &&
			lim.windows[b.window].closes < min(last+1, b.closed) {
			c.violated(NoCarryOver, events,
				"the client used %s after its window may have ended", b.id)
		}
	}
	c.countUse(b, u)
	if u.everyLevel && !b.trusted && min(last, b.closed) < c.lineages[b.lineage].until {
		b.drawn, b.usedAt = b.drawn+u.n, u.where
	}
	if lim.Kind == KindSlots || b.id.isShare() {
		return // these credits are reused, and count for as long as they are held
	}
	b.admitted += u.n
	if b.admitted+b.returned > b.amount && !b.trusted {
		c.violated(Books, events,
			"the client admitted %s on %s, which granted %d, and took back %d",
			count(b.admitted, "credit"), b.id, b.amount, b.returned)
	}
	if b.trusted && boundOf[lim.Kind] == Safe {
		return // the opening balance of a window includes them
	}
	// An event sums several admissions. All but the last credit may have been spent with the first.
	early := int64(0)
	if u.first < u.last {
		early = max(0, u.n-1)
		c.addUse(b, clk, early, u.first, latest(u.first))
	}
	c.addUse(b, clk, u.n-early, u.last, last)
}

// coversFromCheckpoint reports whether a use can be checked against a lease of a checkpoint. That
// lists only what was left of the lease, and an upper bound for its expiry. So the use must fit
// that rest, and one of a sliding window or a bucket must certainly be later.
func (c *checker) coversFromCheckpoint(b *book, u *use) bool {
	f, kind := c.fileAt(u.where), c.limitOf(b).Kind
	later := f.clock.reached(u.first-c.slack) > b.at ||
		c.checkpointDate != 0 && f.date(u.first) >= c.checkpointDate+maxSkew
	fits := kind == KindSlots || b.admitted+u.n+b.returned <= b.amount
	if fits && (later || boundOf[kind] != AnyInterval && c.inPeriod(u.where, u.last)) {
		return true
	}
	c.cannotCheck(u)
	return false
}

// closeBook adds the span of the credits that no use accounts for. They count as spent at the
// grant, so that a process without a trace is checked too. Slots count for the life of their lease.
func (c *checker) closeBook(b *book) {
	lim := c.limitOf(b)
	c.countGrant(b)
	switch {
	case b.id.isShare(): // the reader has added its spans
	case lim.Kind == KindSlots:
		c.addSpans(b, b.amount, 0, b.expires, b.holding.accepted != 0)
		c.addHeartbeat(b)
	case b.trusted:
	case b.returned == b.amount:
		c.addSpan(&span{charge: b.charge}) // a bucket needs its terms
	default:
		c.addSpans(b, b.amount-b.returned-b.admitted, 0, b.at, b.durable)
	}
	if len(lim.heirs) > 0 && !b.id.isShare() && b.expires > lim.heirs[0].began {
		c.addSpan(&span{charge: b.charge, n: b.amount, last: b.expires, outstanding: true})
	}
	c.addDraw(b)
}

// addUse adds the spans of n credits that were spent at a reading, and by the instant last.
func (c *checker) addUse(b *book, clk *clock, n, reading, last int64) {
	earliest := int64(0)
	if len(b.reports) > 0 && b.reports[0].at < last {
		earliest = clk.reached(reading - c.slack)
	}
	c.addSpans(b, n, earliest, last, true)
}

// addSpans adds the spans of n credits that were spent between two instants. They end earlier if
// the holder has finished with the grant, or has reported them, unless that was before the
// earliest. A report does not say which credits it means, so it goes to the first ones that it can.
func (c *checker) addSpans(b *book, n, earliest, last int64, admitted bool) {
	s := span{charge: b.charge, admitted: admitted}
	for len(b.reports) > 0 && b.reports[0].n == 0 {
		b.reports = b.reports[1:]
	}
	for i := 0; i < len(b.reports) && n > 0; i++ {
		if r := &b.reports[i]; r.n > 0 && r.at >= earliest {
			s.n, s.last = min(n, r.n), min(last, b.closed, r.at)
			n, r.n = n-s.n, r.n-s.n
			c.addSpan(&s)
		}
	}
	if n > 0 {
		s.n, s.last = n, min(last, b.closed)
		c.addSpan(&s)
	}
}

// ungranted takes a use whose grant is in no node's file. That is a violation if the files have the
// entries that would have granted it. Otherwise the use cannot be checked.
func (c *checker) ungranted(u *use, batchKnown bool) {
	known := batchKnown
	for _, r := range c.granted {
		known = known || r.first <= u.id.number && u.id.number <= r.last
	}
	if known && u.n > 0 {
		c.violated(Books, []position{u.where}, "the client admitted %s on %s of session %d, "+
			"which no entry grants", count(u.n, "credit"), u.id, u.id.session)
		return
	}
	c.cannotCheck(u)
}

func (c *checker) limitOf(b *book) *limit { return c.accounts[b.account].limit }
