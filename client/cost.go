package client

import (
	"slices"
	"strings"
	"sync"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// Cost is the amount that a request consumes, keyed by the names that the budget declares: its
// metrics or, if it has weights, the weighted inputs. Omitted names cost nothing. A metric with
// several limits (requests per minute and per day, or limits of a budget and its parent) is charged
// to each.
//
// Each amount must be in 0..budget.MaxAmount, and so must the weighted total for each limit. A Cost
// must have at least one name, and only names that the budget or one of its ancestors declares. A
// cost of 0 is admitted regardless of the remaining credits.
type Cost map[string]int64

// noCost stands for a nil Cost.
var noCost = Cost{}

// admission is what a caller asks for, in its own words: the cost of reservation or byMetric if one
// of them is not nil, or else n credits of the only metric. It outlives a change of limits, which a
// lease.Cost does not.
type admission struct {
	n        int64
	byMetric Cost
	slot     *Slot // is to hold the slots of the cost; nil: credits are spent for good
	// reservation is to hold all of the cost until it is settled; nil: none is.
	reservation *Reservation
}

// costParts are a Cost that lasts: its owner's map may change. Most have few parts, and cost less
// than a map to make and to read.
type costParts []costPart

type costPart struct {
	name string
	n    int64
}

// appendTo adds the parts of c. It has the owner's map stay on its stack, as maps.Clone has not.
func (c Cost) appendTo(parts costParts) costParts {
	for name, n := range c {
		parts = append(parts, costPart{name, n})
	}
	return parts
}

// parts returns the parts of c, which it appends to none, where there are none yet. To look up the
// few names of a budget takes less time than to go through a map.
func (lay *layout) parts(c Cost, none costParts) costParts {
	parts := none
	for i := range lay.names {
		if n, named := c[lay.names[i].name]; named {
			parts = append(parts, costPart{lay.names[i].name, n})
		}
	}
	if len(parts) < len(c) { // it has other names, too
		return c.appendTo(none)
	}
	return parts
}

// of returns how much there is of a name.
func (c costParts) of(name string) (n int64, named bool) {
	for i := range c {
		if c[i].name == name {
			return c[i].n, true
		}
	}
	return 0, false
}

// byName returns the parts as a new Cost.
func (c costParts) byName() Cost {
	cost := make(Cost, len(c))
	for _, part := range c {
		cost[part.name] = part.n
	}
	return cost
}

// admission returns the admission that costs c, which may be nil.
func (c Cost) admission() admission {
	if c == nil {
		c = noCost
	}
	return admission{byMetric: c}
}

// layout says in which order a lease.Cost has the limits of a budget and of each budget above it,
// and what the names in a Cost draw on them. It is never changed.
type layout struct {
	limits []budget.Limit // of each budget in canonical order: by metric, then by period
	levels budget.Levels
	names  []costName // that a Cost may have: distinct, the unlimited ones first
	slots  bool       // some limit is of slots
	free   []string   // the unlimited metrics

	// deciders has an entry for each limit, made on first use. All users of a layout have the same
	// budget.
	deciders     []Decider
	decidersOnce sync.Once
}

// costName is a name that a Cost may have, with what it draws: on no limit twice.
type costName struct {
	name  string
	draws []draw
}

// draw says that one credit of a name draws weight.Times credits from a limit.
type draw struct {
	limit  int
	weight budget.Weight
}

func newLayout(limits []budget.Limit, levels budget.Levels, unlimited []string) *layout {
	lay := &layout{limits: limits, levels: levels, free: slices.Clone(unlimited)}
	for _, name := range unlimited {
		lay.name(name)
	}
	for i, limit := range limits {
		lay.slots = lay.slots || limit.Kind == budget.KindSlots
		for _, w := range levels.Draws(i, limit.Metric) {
			of := lay.name(w.Cost)
			of.draws = append(of.draws, draw{limit: i, weight: w})
		}
	}
	return lay
}

// name returns the entry of a name, which is new if need be.
func (lay *layout) name(name string) *costName {
	i := slices.IndexFunc(lay.names, func(of costName) bool { return of.name == name })
	if i < 0 {
		i = len(lay.names)
		lay.names = append(lay.names, costName{name: name})
	}
	return &lay.names[i]
}

// isOf reports whether lay is the layout of these limits.
func (lay *layout) isOf(
	limits []budget.Limit, levels budget.Levels, unlimited []string,
) bool {
	return slices.Equal(lay.limits, limits) && slices.Equal(lay.free, unlimited) &&
		slices.EqualFunc(lay.levels, levels, func(a, b budget.Level) bool {
			return a.Budget == b.Budget && a.Limits == b.Limits && slices.Equal(a.Weights, b.Weights)
		})
}

// plain reports whether n credits cost just that of the only limit.
func (lay *layout) plain() bool {
	return len(lay.limits) == 1 && len(lay.names) == 1 && !lay.slots &&
		lay.names[0].draws[0].weight.Times == 1
}

// owner returns the name of the budget that a limit is of; own is that of the limiter.
func (lay *layout) owner(limit int, own string) string {
	if of, up := lay.levels.Of(limit); up > 0 {
		return of.Budget
	}
	return own
}

// write writes the cost of an admission into into, which has one entry per limit, or returns an
// error that matches ErrCost. It allocates only for the error.
func (lay *layout) write(into lease.Cost, a admission) error {
	switch {
	case a.reservation != nil: // which holds whatever there is
	case lay.slots && a.slot == nil:
		return rpc.Errorf("%w: the budget has slots, which must be released: use AcquireSlot", ErrCost)
	case !lay.slots && a.slot != nil:
		return rpc.Errorf("%w: the budget has no slots", ErrCost)
	}
	if a.reservation != nil {
		return lay.writeUsed(into, a.reservation.cost, nil)
	}
	if a.byMetric != nil {
		return lay.writeCost(into, a.byMetric)
	}
	if len(lay.names) != 1 {
		return rpc.Errorf("%w: the budget has several metrics, specify the cost by name: %s",
			ErrCost, lay.allNames())
	}
	if a.n < 0 || a.n > int64(budget.MaxAmount) {
		return rpc.Errorf("%w: n is %d, must be in 0..%d", ErrCost, a.n, budget.MaxAmount)
	}
	clear(into)
	if over := lay.names[0].draw(into, a.n); over != nil {
		return over.tooMuch(a.n)
	}
	return nil
}

// writeCost is write for a cost by metrics. Most of its time goes into reading the map, which it
// does once for each name.
func (lay *layout) writeCost(into lease.Cost, cost Cost) error {
	clear(into)
	if len(cost) == 0 {
		return lay.namesNone()
	}
	known := 0
	for i := range lay.names {
		of := &lay.names[i]
		n, ok := cost[of.name]
		if !ok {
			continue
		}
		if n < 0 || n > int64(budget.MaxAmount) {
			return of.outOfRange(n)
		}
		if over := of.draw(into, n); over != nil {
			return over.tooMuch(n)
		}
		known++
	}
	if known != len(cost) {
		return lay.unknownName(cost)
	}
	return nil
}

// writeUsed is writeCost for what was used of a reservation, which is all of it if used is empty. A
// name that used does not have was used as reserved.
func (lay *layout) writeUsed(into lease.Cost, reserved costParts, used Cost) error {
	clear(into)
	if len(reserved) == 0 && len(used) == 0 {
		return lay.namesNone()
	}
	known, kept := 0, 0
	for i := range lay.names {
		of := &lay.names[i]
		n, ok := used[of.name]
		if ok {
			known++
		} else if n, ok = reserved.of(of.name); ok {
			kept++
		}
		if n < 0 || n > int64(budget.MaxAmount) {
			return of.outOfRange(n)
		}
		if over := of.draw(into, n); over != nil {
			return over.tooMuch(n)
		}
	}
	switch {
	case known != len(used):
		return lay.unknownName(used)
	case len(used) == 0 && kept != len(reserved):
		return lay.unknownName(reserved.byName())
	}
	return nil
}

func (lay *layout) namesNone() error {
	return rpc.Errorf("%w: no metric specified, the budget has: %s", ErrCost, lay.allNames())
}

func (of *costName) outOfRange(n int64) error {
	return rpc.Errorf("%w: %s is %d, must be in 0..%d", ErrCost, of.name, n, budget.MaxAmount)
}

// draw adds what n credits of a name, 0..budget.MaxAmount, draw on each limit to into. It returns
// the first draw that is more than any limit can have, or nil.
func (of *costName) draw(into lease.Cost, n int64) (over *draw) {
	for i := range of.draws {
		d := &of.draws[i]
		drawn, ok := d.weight.Of(budget.Credits(n))
		if !ok || into[d.limit]+drawn > budget.MaxAmount {
			return d
		}
		into[d.limit] += drawn
	}
	return nil
}

func (d *draw) tooMuch(n int64) error {
	w := d.weight
	return rpc.Errorf("%w: %s is %d at a weight of %d %s each: the weighted total must "+
		"be at most %d", ErrCost, w.Cost, n, w.Times, w.Metric, budget.MaxAmount)
}

// unknownName names the first part of cost, in order of name, that the budget does not declare.
func (lay *layout) unknownName(cost Cost) error {
	var unknown []string
	for name := range cost {
		if !slices.ContainsFunc(lay.names, func(of costName) bool { return of.name == name }) {
			unknown = append(unknown, name)
		}
	}
	return rpc.Errorf("%w: unknown metric %q, the budget has: %s",
		ErrCost, slices.Min(unknown), lay.allNames())
}

func (lay *layout) allNames() string { return strings.Join(lay.costNames(), ", ") }

func (lay *layout) costNames() []string {
	names := make([]string, len(lay.names))
	for i, of := range lay.names {
		names[i] = of.name
	}
	return names
}
