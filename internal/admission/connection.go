package admission

import (
	"context"
	"errors"
	"time"

	"github.com/leased-io/leased/client"
)

// HeartbeatInterval is how often Hold writes to the caller's connection and checks its permission.
const HeartbeatInterval = 5 * time.Second

// Hold keeps the handle of an allowed request with Request.Hold open until the caller disconnects,
// which ends ctx or makes write fail. Then it frees the slots, and a reservation counts as used. It
// calls write at once, to send d, and then every HeartbeatInterval.
//
// Hold also returns when the handle is closed, its slots are lost, the caller loses its permission,
// or ctx ends with the cause ErrShutdown. The caller may still be working in the last two cases, so
// the slots stay taken until the handle expires. The result tells the caller to stop its work.
func (s *Service) Hold(
	ctx context.Context, caller Caller, d Decision, write func() error,
) Decision {
	return rejection(errorf(client.ErrSlotLost, "%s", s.hold(ctx, caller, d.held, write)))
}

// hold implements Hold, and returns why it has ended.
func (s *Service) hold(
	ctx context.Context, caller Caller, held *holding, write func() error,
) string {
	heartbeat := time.NewTicker(HeartbeatInterval)
	defer heartbeat.Stop()
	for lost := held.lost(); ctx.Err() == nil && write() == nil; {
		select {
		case <-ctx.Done():
		case <-held.closed:
			return "the slot or reservation was released, settled or has expired"
		case <-lost:
			if held.slot != nil { // a reservation can still be settled
				s.handles.expireNow(held)
			}
			return "the slot was lost"
		case <-heartbeat.C:
			_, err := s.authorizer.authorize(ctx, caller, held.budget, held.labels)
			if outcome, _ := Classify(err); outcome == Forbidden {
				return "the caller's permission was revoked"
			}
			if held.slot != nil {
				s.handles.renew(held)
			}
		}
	}
	if errors.Is(context.Cause(ctx), ErrShutdown) {
		return "the agent is shutting down"
	}
	s.handles.disconnect(held)
	return "the connection was closed"
}
