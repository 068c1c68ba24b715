package twin

import (
	"cmp"
	"math"
	"slices"
)

// After a checkpoint's last event, the loader derives the state that the events only imply: the
// order in which limits replaced each other, the closed windows, and the bound of each lease.

// finish completes the model after the checkpoint's last event.
func (c *loader) finish() *Violation {
	var retiring []*limit
	for _, l := range c.all {
		if l.retired != nil {
			retiring = append(retiring, l)
		}
	}
	slices.SortStableFunc(retiring, func(a, b *limit) int {
		x, y := &a.at.Event, &b.at.Event
		return cmp.Or(cmp.Compare(x.From, y.From), cmp.Compare(x.T, y.T))
	})
	for _, l := range c.all {
		for ; len(retiring) > 0 && retiring[0].at.Event.From < l.serial; retiring = retiring[1:] {
			c.retireLoaded(retiring[0])
		}
		c.activate(l)
	}
	for _, l := range retiring {
		c.retireLoaded(l)
	}
	v := c.closePast()
	for _, g := range c.listed {
		c.boundListed(g)
	}
	for _, l := range c.withParts {
		v = cmp.Or(v, l.kind.present(c.model, ""))
		for _, g := range l.parts.own {
			g.bound = l.partsBound()
		}
	}
	return cmp.Or(v, c.expireTimed())
}

// activate puts a limit into force, after those that it replaced have retired.
func (c *loader) activate(l *limit) {
	name := grave{l.budget, l.metric}
	l.before, l.late = c.generationsOf(name), c.lastCharge[name]
	l.enters()
	l.born, l.heirs = l.opened, min(l.until, c.successor.over(l, l.amount))
	if l.current != nil {
		l.current.before, l.current.opened = l.before, l.opened
	}
	c.inheritParts(l)
	l.kind.begin(c.model)
	if l.parts.merged {
		c.trackParts(l)
	}
	l.parts.merged = l.parts.merged || c.hadParts[name]
	if l.retired != nil {
		return
	}
	c.inForce = append(c.inForce, l)
	c.budgets[l.budget]++
	switch k := l.kind.(type) {
	case *bucketLimit:
		k.resumeBuckets()
	case *slotLimit:
		for _, out := range k.out {
			slices.SortStableFunc(out, func(a, b *lease) int { return cmp.Compare(a.ends, b.ends) })
		}
		if c.charged[k] > 0 {
			l.late = max(l.late, c.T+l.per)
		}
	}
}

// resumeBuckets completes the buckets of a checkpoint. One may hold more than its burst, after a
// credit or while the leases of a larger burst are outstanding.
func (l *bucketLimit) resumeBuckets() {
	l.startedLate, l.resumed = true, true // the rates before the checkpoint are unknown
	for key := range l.offsets {
		l.bucket(key)
	}
	for key, b := range l.buckets {
		if b.at == 0 && b.out.sum == 0 && b.tokens == (wide{}) { // the checkpoint has no account
			*b = l.unused(key)
		}
		b.tokens = b.tokens.plus(product(l.inherited(key), l.pace()))
		extra := max(0, b.tokens.ceil(l.pace())+b.out.sum-l.burstOf(key)) + l.credited(key)
		if extra > 0 {
			l.allowExtra(key, extra, max(b.out.last(), l.offsets[key].last()))
		}
		b.refundable = l.surplusCharge(key)
	}
}

// retireLoaded has a limit retire that the checkpoint describes as retired. The limits that retired
// at one instant count as one generation, which charges their successors least.
func (c *loader) retireLoaded(l *limit) {
	e, name := &l.at.Event, grave{l.budget, l.metric}
	delete(c.limits, l.serial)
	l.gone, l.parts.edited, c.retired[l.serial] = true, c.T, l.retired
	c.lastCharge[name] = max(c.lastCharge[name], e.Expires)
	c.retireParts(l.retired)
	for _, g := range l.parts.own {
		if g.until <= c.T+1 { // its release may have lowered the charge, at most to its size
			g.uses = min(g.uses, g.size)
		}
	}
	if w := l.current; w != nil {
		w.end, c.dying = e.Until, append(c.dying, w)
	}
	all := c.generations[name]
	if n := len(all); n > 0 && all[n-1].limits[0].at.Event.T == e.T {
		all[n-1].limits = append(all[n-1].limits, l.retired)
		return
	}
	c.generations[name] = append(all, &generation{limits: []*retired{l.retired}})
}

// boundListed gives a listed lease its bound, and has its admissions judged.
func (c *loader) boundListed(g *lease) {
	l, a := g.limit, g.account
	if l.gone || a.window.closed != nil {
		a.tally.Bound = math.MaxInt64
		return
	}
	g.bound = l.priorBound(g.key)
	switch k := l.kind.(type) {
	case *slidingLimit:
		c.watch(g, &k.watches)
	case *bucketLimit:
		c.watch(g, &k.watches)
	}
	a.raiseWindowBound(g)
}

// closePast closes the windows before the current ones, oldest first.
func (c *loader) closePast() *Violation {
	windows := make([]*window, 0, len(c.past))
	for _, w := range c.past {
		windows = append(windows, w)
	}
	slices.SortFunc(windows, func(a, b *window) int {
		return cmp.Or(cmp.Compare(a.limit.serial, b.limit.serial), cmp.Compare(a.number, b.number))
	})
	for _, w := range windows {
		if k, slides := w.limit.kind.(*slidingLimit); slides && w.number >= k.number-k.slots {
			k.past = append(k.past, w)
		}
		if v := c.closeWindow(w); v != nil {
			return v
		}
	}
	return nil
}
