package client

import (
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/blocks"
	"github.com/leased-io/leased/internal/cost"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// Cost is the amount that a request consumes, keyed by the names that the budget declares: its
// metrics or, if it has weights, the weighted inputs. Omitted names cost nothing. A metric with
// several limits (requests per minute and per day, or limits of a budget and its parent) is charged
// to each.
//
// Each amount must be in 0..budget.MaxAmount, and so must the weighted total for each limit. A Cost
// must have at least one name, and only names that the budget or one of its ancestors declares. A
// cost of 0 is admitted regardless of the remaining credits, unless the key is blocked: see
// ErrBlocked.
type Cost map[string]int64

// emptyCost replaces a nil Cost. It is never modified.
var emptyCost = Cost{}

// orEmpty returns c, or an empty Cost if c is nil. In a Request, nil would select N.
func (c Cost) orEmpty() Cost {
	if c == nil {
		return emptyCost
	}
	return c
}

// layout is a cost.Layout with the Deciders of its limits. All limiters that share a layout have
// the same budget.
type layout struct {
	cost.Layout
	paced, refills bool // some limit is

	deciders     []Decider // one for each limit, built on first use
	decidersOnce sync.Once
}

func newLayout(limits []budget.Limit, levels budget.Levels, rules budget.Rules) *layout {
	return &layout{Layout: cost.NewLayout(limits, levels, rules),
		paced:   slices.ContainsFunc(limits, budget.Limit.Paced),
		refills: slices.ContainsFunc(limits, budget.Limit.Refills)}
}

func isFree(cost lease.Cost) bool { return blocks.IsFree(cost) }

// resolve sets dst, which has one entry per limit, to the credits that a request draws. An error
// matches ErrCost. While the budget is not known, only the range of the cost is checked.
func (lay *layout) resolve(dst lease.Cost, r Request) (err error) {
	switch {
	case lay.Empty():
		return checkRange(r)
	case lay.HasSlots() && r.Hold == rejectSlots:
		return errNeedsSlot()
	case !lay.HasSlots() && r.Hold == HoldSlot:
		return rpc.Errorf("%w: the budget has no slots", ErrCost)
	case r.Cost != nil:
		err = lay.Resolve(dst, r.Cost)
	default:
		err = lay.ResolveN(dst, r.N)
	}
	if !lay.HasSlots() || !r.Hold.isNothing() {
		return err
	}
	if lay.NeedsSlot(r.Cost) {
		return errNeedsSlot()
	}
	lay.SkipSlots(dst)
	return err
}

func checkRange(r Request) error {
	largest := uint64(r.N) // as unsigned, a negative amount is out of range too
	for _, n := range r.Cost {
		largest = max(largest, uint64(n))
	}
	if largest > uint64(budget.MaxAmount) {
		return rpc.Errorf("%w: is %d, must be in 0..%d", ErrCost, int64(largest), budget.MaxAmount)
	}
	return nil
}

// allNames returns a valid cost with every name of the budget, since a settlement may use any.
func (lay *layout) allNames(named Cost) []direct.Cost {
	names := lay.Names()
	slices.Sort(names)
	all := make([]direct.Cost, len(names))
	for i, name := range names {
		all[i] = direct.Cost{Name: name, N: budget.Credits(named[name])}
	}
	return all
}

// slotPeriod returns the shortest period of the slots in a cost, or 0 if it has none.
func (lay *layout) slotPeriod(cost lease.Cost) (period time.Duration) {
	for i, n := range cost {
		if limit := &lay.Limits()[i]; n > 0 && limit.Concurrent() {
			period = shortest(period, limit.Per)
		}
	}
	return period
}

func errNeedsSlot() error {
	return rpc.Errorf("%w: the budget has slots, which must be released: "+
		"use AcquireSlot, or Admit with HoldSlot", ErrCost)
}

// indexOf returns the index of a Decider's limit in the layout of a budget, or -1.
func (lay *layout) indexOf(by *Decider, name string) int {
	for i, limit := range lay.Limits() {
		if limit.Same(*by.limit) && lay.Owner(i, name) == by.LimitOf {
			return i
		}
	}
	return -1
}
