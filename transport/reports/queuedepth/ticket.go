package queuedepth

import (
	"context"
	"sync/atomic"
)

// Ticket names a call, and receives its position if the call has to wait.
type Ticket struct {
	id       string
	position atomic.Int64
}

type ticketKey struct{}

// WithTicket returns the context for one call, and its ticket. Tracker.Read finds the call by id,
// which may be empty.
func WithTicket(ctx context.Context, id string) (context.Context, *Ticket) {
	t := &Ticket{id: id}
	return context.WithValue(ctx, ticketKey{}, t), t
}

// TicketOf returns the ticket of a context, or nil.
func TicketOf(ctx context.Context) *Ticket {
	t, _ := ctx.Value(ticketKey{}).(*Ticket)
	return t
}

// Position returns the 1-based position on arrival of a call that has ended. It is 0 if the call
// did not wait, or t is nil.
func (t *Ticket) Position() int {
	if t == nil {
		return 0
	}
	return int(t.position.Load())
}
