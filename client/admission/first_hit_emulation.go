package admission

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/firsthit"
	"github.com/leased-io/leased/client/admission/inline"
)

// This file makes the requests for the emulated windows of package firsthit. Only a cluster that is
// being upgraded to version 9 needs it.

const (
	// maxStartAttempts bounds how often a request tries to start a window and finds none afterwards.
	maxStartAttempts = 8
	// maxStartPause bounds the wait for a cached denial that has outlasted its marker.
	maxStartPause = 25 * time.Millisecond
)

// emulateFirstHit decides a request whose key may have an emulated window. If the request's limit
// has FirstHit, it starts no such window.
func (s *Service) emulateFirstHit(
	ctx context.Context, op Operation, r Request, h handler,
) Decision {
	if op == OpReset {
		return s.resetWindow(ctx, r)
	}
	var w firsthit.Window
	d, native := s.readMarker(ctx, r, &w), r.Limit.FirstHit
	if d.Outcome == Allowed && (w.Marker != 0 || !native) {
		d = s.readBase(ctx, r, &w)
	}
	if d.Outcome == Allowed && w.Marker == 0 && !native && !w.UseBase && !r.readOnly {
		d = s.startWindow(ctx, r, &w)
	}
	switch {
	case d.Outcome == Unavailable && isDown(s.client):
		return s.dispatch(ctx, r, h)
	case d.Outcome != Allowed:
		return d
	case w.Marker != 0 && !w.UseBase:
		return restateWindow(s.dispatch(ctx, r.forCount(w), h), w, r.Limit.Per)
	}
	if d = s.dispatch(ctx, r, h); !native && !w.UseBase && w.Carried == 0 {
		d.Reset = 0 // a peek has started no window
	}
	return d
}

// readBase sets the fields of w that describe the key's account in the base budget.
func (s *Service) readBase(ctx context.Context, r Request, w *firsthit.Window) Decision {
	return s.resolveAndCall(ctx, r, func(ctx context.Context, r Request) Decision {
		u, err := s.readAsReader(ctx, r)
		if err != nil {
			return rejection(err)
		}
		q := u.quotas[0]
		w.Base, w.UseBase = u.budget, q.Limit == 0 || u.hasPolicy || len(u.quotas) > 1
		w.Amount, w.Carried, w.CarriedEnd = q.Limit, q.Limit-q.Remaining, time.Now().Add(q.Reset)
		return Decision{Outcome: Allowed}
	})
}

// readMarker sets the marker and the end of w.
func (s *Service) readMarker(ctx context.Context, r Request, w *firsthit.Window) Decision {
	read := func(ctx context.Context, r Request) Decision {
		u, err := s.readAsReader(ctx, r)
		if err == nil {
			w.Marker, w.End = u.accounts[0].Used, time.Now().Add(u.quotas[0].Reset)
		} else if !errors.Is(err, client.ErrUnknownBudget) {
			return rejection(err)
		}
		return Decision{Outcome: Allowed}
	}
	return s.resolveAndCall(ctx, r.forMarker(firsthit.MaxMarker), read)
}

// startWindow charges a marker, or reads that of the request that was faster.
func (s *Service) startWindow(ctx context.Context, r Request, w *firsthit.Window) (d Decision) {
	// Cancellation would refund the marker, and so end a window in which others have been counted.
	detached := context.WithoutCancel(ctx)
	for range maxStartAttempts {
		marker := firsthit.Marker(time.Now(), r.Limit.Per)
		if d = s.resolveAndCall(detached, r.forMarker(marker), s.charge); d.Outcome != Denied {
			w.Marker, w.End = marker, time.Now().Add(cmp.Or(d.Reset, r.Limit.Per))
			return d
		}
		if read := s.readMarker(ctx, r, w); read.Outcome != Allowed || w.Marker != 0 {
			return read
		}
		select {
		case <-time.After(min(d.RetryAfter, maxStartPause)):
		case <-ctx.Done():
			return rejection(ctx.Err())
		}
	}
	d.Limit, d.Remaining = w.Amount, 0 // the start limit is closed, as after a restore
	return d
}

// resetWindow cancels a key's count and ends its window, so that the next hit starts a new one.
func (s *Service) resetWindow(ctx context.Context, r Request) Decision {
	w := firsthit.Window{Amount: r.Limit.Amount}
	d := s.resolveAndCall(ctx, r, s.reset)
	if d.Outcome == Allowed {
		d = s.readMarker(ctx, r, &w)
	}
	for _, part := range []Request{r.forCount(w), r.forMarker(firsthit.MaxMarker)} {
		if d.Outcome == Allowed && w.Marker != 0 {
			d = s.resolveAndCall(ctx, part, s.reset)
		}
	}
	return d
}

// forMarker returns the request for a marker. Its amount equals its cost, so it is granted only if
// the account is empty, and no lease can add to it.
func (r Request) forMarker(marker budget.Credits) Request {
	name, limit := firsthit.StartLimit(r.Budget, r.Limit.Per, marker)
	return Request{Caller: r.Caller, Budget: name, Limit: limit, Labels: r.Labels, ID: r.ID,
		Count: int64(marker), readOnly: r.readOnly, isMarker: true}
}

// forCount returns r as a request for the account of a window.
func (r Request) forCount(w firsthit.Window) Request {
	key := cmp.Or(r.Labels[KeyLabel], defaultInlineKey)
	r.Labels = map[string]string{KeyLabel: firsthit.CountKey(key, w.Marker)}
	r.Budget, r.Limit = firsthit.CountLimit(r.Budget, r.Limit.Per, w.Amount)
	if left := time.Until(w.CarriedEnd); w.Carried > 0 && left > 0 {
		r.amount.carried = inline.Carried{Used: w.Carried, Reset: left}
	}
	return r
}

// restateWindow returns a decision of the count limit in terms of its window.
func restateWindow(d Decision, w firsthit.Window, per time.Duration) Decision {
	if w.Carried >= w.Amount {
		w.End = w.CarriedEnd
	}
	left := max(time.Until(w.End), time.Millisecond)
	if denied, ok := errors.AsType[*client.DeniedError](d.Err); ok && !denied.Blocked {
		restated := *denied
		restated.Budget, restated.LimitOf, restated.RetryAfter = w.Base, w.Base, left
		restated.Kind, restated.Per = budget.KindWindow, per
		d.Err, d.RetryAfter = &restated, left
	}
	if large, ok := errors.AsType[*client.TooLargeError](d.Err); ok {
		d.Err = &client.TooLargeError{Budget: w.Base, LimitOf: w.Base, Metric: large.Metric,
			Kind: budget.KindWindow, Per: per, Amount: large.Amount, Cost: large.Cost}
	}
	if d.Known() {
		d.Budget, d.Kind, d.Per, d.Reset, d.Next = w.Base, budget.KindWindow, per, left, 0
	}
	d.BeginWithin = min(d.BeginWithin, left)
	return d
}
