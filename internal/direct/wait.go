package direct

import (
	"fmt"
	"time"

	"github.com/leased-io/leased/lease"
)

// Ticket identifies a caller in the leader's queues and in its notices, where it stands in for a
// session. It is 55 random bits and ticketBit, which no session has.
type Ticket = lease.SessionID

const ticketBit = 1 << 55

// NewTicket returns the ticket for a random number.
func NewTicket(random uint64) Ticket { return Ticket(random&(ticketBit-1) | ticketBit) }

// IsTicket reports whether an ID is a ticket, and not a session.
func IsTicket(id lease.SessionID) bool { return id == NewTicket(uint64(id)) }

// Wait asks the leader to queue an item if it is denied. A notice grants nothing: the client sends
// the item again, under the same ticket (R7).
type Wait struct {
	Item   int
	Ticket Ticket
	// Wait is how much longer the caller waits. Waited is how long it has, which orders the queue.
	Wait, Waited time.Duration
}

// validateWaits checks the waits and withdrawals of a batch with the given number of items.
func (b *Batch) validateWaits(items int) error {
	if len(b.Withdrawn) > MaxUpdates {
		return fmt.Errorf("withdrawn: has %d entries, must have at most %d", len(b.Withdrawn), MaxUpdates)
	}
	for i, t := range b.Withdrawn {
		if !IsTicket(t) {
			return fmt.Errorf("withdrawn[%d]: is %d, must be a ticket", i, t)
		}
	}
	next := 0
	for i, w := range b.Waits {
		if w.Item < next || w.Item >= items || !IsTicket(w.Ticket) || w.Wait <= 0 || w.Waited < 0 {
			return fmt.Errorf("waits[%d]: must name an item, in order and once, with a ticket and times", i)
		}
		next = w.Item + 1
	}
	return nil
}
