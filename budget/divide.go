package budget

import (
	"math/bits"
	"slices"
	"time"
)

// This file divides what is left of an account among its tenants.
//
// Each tenant is entitled to what weighted max-min fairness gives it. Think of a level that rises:
// each tenant gets credits until its grants of the window are its weight times the level, or all
// that it wants, and never less than its guarantee. The level stops when nothing is left. So
// whoever has had least comes first, and what some do not want goes to the others.
//
// A tenant that asks may be granted all that is left, except what is withheld for the others. That
// is what they are entitled to and can still use. Late in a window, what they could not use even at
// twice their pace is free for all, so that nothing is wasted (work conservation). A guarantee is
// withheld until the window ends, and so is what a tenant goes on using: see Steady.
// holdback.go keeps credits for tenants whose demand is not known yet.

const (
	// levelParts is the number of steps of the level in a credit. One step gives each tenant at most
	// one credit, so that fewer credits stay undivided than there are tenants.
	levelParts = 1 << 10
	// paceFactor is how many times its average pace over the window a tenant is believed to reach.
	paceFactor = 2
	// lastPart: in the last 1/lastPart of a window only guarantees are withheld, and by a Steady
	// division what the others go on using. Leases
	// end a drift margin before the window, and credits that are free only then come too late.
	lastPart = 32
	// retryParts bounds how often a denied tenant asks again in a window, and refillParts how often it
	// does if the limit refills all the time.
	retryParts  = 32
	refillParts = 8
)

const _ = uint(levelParts - MaxShareWeight) // which does not compile if it is negative

// claim is what one tenant brings to a division, and what it gets.
type claim struct {
	weight int64
	used   Credits // granted in the window so far
	floor  Credits // what it gets first: the rest of its guarantee, or its unmet request
	most   Credits // what it wants on top of used; at least floor
	late   Credits // what it is expected to need late in the window
	gets   Credits
}

// Requester is the tenant and the priority of a request.
type Requester struct {
	Tenant   string
	Priority Priority
}

// Division describes how much the tenants of one account may be granted at an instant.
type Division struct {
	Requester
	l      Limit
	left   Credits
	free   Credits // left, less what is reserved for higher priorities
	others []claim // of all tenants but the one that asks
	end    Instant // of the window
	steady bool    // see Steady
}

// Divide divides the remaining credits of an account of l, for a tenant that requests them with a
// priority. The window ends at end. The running time is linear in the number of tenants.
func (s *Sharing) Divide(
	l Limit, t *Tenants, tenant string, p Priority, left Credits, end Instant,
) Division {
	reserved := percentOf(l.Capacity(), s.Reserved)
	d := Division{Requester: Requester{tenant, p}, l: l, left: left, free: left, end: end}
	switch p {
	case PriorityHigh:
	case PriorityLow:
		d.free -= 2 * reserved
	default:
		d.free -= reserved
	}
	rows, own := t.all(make([]*Tenant, 0, MaxTenants)), t.Rest
	if i, found := t.at(tenant); found {
		own = rows[i]
	}
	claims, mine := make([]claim, 0, len(rows)), -1
	for _, r := range rows {
		if !r.active() {
			continue
		}
		rivals := []*Tenant{own}
		if r == own {
			mine, rivals = len(claims), rows
		}
		claims = append(claims, s.claim(l, r, rivals))
	}
	divide(claims, max(0, left-reserved))
	if mine >= 0 {
		claims = append(claims[:mine], claims[mine+1:]...)
	}
	d.others = claims
	return d
}

// claim returns the claim of a tenant. Values in its row that are out of range are cut. Its unmet
// request comes first if one of its rivals would even then have had more for its weight.
func (s *Sharing) claim(l Limit, r *Tenant, rivals []*Tenant) claim {
	c := claim{weight: s.weight(r), used: min(max(0, r.Granted), MaxAmount)}
	c.late = r.PrevLate - c.used
	if percent, ok := portion(s.Guaranteed, r.Name); ok {
		c.floor = max(0, percentOf(l.row().perWindow(l), percent)-c.used)
	}
	if r.Unmet > c.floor && slices.ContainsFunc(rivals, func(o *Tenant) bool {
		return o != nil &&
			uint64(r.Recent+r.Unmet)*uint64(s.weight(o)) <= uint64(o.Recent)*uint64(c.weight)
	}) {
		c.floor = r.Unmet
	}
	c.most = max(c.floor, min(r.demand(), l.Capacity())-c.used)
	return c
}

func (s *Sharing) weight(r *Tenant) int64 {
	if n, ok := portion(s.Weights, r.Name); ok {
		return n
	}
	return 1
}

// divide gives left to the claims. If that is too little for all floors, each claim gets the same
// part of its floor. Otherwise they get what the highest level gives for which left suffices.
func divide(claims []claim, left Credits) {
	floors, most, top := Credits(0), Credits(0), Credits(0)
	for i := range claims {
		c := &claims[i]
		floors, most, top = floors+c.floor, most+c.most, max(top, c.used+c.most)
	}
	if most <= left {
		for i := range claims {
			claims[i].gets = claims[i].most
		}
		return
	}
	if floors > left {
		for i := range claims {
			claims[i].gets = mulDiv(claims[i].floor, int64(left), int64(floors))
		}
		return
	}
	// At the highest level every tenant has all that it wants, since its weight is at least 1.
	low, high := uint64(0), uint64(top)*levelParts
	for low < high {
		level := low + (high-low+1)/2
		if sum := rise(claims, level); sum <= left {
			low = level
		} else {
			high = level - 1
		}
	}
	rise(claims, low)
}

// rise sets what each claim gets at a level, and returns the sum.
func rise(claims []claim, level uint64) (sum Credits) {
	for i := range claims {
		c := &claims[i]
		hi, lo := bits.Mul64(level, uint64(c.weight))
		whole, _ := bits.Div64(hi, lo, levelParts)
		c.gets = min(c.most, max(c.floor, Credits(whole)-c.used))
		sum += c.gets
	}
	return sum
}

// May returns how much the tenant may be granted at an instant of the window, from 0 to all that is
// left.
func (d *Division) May(now Instant) Credits {
	span, rest, may := d.l.Span(), timeLeft(d.l, now, d.end), d.free
	for i := range d.others {
		held := d.others[i].withheld(rest, span)
		if d.steady {
			held = max(held, d.others[i].goesOn())
		}
		may -= held
	}
	return min(max(0, may), max(0, d.left))
}

// timeLeft returns the time until the last part of a fixed window. Other limits release nothing as
// a window ends, so for them it is a whole span.
func timeLeft(l Limit, now, end Instant) time.Duration {
	span := l.Span()
	if !l.Independent() {
		return span
	}
	return min(max(0, end.Sub(now)-span/lastPart), span)
}

// withheld returns how much of what the claim gets is withheld from others, while rest is left of a
// window.
func (c *claim) withheld(rest, span time.Duration) Credits {
	pace := mulDiv(c.used+c.gets, int64(rest), int64(span))
	return max(min(c.gets, paceFactor*pace), min(c.gets, max(c.floor, c.late)))
}

// Steady returns a division that also withholds the other tenants' ongoing usage until the end of a
// window.
func (d Division) Steady() Division {
	d.steady = d.l.Independent()
	return d
}

// goesOn returns how much of what the claim gets its tenant may still use in the last part of a
// window. That is what it has used in three such parts, since it may have been late.
func (c *claim) goesOn() Credits { return min(c.gets, 3*c.used/lastPart+1) }

// Opens returns when the tenant may be granted need, if nothing is granted or returned until then.
// It is rounded up to the next step of span/retryParts. The window's end means that it may not be
// in this window. Only cluster versions 1 to 9 use it.
func (d *Division) Opens(now Instant, need Credits) Instant {
	span := d.l.Span()
	if d.l.Refills() {
		return min(d.end, now.Add(max(1, span/refillParts)))
	}
	step, all := max(1, span/retryParts), d.end.Add(-span/lastPart)
	for at := now.Add(step); at < d.end; at = at.Add(step) {
		if at > all && at.Sub(all) < step {
			at = max(all, now+1)
		}
		if d.May(at) >= max(1, need) {
			return at
		}
	}
	return d.end
}

// percentOf returns that many percent of n, rounded down.
func percentOf(n Credits, percent int64) Credits { return mulDiv(n, percent, 100) }

// mulDiv returns n*times/by, rounded down. A times above by counts as by. It returns 0 if n or
// times is negative or by is not positive.
func mulDiv(n Credits, times, by int64) Credits {
	if n < 0 || times < 0 || by < 1 {
		return 0
	}
	hi, lo := bits.Mul64(uint64(n), uint64(min(times, by)))
	q, _ := bits.Div64(hi, lo, uint64(by))
	return Credits(q)
}
