package account

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// This file has what holders, operators and regions do in the random test.

// holding is a lease as its holder knows it.
type holding struct {
	Lease
	entry *entry
	// deadline is when the limit that granted the lease stops counting it.
	deadline Instant
}

// tenants share the account. Each takes at most its share of what is left, for a part of the reach.
var tenants = []struct {
	share Credits
	ttl   time.Duration
}{{share: 1, ttl: 1}, {share: 2, ttl: 5}, {share: 3, ttl: 1000}}

func (r *run) amount() Credits {
	if r.busy {
		return min(pick[Credits](r, 60, 200, 400)*r.unit, budget.MaxAmount)
	}
	return min(pick[Credits](r, 1, 4, 5, 10, 20, 25, 40, 101)*r.unit, budget.MaxAmount)
}

// request leases credits to a holder of one of the tenants.
func (r *run) request() {
	tenant, left := pick(r, tenants...), r.a.Left()
	n := pick(r, r.unit, r.unit, 2*r.unit, left/tenant.share, left+1)
	if r.busy {
		n = 1 + r.unit/3
	}
	end := r.now.Add(r.duration(min(reachOf(r.limit), budget.MaxLease) / tenant.ttl))
	r.note("grant %d until %d as lease %d", n, end, len(r.leases)+1)
	r.write(func() Credits {
		got, ok := r.a.Grant(n, end)
		if ok != (1 <= n && n <= left) {
			r.failf("grant: %v with %d left", ok, left)
		}
		if !ok {
			return 0
		}
		r.hit()
		if r.window != (Window{}) {
			end = min(end, r.window.End)
		}
		if got != end {
			r.failf("grant: the lease ends at %d, want %d", got, end)
		}
		r.hold(n, end)
		if last := len(r.terms) - 1; r.limit.Kind == Bucket && r.terms[last].anchor != last {
			r.edit(r.limit, 0)
		}
		return 0
	})
}

// hold logs a new lease.
func (r *run) hold(n Credits, end Instant) {
	id := uint64(len(r.leases) + 1)
	h := &holding{Lease{id, end}, r.add(id, n, end), r.window.End}
	if r.limit.Kind == Slots {
		h.deadline = end
	} else if r.window == (Window{}) {
		h.deadline = end.Add(reachOf(r.limit))
	}
	r.leases = append(r.leases, h)
	for _, c := range r.credits { // a gauge never counts more than its burst
		if c.lapsesAtLatest > r.now {
			c.end = max(c.end, end)
		}
	}
}

// someLease returns a recent lease that can still be returned, or nil.
func (r *run) someLease() *holding {
	if len(r.leases) == 0 {
		return nil
	}
	h := r.leases[max(0, len(r.leases)-1-r.IntN(pick(r, 3, 40)))]
	if h.entry.n == 0 || r.now >= h.deadline {
		return nil
	}
	return h
}

// giveBack refunds a part of a lease, and reports that another part is spent.
func (r *run) giveBack() {
	h := r.someLease()
	if h == nil {
		return
	}
	e := h.entry
	unused := pick(r, 0, e.n/2, e.n)
	spent := pick(r, 0, (e.n-unused)/2, e.n-unused)
	soon := r.now.Add(r.duration(reachOf(r.limit) / 100))
	before := pick(r, r.now, r.now+1, soon, max(e.known+1, r.now.Add(-soon.Sub(r.now))))
	r.note("return %d and report %d before %d of lease %d", unused, spent, before, h.ID)
	r.write(func() Credits {
		r.a.Return(h.Lease, unused, spent, before)
		if r.release(h, unused+spent) && spent > 0 {
			report := r.add(0, spent, min(before, h.End))
			report.memory, report.forgotten = e.memory, e.forgotten
			if h.End <= r.now { // a token bucket counts them where it did
				report.gauged = 0
			}
		}
		return 0
	})
}

// release removes n credits of a lease from the log. It returns false if a reset has done so.
func (r *run) release(h *holding, n Credits) bool {
	// If a credit has cancelled its charge, the account takes a later one, so the credit moves.
	for _, c := range r.credits {
		if c.end >= h.End {
			c.end = max(c.end, r.latestEnd())
		}
	}
	e := h.entry
	e.n, e.charged = e.n-n, e.charged-n
	if !slices.Contains(r.log, e) {
		return false
	}
	if h.End > r.now {
		e.gauged -= n
	}
	// If its charge has moved, the account may take an earlier one and leave this one in its place.
	r.mayMerge(h.End-1, e.latest)
	return true
}

func (r *run) latestEnd() Instant {
	end := r.now
	for _, e := range r.log {
		end = max(end, e.latest)
	}
	return end
}

// renew keeps some slots of a lease for longer.
func (r *run) renew() {
	h := r.someLease()
	if h == nil || r.limit.Kind != Slots || h.End <= r.now {
		return
	}
	n, end := pick(r, 1, h.entry.n), r.now.Add(r.duration(r.limit.Per))
	r.note("renew %d of lease %d until %d", n, h.ID, end)
	r.write(func() Credits {
		r.a.Renew(h.Lease, n, end)
		r.release(h, n)
		r.hold(n, end)
		return 0
	})
}

// configure returns l with the settings of a user, as the ledger passes them to an account.
func (r *run) configure(l Limit, amount, burst Credits, per time.Duration) Limit {
	l.Amount, l.Burst, l.Per = amount, burst, per
	if isStretched(l.Kind) {
		l.Per = per / 1000 * (1000 + margin)
	}
	if l.Kind != Bucket {
		l.Burst, l.HeldRate = 0, 0
	}
	return l
}

// change edits one setting of the limit, or reverts recent edits.
func (r *run) change() {
	l := r.limit
	amount, burst, per := l.Amount, l.Capacity(), l.Per
	if isStretched(l.Kind) {
		per = per / (1000 + margin) * 1000
	}
	switch r.IntN(7) {
	case 0:
		amount = r.amount()
	case 1, 2:
		burst = r.amount()
	case 3:
		per = pick(r, r.pers...)
	case 4:
		l.Kind = pick(r, Fixed, FirstHit, Sliding, Bucket, Bucket, Slots)
	default:
		old := r.terms[max(0, len(r.terms)-1-r.IntN(4))].Limit
		old.Held, old.HeldRate = l.Held, min(old.HeldRate, l.HeldRate)
		r.apply(old)
		return
	}
	r.apply(r.configure(l, amount, burst, per))
}

// moveRegionalPart leases a part of what is left to regions, or takes a part back.
func (r *run) moveRegionalPart() {
	l := r.limit
	l.Held = pick(r, 0, l.Held/2, l.Held+min(r.a.Left(), l.Capacity())/2)
	if l.Kind == Bucket {
		l.HeldRate = pick(r, 0, l.Amount/3, l.Amount/2, l.Amount)
	}
	r.apply(l)
}

func (r *run) apply(l Limit) {
	r.note("edit %+v", l)
	wasBucket := r.limit.Kind == Bucket
	r.write(func() Credits {
		old, debt, folded := r.limit, r.a.Debt, Credits(0)
		if n := len(r.a.Gauges); n >= maxGauges-1 && l.Kind == Bucket && l.Burst != old.Burst {
			folded = max(r.a.Gauges[n-1].Burst, r.a.Open.Sum+r.a.Spent.Sum)
		}
		r.edit(l, folded)
		if l.Kind != Fixed || old.Kind != Fixed || l.Per != old.Per {
			r.a.Edit(l, r.fixedWindow(r.now))
			r.window = r.windowAfter(old)
		} else {
			r.a.Edit(l, r.window)
		}
		if l.Kind == Bucket && old.Kind == Bucket && l.Held < old.Held {
			r.add(0, old.Held-l.Held, r.now) // the regions spend it at the last instant
		}
		if l.Kind == Slots {
			return -debt
		}
		return 0
	})
	if left := r.a.Left(); l.Kind == Bucket && !wasBucket && left > r.replayedAtMost() {
		r.failf("upper bound: a new bucket has %d, want at most %d", left, r.replayedAtMost())
	}
}

// windowAfter returns the window after an edit.
func (r *run) windowAfter(old Limit) Window {
	l, w := r.limit, r.window
	switch {
	case l.Kind != FirstHit:
		return r.fixedWindow(r.now)
	case old.Kind == FirstHit && w != Window{}:
		return Window{w.Start, max(w.End, w.Start.Add(l.Per))}
	case old.Kind == FirstHit && old.Per >= l.Per:
		return Window{}
	}
	// The first hit is read from the history. It may be late by merging, but not be missed.
	w = r.a.Window
	for _, e := range r.log {
		counts := e.n > 0 && !e.forgotten && e.end-1 > r.now.Add(-l.Per) && e.latest <= r.now
		if counts && len(r.credits) == 0 && (w == Window{} || w.Start >= e.latest) {
			r.failf("window: %v misses the hit %+v", w, e)
		}
	}
	if w != (Window{}) {
		w.End = w.Start.Add(l.Per)
	}
	return w
}

// moveCalendar corrects the end of a calendar window, possibly to the past.
func (r *run) moveCalendar() {
	if !r.calendar || r.limit.Kind != Fixed {
		return
	}
	old, regular := r.window.End, r.fixedWindow(r.window.Start.Add(r.limit.Per/2))
	end := regular.End.Add(-r.duration(r.limit.Per / 10))
	r.note("move the window's end to %d", end)
	r.write(func() Credits {
		r.window.End = end
		if end <= r.now {
			r.window = Window{end, r.fixedWindow(regular.End).End}
		}
		r.a.Align(r.window)
		for _, h := range r.leases {
			if h.deadline == old {
				h.deadline = min(old, end)
			}
		}
		for _, c := range r.credits {
			if c.lapses == old || c.lapsesAtLatest == old {
				c.lapses, c.end = min(c.lapses, end), max(c.end, end)
			}
			if c.lapsesAtLatest == old {
				c.lapsesAtLatest = end
			}
		}
		return 0
	})
}

func (r *run) credit() {
	n := r.amount()
	r.note("credit %d", n)
	r.write(func() Credits {
		left, owed, fits := r.a.Left(), r.a.Debt, r.a.Left() > 0
		extra := r.a.extra()
		debt, total := r.a.Credit(n)
		c := &credit{n: total - debt, at: r.now, end: r.latestEnd()}
		want := min(left+n, r.limit.Capacity()-r.limit.Held+extra)
		if r.limit.Kind == Fixed {
			want = left + max(0, min(n, budget.MaxAmount-r.limit.Amount-extra))
			c.lapses, c.lapsesAtLatest, c.end = r.window.End, r.window.End, max(c.end, r.window.End)
			c.extra, c.windowStart = r.a.extra()-extra, r.window.Start
		}
		r.credits = append(r.credits, c)
		if len(r.a.Extra.List) == maxExtra { // merged credits last longer
			for _, c := range r.credits {
				c.lapsesAtLatest = r.a.Extra.lastEnd()
				c.end = max(c.end, c.lapsesAtLatest)
			}
		}
		got := r.a.Left()
		if debt != min(n, owed) || total > n || got < left || got > left+n || fits && got < want {
			r.failf("credit: %d left, %d owed, %d and %d credited leave %d", left, owed, debt, total, got)
		}
		return -debt
	})
}

func (r *run) overrun() {
	n := pick(r, r.unit, r.amount())
	r.note("overrun %d", n)
	r.write(func() Credits {
		debt, room := r.a.Debt, max(0, r.a.balance())
		r.a.Overrun(n)
		return r.checkDebt(debt, room, n, max(debt, r.limit.Capacity()))
	})
}

func (r *run) overspend() {
	n := min(pick[Credits](r, 1, 3, 50)*r.amount(), budget.MaxAmount)
	r.note("overspend %d", n)
	r.write(func() Credits {
		debt, room := r.a.Debt, max(0, r.a.balance())
		r.a.Overspend(n)
		if r.limit.Kind == Fixed || r.limit.Kind == FirstHit {
			r.use(n)
			return 0
		}
		return r.checkDebt(debt, room, n, budget.MaxAmount)
	})
}

// checkDebt checks that what does not fit of n more credits is owed, and returns how many count.
func (r *run) checkDebt(debt, room, n, most Credits) Credits {
	if r.limit.Kind == Slots {
		return 0
	}
	n = min(n, most-debt+room)
	if want := max(0, debt+n-room); r.a.Debt != want {
		r.failf("debt: %d, want %d", r.a.Debt, want)
	}
	return n
}

func (r *run) reset() {
	r.note("reset")
	r.write(func() Credits {
		debt := r.a.Debt
		used := r.limit.Capacity() - r.limit.Held - r.a.room() + r.a.Open.Sum
		for _, c := range r.credits {
			c.extra = max(0, r.unspentExtra(c, Never)-used)
		}
		r.a.Reset(uint64(len(r.leases) + 1))
		r.log, r.terms = nil, nil
		r.edit(r.limit, 0)
		if r.limit.Kind != Fixed {
			r.window = Window{}
		}
		return -debt
	})
}
