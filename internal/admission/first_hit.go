package admission

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/admission/firsthit"
	"github.com/leased-io/leased/internal/admission/inline"
)

// This file turns a request with FirstHit into requests for the limits of package firsthit.

const (
	// maxStartAttempts bounds how often a request tries to start a window and finds none afterwards.
	maxStartAttempts = 8
	// maxStartPause bounds the wait for a cached denial that has outlasted its marker.
	maxStartPause = 25 * time.Millisecond
)

var errFirstHitOperation = invalidf("limit.first_hit: is true, must be false except in a single " +
	"check, a batch, a peek, a reset, or a reservation that does not wait")

// runFirstHit is dispatch for a request with FirstHit.
func (s *Service) runFirstHit(ctx context.Context, op Operation, r Request, h handler) Decision {
	switch {
	case r.MaxWait > 0 || op != OpCheck && op != OpPeek && op != OpReserve && op != OpReset:
		return rejection(errFirstHitOperation)
	case r.Limit == nil || cmp.Or(r.Limit.Kind, budget.KindWindow) != budget.KindWindow:
		return rejection(invalidf("limit.first_hit: is true, must be false unless kind is window"))
	case len(r.Labels) > 1 || len(r.Labels) == 1 && r.Labels[KeyLabel] == "":
		return rejection(invalidf("key: must be omitted or have 1..%d bytes, without other labels",
			budget.MaxKeyLen))
	}
	r.FirstHit = false
	if op == OpReset {
		return s.resetWindow(ctx, r)
	}
	if w, exhausted := s.windows.Exhausted(r.windowID(), time.Now()); exhausted && op == OpCheck {
		if d, final := s.checkExhausted(ctx, r, w); final {
			return d
		}
	}
	w, d := s.currentWindow(ctx, r)
	switch {
	case d.Outcome == Unavailable && isDown(s.client), d.Outcome == Allowed && w.UseBase:
		return s.dispatch(ctx, r, h)
	case d.Outcome != Allowed:
		return d
	case w.Marker == 0: // a peek starts no window
		if d = s.dispatch(ctx, r, h); w.Carried == 0 {
			d.Reset = 0
		}
		return d
	}
	if d = s.dispatch(ctx, r.forCount(w), h); op == OpCheck && isExhausted(d) {
		s.windows.RecordDenial(r.windowID())
	}
	return restateWindow(d, w, r.Limit.Per)
}

// checkExhausted checks a key that is probably still denied, without reading its window first.
// Unless final is true, the key's current window was not charged, and the caller must decide.
func (s *Service) checkExhausted(
	ctx context.Context, r Request, w firsthit.Window,
) (d Decision, final bool) {
	d = s.resolveAndCall(ctx, r.forCount(w), s.charge)
	if isExhausted(d) || d.Outcome != Allowed && d.Outcome != Denied {
		return restateWindow(d, w, r.Limit.Per), true
	}
	s.windows.Invalidate(r.windowID()) // a refund, or a reset that has ended w
	if d.Outcome == Denied {
		return d, false
	}
	current, read := s.currentWindow(ctx, r)
	final = read.Outcome == Allowed && current.Marker == w.Marker
	return restateWindow(d, current, r.Limit.Per), final
}

func isExhausted(d Decision) bool { return d.Remaining == 0 && errors.Is(d.Err, client.ErrDenied) }

// currentWindow returns the window of a request's key, which is valid if the outcome is Allowed. It
// starts one if there is none, unless the request only reads.
func (s *Service) currentWindow(ctx context.Context, r Request) (firsthit.Window, Decision) {
	id, now := r.windowID(), time.Now()
	cached, found, busy := s.windows.Get(id, now)
	if busy {
		return cached, Decision{Outcome: Allowed}
	}
	w, d := s.readWindow(ctx, r)
	if d.Outcome == Allowed && !w.UseBase && w.Marker == 0 && !r.readOnly {
		d = s.startWindow(ctx, r, &w)
	}
	if d.Outcome == Allowed {
		s.windows.Put(id, w, now)
	} else if found && (d.Outcome == Unavailable || d.Outcome == Overloaded) {
		return cached, Decision{Outcome: Allowed} // its account has the leases and known denials
	}
	return w, d
}

// readWindow reads a key's account in the base budget, and its marker.
func (s *Service) readWindow(ctx context.Context, r Request) (w firsthit.Window, d Decision) {
	d = s.resolveAndCall(ctx, r, func(ctx context.Context, r Request) Decision {
		if w.UseBase = r.amount.asked == 0; w.UseBase {
			return Decision{Outcome: Allowed}
		}
		u, err := s.readAsReader(ctx, r)
		if err != nil {
			return rejection(err)
		}
		q := u.quotas[0]
		w = firsthit.Window{Base: u.budget, UseBase: q.Limit == 0 || u.hasPolicy || len(u.quotas) > 1,
			Amount: q.Limit, Carried: q.Limit - q.Remaining, CarriedEnd: time.Now().Add(q.Reset)}
		return Decision{Outcome: Allowed}
	})
	if d.Outcome == Allowed && !w.UseBase {
		d = s.readMarker(ctx, r, &w)
	}
	return w, d
}

// readMarker sets the marker and the end of w.
func (s *Service) readMarker(ctx context.Context, r Request, w *firsthit.Window) Decision {
	read := func(ctx context.Context, r Request) Decision {
		u, err := s.readAsReader(ctx, r)
		if err == nil {
			w.Marker, w.End = u.accounts[0].Used, time.Now().Add(u.quotas[0].Reset)
		} else if !r.readOnly || !errors.Is(err, client.ErrUnknownBudget) {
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
	defer s.windows.Forget(r.windowID())
	w := firsthit.Window{Amount: r.Limit.Amount}
	d := s.resolveAndCall(ctx, r, s.reset)
	if d.Outcome == Allowed {
		reader := r
		reader.readOnly = true
		d = s.readMarker(ctx, reader, &w)
	}
	for _, part := range []Request{r.forCount(w), r.forMarker(firsthit.MaxMarker)} {
		if d.Outcome == Allowed && w.Marker != 0 {
			d = s.resolveAndCall(ctx, part, s.reset)
		}
	}
	return d
}

func (r Request) windowID() firsthit.ID {
	return firsthit.ID{Name: r.Budget, Key: cmp.Or(r.Labels[KeyLabel], defaultInlineKey),
		Per: r.Limit.Per, Amount: r.Limit.Amount}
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
	r.Labels = map[string]string{KeyLabel: firsthit.CountKey(r.windowID().Key, w.Marker)}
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
