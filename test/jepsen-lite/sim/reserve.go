package sim

import (
	"math/rand/v2"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

const (
	// reserving is one of how many schedules has costs that are known only afterwards.
	reserving = 8
	// debitRatio is one of how many of these costs nobody reserves: they are debited.
	debitRatio = 8
)

// withReservations has some schedules reserve a part of what is offered, and settle it later. Some
// is debited after its use instead. It draws from a source of its own, as withKinds does.
func withReservations(o Options) Options {
	r := rand.New(rand.NewPCG(o.Seed, 0x5e771e))
	if r.IntN(reserving) > 0 || !o.onlyWindows() {
		return o
	}
	o.Reserve = 100 + r.IntN(900) // nobody does if other limits take the place of these
	o.Healed = 0                  // what is owed after the faults is repaid first, whoever waits
	return o
}

// onlyWindows reports whether the oracle can take back what was admitted: of other kinds it knows
// intervals, which have no place for that.
func (o Options) onlyWindows() bool {
	return len(o.Above) == 0 && !slices.ContainsFunc(o.Limits,
		func(l budget.Limit) bool { return l.Kind != budget.KindWindow || l.FirstHit })
}

// reservation is an open one, of one life of its process.
type reservation struct {
	p     *process
	life  int
	cost  lease.Cost
	taken lease.Reservation
}

// reserve serves an offer whose cost is known only afterwards, if it can.
func (p *process) reserve(now lease.Reading, cost lease.Cost) bool {
	if p.w.rng.IntN(debitRatio) == 0 {
		p.holder.Record(now, cost)
		p.holder.Flush(p.reading())
		p.traced = 0
		return true
	}
	r := &reservation{p: p, life: p.life, cost: slices.Clone(cost)}
	if p.holder.Reserve(now, cost, &r.taken, lease.NonBlocking) != lease.Admitted {
		return false
	}
	p.took(cost)
	p.w.after(p.w.spread(p.w.o.Limits[0].Per/4), r, 0)
	return true
}

// run settles the reservation when its process is awake. What a dead one had reserved counts as
// used.
func (r *reservation) run(int) { r.p.awake((*settlement)(r), 0) }

type settlement reservation

// run says that nothing was used, or up to twice as much as was reserved.
func (s *settlement) run(int) {
	p := s.p
	if p.holder == nil || p.life != s.life {
		return
	}
	for i, n := range s.cost {
		s.cost[i] = budget.Credits(p.w.rng.Int64N(2*int64(n) + 1))
	}
	p.holder.Settle(p.reading(), &s.taken, s.cost)
	p.step()
}

// refund takes back what a reservation did not use. It may be admitted again, while its lease
// lives.
func (o *oracle) refund(e *trace.Event) {
	c := o.claim(e.Lease)
	if c == nil || e.N == 0 {
		return
	}
	c.left += e.N
	o.admitted -= e.N
	t := c.tally
	if now := t.limit.window(o.t); now != c.window && t.limit.kind == budget.KindWindow {
		o.violate(e, "refund to lease %d of window %d in window %d", e.Lease, c.window, now)
	}
	if t.window == c.window {
		t.admitted -= e.N
	}
}
