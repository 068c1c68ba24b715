package admission

import (
	"context"
	"errors"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/client/admission/errs"
)

// holdCheckInterval is how often Hold checks the caller's permission and renews a slot's handle.
const holdCheckInterval = 5 * time.Second

// Hold keeps the slots of a decision with Held set until ctx ends, which means that the caller has
// disconnected. Then it frees them, and a reservation counts as used.
//
// Hold also returns when the handle is closed, its slots are lost, the caller loses its permission,
// or ctx ends with the cause ErrShutdown. The caller may still be working in the last two cases, so
// the slots stay taken until the handle expires. The result tells the caller to stop its work.
func (s *Service) Hold(ctx context.Context, caller authz.Caller, d Decision) Decision {
	s.long.count.Add(1)
	defer s.long.count.Add(-1)
	return rejection(errs.Errorf(client.ErrSlotLost, "%s", s.hold(ctx, caller, d.holding)))
}

// hold implements Hold, and returns why it has ended.
func (s *Service) hold(ctx context.Context, caller authz.Caller, held *holding) string {
	check := time.NewTicker(holdCheckInterval)
	defer check.Stop()
	for {
		select {
		case <-ctx.Done():
			if errors.Is(context.Cause(ctx), ErrShutdown) {
				return "the agent is shutting down"
			}
			s.handles.disconnect(held)
			return "the connection was closed"
		case <-held.closed:
			return "the slot or reservation was released, settled or has expired"
		case <-held.lost():
			if held.slot != nil { // a reservation can still be settled
				s.handles.expireNow(held)
			}
			return "the slot was lost"
		case <-check.C:
			_, err := s.authorizer.AuthorizeLease(ctx, caller, held.budget, held.labels)
			if outcome, _ := Classify(err); outcome == Forbidden {
				s.handles.expireWithin(held, DefaultSlotTTL)
				return "the caller's permission was revoked"
			}
			if held.slot != nil {
				s.handles.renew(held)
			}
		}
	}
}
