package linear

import (
	"cmp"
	"math"
	"slices"
)

// dates finds out at which cluster time each operation had its effect; 0: unknown. What is left of
// a lease tells it, and so does a denial's time to wait, if no other instant like it lies between
// the dates of what was over before and of what began later. The horizon is after all windows that
// were told.
func (h History) dates() (horizon int64) {
	limits, longest := h.limitsByRevision(), int64(0)
	for _, op := range h {
		for _, l := range op.Input.Limits {
			longest = max(longest, l.Per)
		}
	}
	for i := range h {
		op := &h[i]
		if op.Output == nil || len(op.Output.Grants) == 0 {
			continue
		}
		g, is := op.Output.Grants[0], limits[op.Output.Revision]
		if g.Limit < len(is) && g.TTL != untimed {
			op.at = (g.Window+1)*is[g.Limit].Per - g.TTL
		}
	}
	h.bounds()
	for i := range h {
		op := &h[i]
		if op.Output == nil || op.Output.Denial == nil || op.at > 0 {
			continue
		}
		d, is := op.Output.Denial, limits[op.Output.Revision]
		if d.Limit >= len(is) || d.RetryAfter == untimed {
			continue
		}
		per := is[d.Limit].Per
		first := (op.since+d.RetryAfter+per-1)/per*per - d.RetryAfter
		if op.until < math.MaxInt64 && first+per > op.until {
			op.at = first
		}
	}
	h.bounds()
	for _, op := range h {
		horizon = max(horizon, op.at)
	}
	return horizon + 2*longest
}

func (h History) limitsByRevision() map[uint64][]Limit {
	limits := map[uint64][]Limit{}
	for _, op := range h {
		switch out := op.Output; {
		case out == nil:
		case op.Input.Kind == PutBudget:
			limits[out.Revision] = op.Input.Limits
		case len(out.Limits) > 0:
			limits[out.Revision] = out.Limits
		}
	}
	return limits
}

// bounds sets since when and until when, by the dates that are known, each operation can have had
// its effect.
func (h History) bounds() {
	byCall, byReturn := make([]*Op, 0, len(h)), make([]*Op, 0, len(h))
	for i := range h {
		op := &h[i]
		byCall = append(byCall, op)
		if op.until = math.MaxInt64; op.Output != nil {
			byReturn = append(byReturn, op)
		}
	}
	slices.SortFunc(byCall, func(a, b *Op) int { return cmp.Compare(a.Call, b.Call) })
	slices.SortFunc(byReturn, func(a, b *Op) int { return cmp.Compare(a.Return, b.Return) })
	last, next := int64(0), 0
	for _, op := range byCall {
		for ; next < len(byReturn) && byReturn[next].Return < op.Call; next++ {
			last = max(last, byReturn[next].at)
		}
		op.since = last
	}
	until := h.untils()
	for _, op := range byReturn {
		op.until = until(op.Return)
	}
}

// untils finds out the first date of what began after a tick.
func (h History) untils() func(tick int64) int64 {
	type begun struct{ call, date int64 }
	var all []begun
	for _, op := range h {
		if op.at > 0 {
			all = append(all, begun{op.Call, op.at})
		}
	}
	slices.SortFunc(all, func(a, b begun) int { return cmp.Compare(a.call, b.call) })
	for i := len(all) - 2; i >= 0; i-- {
		all[i].date = min(all[i].date, all[i+1].date)
	}
	return func(tick int64) int64 {
		i, _ := slices.BinarySearchFunc(all, tick+1, func(b begun, at int64) int {
			return cmp.Compare(b.call, at)
		})
		if i == len(all) {
			return math.MaxInt64
		}
		return all[i].date
	}
}
