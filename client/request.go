package client

import (
	"errors"
	"strconv"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/cost"
)

// Request is the argument of Admit. Exactly one of N and Cost must be set, so that a forgotten cost
// cannot bypass the limit. Request{N: 1} is equivalent to Decide(ctx, 1).
type Request struct {
	// N is the cost as credits or slots of the default metric: see AllowN. To request no
	// credits, use a Cost with an amount of 0.
	N int64
	// Cost is the cost by name. It is required with HoldReservation, because a reservation is settled
	// by name. Admit does not retain it.
	Cost Cost
	// Wait is how long Admit may block. The default is WaitForDecision.
	Wait WaitPolicy
	// Hold is what the caller holds if it is admitted. The default is HoldNothing.
	Hold Hold
}

// WaitPolicy is how long a request waits if the limiter does not hold enough credits.
type WaitPolicy uint8

// The wait policies.
const (
	// WaitForDecision waits for the cluster's decision, as Decide does.
	WaitForDecision WaitPolicy = iota
	// WaitForCredits waits until credits are available or the context is done, as Wait does.
	WaitForCredits
	// NoWait decides immediately, as Allow does. The verdict can be Pending. It cannot be combined
	// with HoldReservation: if a token bucket is low, a reservation needs a recent lease, so a caller
	// that does not wait for one could be rejected indefinitely.
	NoWait
	// WaitWhileAvailable is like WaitForCredits, but ends with Unavailable during an outage, unless a
	// known denial is the reason to wait. Use it in a server that queues the requests of others.
	WaitWhileAvailable
)

// String returns the name of the constant, such as "NoWait".
func (p WaitPolicy) String() string {
	switch p {
	case WaitForDecision:
		return "WaitForDecision"
	case WaitForCredits:
		return "WaitForCredits"
	case NoWait:
		return "NoWait"
	case WaitWhileAvailable:
		return "WaitWhileAvailable"
	}
	return "WaitPolicy(" + strconv.Itoa(int(p)) + ")"
}

// shouldWait reports whether a caller keeps waiting after a verdict.
func (p WaitPolicy) shouldWait(d Decision) bool {
	switch d.Verdict {
	case Pending:
		return p != NoWait
	case Denied:
		return p.waitsForCredits()
	case Unavailable:
		return p == WaitForCredits && !errors.Is(d.cause, rpc.ErrFull)
	}
	return false
}

// waitsForCredits reports whether a caller keeps waiting after a denial.
func (p WaitPolicy) waitsForCredits() bool { return p == WaitForCredits || p == WaitWhileAvailable }

// Hold is what an admitted caller holds, and must return when its work is done.
type Hold uint8

// The kinds of Hold.
const (
	// HoldNothing spends the cost, and takes no slots. The cost must not have a metric that has only
	// concurrency limits.
	HoldNothing Hold = iota
	// HoldReservation reserves the cost, as Reserve does. If the budget has slots, the reservation
	// also holds them.
	HoldReservation
	// HoldSlot acquires the slots in the cost and spends the rest, as AcquireSlotCost does. The budget
	// must have slots.
	HoldSlot

	rejectSlots Hold = cost.RejectSlots
)

// isNothing reports whether an admitted caller holds nothing.
func (h Hold) isNothing() bool { return h&^rejectSlots == HoldNothing }

// String returns the name of the constant, such as "HoldSlot".
func (h Hold) String() string {
	switch h {
	case HoldNothing:
		return "HoldNothing"
	case HoldReservation:
		return "HoldReservation"
	case HoldSlot:
		return "HoldSlot"
	}
	return "Hold(" + strconv.Itoa(int(h)) + ")"
}

// Result is the decision on a Request, with what the caller holds. Reservation and Slot are nil
// unless the decision allows the caller to proceed.
type Result struct {
	Decision
	// Reservation is set with HoldReservation. The caller must settle or cancel it.
	Reservation *Reservation
	// Slot is set with HoldSlot. The caller must release it.
	Slot *Slot
}

// validate checks the rules that do not depend on the budget.
func (r Request) validate() *budget.FieldError {
	switch {
	case r.Wait > WaitWhileAvailable:
		return invalidField("Wait", int64(r.Wait),
			"WaitForDecision, WaitForCredits, WaitWhileAvailable or NoWait")
	case r.Hold > HoldSlot && r.Hold != rejectSlots:
		return invalidField("Hold", int64(r.Hold), "HoldNothing, HoldReservation or HoldSlot")
	case r.Wait == NoWait && r.Hold == HoldReservation:
		return &budget.FieldError{Field: "Request.Wait", Value: "NoWait",
			Allowed: "WaitForDecision or WaitForCredits with HoldReservation"}
	case r.Cost != nil && r.N != 0:
		return invalidField("N", r.N, "only 0 if Cost is set")
	case r.Cost == nil && r.Hold == HoldReservation:
		return &budget.FieldError{Field: "Request.Cost", Allowed: "a cost by name with HoldReservation"}
	case r.Cost == nil && r.N == 0:
		return invalidField("N", 0, "at least 1 unless Cost is set")
	}
	return nil
}

func invalidField(name string, value int64, allowed string) *budget.FieldError {
	return &budget.FieldError{Field: "Request." + name, Value: strconv.FormatInt(value, 10),
		Allowed: allowed}
}

// malformed returns the results of Admit for a request that failed validation.
func (s *setup) malformed(cause error) (Result, error) {
	return Result{Decision: Decision{Decider: s.by}},
		rpc.Named("budget", s.budget, rpc.Invalidf("%w", cause))
}

// The following functions convert results for the methods that report a rejection as an error.

func decisionError(d Decision, err error) error {
	if err != nil {
		return err
	}
	return d.Err()
}

func reservationOrError(res Result, err error) (*Reservation, error) {
	if res.Reservation != nil {
		return res.Reservation, nil
	}
	return nil, decisionError(res.Decision, err)
}

func slotOrError(res Result, err error) (*Slot, error) {
	if res.Slot != nil {
		return res.Slot, nil
	}
	return nil, decisionError(res.Decision, err)
}
