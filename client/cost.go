package client

import (
	"maps"
	"sync"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/cost"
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

// clone is like maps.Clone, but does not make the caller's map escape to the heap.
func (c Cost) clone() Cost {
	if c == nil {
		return nil
	}
	clone := make(Cost, len(c))
	maps.Copy(clone, c)
	return clone
}

// layout is a cost.Layout with the Deciders of its limits. All limiters that share a layout have
// the same budget.
type layout struct {
	cost.Layout

	deciders     []Decider // one for each limit, built on first use
	decidersOnce sync.Once
}

func newLayout(limits []budget.Limit, levels budget.Levels, rules budget.Rules) *layout {
	return &layout{Layout: cost.NewLayout(limits, levels, rules)}
}

// resolve sets dst, which has one entry per limit, to the credits that a request draws. An error
// matches ErrCost.
func (lay *layout) resolve(dst lease.Cost, r Request, h held) (err error) {
	switch {
	case lay.HasSlots() &&
		(r.Hold == rejectSlots || h.reservation != nil && h.reservation.rejectsSlots):
		return errNeedsSlot()
	case h.reservation != nil:
		err = lay.ResolveUsage(dst, h.reservation.cost, nil)
		if h.reservation.noSlots {
			lay.SkipSlots(dst)
		}
		return err
	case !lay.HasSlots() && h.slot != nil:
		return rpc.Errorf("%w: the budget has no slots", ErrCost)
	case r.Cost != nil:
		err = lay.Resolve(dst, r.Cost)
	default:
		err = lay.ResolveN(dst, r.N)
	}
	if !lay.HasSlots() || h.slot != nil {
		return err
	}
	if lay.NeedsSlot(r.Cost) {
		return errNeedsSlot()
	}
	lay.SkipSlots(dst)
	return err
}

func errNeedsSlot() error {
	return rpc.Errorf("%w: the budget has slots, which must be released: "+
		"use AcquireSlot, or Admit with HoldSlot", ErrCost)
}
