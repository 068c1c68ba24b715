package admission

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/core/budget"
)

// MaxParts bounds the requests of CheckAll and EnterAll.
const MaxParts = 16

// CheckAll is Check for 1..MaxParts requests, which are all charged or none of them.
//
// The first result is the deciding one. The second has one decision for each request, whose
// outcome is Allowed if that request alone would have passed. It is nil if the number of requests
// is out of range.
func (s *Service) CheckAll(ctx context.Context, requests []Request) (Decision, []Decision) {
	if len(requests) == 1 {
		d := s.Check(ctx, requests[0])
		return d, []Decision{d}
	}
	began := s.now()
	d, each, _ := s.admitAll(ctx, requests, false)
	return s.observe(OpCheck, began, d), each
}

// EnterAll is like CheckAll, but waits and holds slots as Enter does. exit is never nil.
func (s *Service) EnterAll(
	ctx context.Context, requests []Request,
) (d Decision, each []Decision, exit func()) {
	return s.admitAll(ctx, requests, true)
}

func (s *Service) admitAll(
	ctx context.Context, requests []Request, enter bool,
) (Decision, []Decision, func()) {
	if n := len(requests); n < 1 || n > MaxParts {
		return rejection(invalidf("checks: has %d entries, must have 1..%d", n, MaxParts)), nil, func() {}
	}
	each, held := make([]Decision, len(requests)), make([]resource, len(requests))
	requests = slices.Clone(requests)
	entries := make([]*cacheEntry, len(requests))
	prepared := true
	for i := range requests {
		each[i] = s.resolveAndCall(ctx, requests[i], func(ctx context.Context, r Request) Decision {
			_, entry, err := s.prepare(ctx, r)
			if err != nil {
				return rejection(err)
			}
			requests[i], entries[i] = r, entry
			return Decision{Outcome: Allowed}
		})
		prepared = prepared && (each[i].Outcome == Allowed || each[i].Outcome == Unavailable)
	}
	isSlots := func(s client.LimitStatus) bool { return s.Kind == budget.KindSlots }
	for i, r := range requests {
		if !prepared || entries[i] == nil {
			continue
		}
		l := entries[i].limiter(r.Labels)
		if !enter {
			if r.MaxWait = 0; slices.ContainsFunc(l.Status().Limits, isSlots) {
				each[i] = rejection(errorf(client.ErrCost,
					"budget %q has a concurrency limit: use acquire and release", r.Budget))
				continue
			}
		}
		held[i], each[i] = s.admit(ctx, l, r, client.HoldReservation)
	}
	d := each[deciding(requests, each)]
	exit := sync.OnceFunc(func() {
		for i, entry := range entries {
			if d.Outcome == Allowed {
				_ = held[i].reservation.Settle(nil) // an expired one counts as used too
			} else {
				held[i].release()
			}
			if entry != nil {
				entry.release()
			}
		}
	})
	if !enter || d.Outcome != Allowed {
		exit()
	}
	return d, each, exit
}

// precedence orders the outcomes of the parts of a request: the highest one decides. A denial
// precedes the absence of a decision, after which a caller might fail open.
var precedence = [...]int{
	Allowed: 0, Unavailable: 1, Overloaded: 2, Denied: 3, UnknownBudget: 4, Invalid: 5, Forbidden: 6,
}

// deciding returns the index of the decision that stands for all. Among denials it is the one with
// the longest wait, and among admissions the one with the fewest further requests of its cost.
func deciding(requests []Request, each []Decision) int {
	first := 0
	for i := range each {
		d, old := &each[i], &each[first]
		switch {
		case d.Outcome != old.Outcome:
			if precedence[d.Outcome] > precedence[old.Outcome] {
				first = i
			}
		case d.Outcome == Denied && waitOf(d) > waitOf(old),
			d.Outcome == Allowed && further(requests[i], d) < further(requests[first], old):
			first = i
		}
	}
	return first
}

// waitOf returns how long a denial lasts.
func waitOf(d *Decision) time.Duration {
	if d.RetryAfter == 0 && d.Limit == 0 {
		return math.MaxInt64
	}
	return d.RetryAfter
}

// further returns how many more requests like r the limit of a decision has credits for.
func further(r Request, d *Decision) int64 {
	n, unnamed := r.count()
	if !unnamed {
		n = r.Cost[d.Metric]
	}
	if !d.Known() {
		return math.MaxInt64
	}
	return int64(d.Remaining) / max(1, n)
}
