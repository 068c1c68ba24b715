package admission

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/overload"
)

// Operation identifies a method of the service, for metrics.
type Operation uint8

// The operations.
const (
	OpCheck Operation = iota
	OpPeek
	OpWait
	OpTake
	OpReserve
	OpSettle
	OpAcquire
	OpRenew
	OpRelease
	OpReset
	OpStatus
	OpDeclare
	OpEstimate
	// Operations is the number of operations.
	Operations
)

var operationNames = [Operations]string{
	"check", "peek", "wait", "take", "reserve", "settle", "acquire", "renew", "release", "reset",
	"status", "declare", "estimate",
}

// String returns the name of the operation.
func (o Operation) String() string { return operationNames[o] }

// handler decides on a request whose budget is resolved.
type handler func(context.Context, Request) Decision

// run resolves the request's budget, calls h, and reports the outcome to the observer.
func (s *Service) run(ctx context.Context, op Operation, r Request, h handler) Decision {
	began := s.now()
	if r.FirstHit {
		return s.observe(op, began, s.runFirstHit(ctx, op, r, h))
	}
	d := s.finish(ctx, op, r, s.dispatch(ctx, r, h))
	s.rejections.record(r.Budget, d.Outcome)
	return s.observe(op, began, d)
}

// dispatch is run without the report.
func (s *Service) dispatch(ctx context.Context, r Request, h handler) Decision {
	if r.MaxWait > 0 || r.Hold {
		return s.runLong(ctx, r, h)
	}
	return s.resolveAndCall(ctx, r, h)
}

// resolveAndCall is dispatch without the bound on requests that wait or hold.
func (s *Service) resolveAndCall(ctx context.Context, r Request, h handler) Decision {
	if r.Limit != nil {
		var err error
		if r, err = s.resolveInline(ctx, r); err != nil {
			return classifyShed(ctx, rejection(err))
		}
	}
	d := h(ctx, r)
	if d.Outcome == UnknownBudget {
		d = s.createAndRetry(ctx, r, h, d)
	}
	if d.Outcome == Invalid && r.Limit == nil && !r.exactLabels && !errors.Is(d.Err, client.ErrCost) &&
		s.CompleteLabels(ctx, &r) {
		d = h(ctx, r)
	}
	if d.Outcome == Denied && errors.Is(d.Err, context.Canceled) {
		// A shutdown has cut the wait short, so the caller should retry at another service.
		d = rejection(
			fmt.Errorf("%w: the wait ended early: %w", client.ErrUnavailable, context.Canceled))
	}
	s.trackPermission(r.Budget, &d)
	return classifyShed(ctx, d)
}

// now reads the clock if there is an observer.
func (s *Service) now() time.Time {
	if s.observer == nil {
		return time.Time{}
	}
	return time.Now()
}

func (s *Service) observe(op Operation, began time.Time, d Decision) Decision {
	if s.observer != nil {
		s.observer(op, d.Outcome, time.Since(began))
	}
	return d
}

// Batch calls decide for each index of requests, and waits for all calls. Requests for different
// accounts run concurrently, and those for the same account in order.
// Under overload, each request is shed by itself.
func Batch(ctx context.Context, requests []Request, decide func(ctx context.Context, i int)) {
	if len(requests) == 1 {
		decide(ctx, 0)
		return
	}
	type account struct{ budget, labels string }
	groups := map[account][]int{}
	for i, r := range requests {
		a := account{r.Budget, encodeLabels(budget.LabelsOf(r.Labels))}
		groups[a] = append(groups[a], i)
	}
	var calls sync.WaitGroup
	for _, group := range groups {
		decideGroup := func() {
			defer batchGoroutines.Add(-1)
			for _, i := range group {
				decide(overload.Fork(ctx), i)
			}
		}
		if batchGoroutines.Add(1) <= maxBatchGoroutines {
			calls.Go(decideGroup)
		} else {
			decideGroup()
		}
	}
	calls.Wait()
}
