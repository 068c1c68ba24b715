package client

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/core/budget"
)

// Verdict is how a limiter has decided. The zero Verdict is none.
type Verdict uint8

// The verdicts. Only Allowed, FailedOpen and Shadowed let the caller go ahead.
const (
	// Allowed: the cost was spent from live leases, within the budget.
	Allowed Verdict = iota + 1
	// Denied: a limit has too little left, by the coordinator's last word.
	Denied
	// Pending: not enough credits are held here, and the coordinator is being asked; or what is
	// held is for callers that wait already.
	Pending
	// Unavailable: not enough credits are held here, and the coordinator has not answered for a
	// while. Whether the budget has credits left is unknown.
	Unavailable
	// TooLarge: the cost exceeds what a limit allows at once. Asking again is of no use.
	TooLarge
	// UnknownBudget: the budget was deleted. The limiter goes on asking, so it recovers if the
	// budget is created again.
	UnknownBudget
	// Invalid: the cost does not fit the budget.
	Invalid
	// Closed: the limiter was closed.
	Closed
	// FailedOpen: admitted without credits and outside the budget's bound. The verdict would have
	// been Unavailable, but the limiter was opened with FailOpen, or the budget says so
	// (budget.Degraded).
	FailedOpen
	// Shadowed: admitted without credits and outside the budget's bound, since the budget is in
	// shadow mode. Decision.Would has the verdict of the other modes.
	Shadowed
	// TooManyKeys: a KeyedLimiter has MaxKeys keys, and none of them is idle. Nothing was spent,
	// nor asked for.
	TooManyKeys
	// NotAllowed: this client may not lease of the budget. The limiter goes on asking, so it recovers
	// if that is allowed.
	NotAllowed

	// verdictCount is the length of every array that a Verdict indexes. It stays last.
	verdictCount
)

var verdictNames = [verdictCount]string{
	"none", "allowed", "denied", "pending", "unavailable",
	"too large", "unknown budget", "invalid", "closed", "failed open", "shadowed", "too many keys",
	"not allowed",
}

// String returns the verdict in words.
func (v Verdict) String() string {
	if int(v) < len(verdictNames) {
		return verdictNames[v]
	}
	return fmt.Sprintf("verdict %d", uint8(v))
}

// Decision is a verdict with its reasons. Fields that do not belong to the verdict are zero.
//
// It has four fields, as many as the compiler returns in registers: more would slow down Allow.
type Decision struct {
	Verdict Verdict
	// Would is, with Shadowed, the verdict that any other mode would have come to. The fields below
	// belong to that one then.
	Would Verdict
	// RetryAfter is set with Denied, as in DeniedError.
	RetryAfter time.Duration
	// Decider names the budget or the limit that decided. It is nil only in a Decision that no
	// limiter made.
	*Decider
}

// Decider is the budget that decided, and with some verdicts the limit. It must not be changed.
type Decider struct {
	Budget string
	// The limit that decided, with Denied and TooLarge. LimitOf is the budget that has it: Budget
	// or one above it. Amount is the most that it allows at once; of a bucket, its burst.
	LimitOf string
	Metric  string
	Kind    budget.Kind
	Per     time.Duration
	Amount  budget.Credits
	// Cost is set with TooLarge: what the caller asked of that limit.
	Cost budget.Credits
	// Left and Blocked are set with Denied, as in DeniedError.
	Left    budget.Credits
	Blocked bool

	cause   error        // with Invalid and NotAllowed
	refused *limitRecord // with Denied and TooLarge: where that is counted
}

// Allowed reports whether the caller may go ahead: within the budget, or by an explicit policy
// outside of it.
func (d Decision) Allowed() bool {
	return d.Verdict == Allowed || d.Verdict == FailedOpen || d.Verdict == Shadowed
}

// errNoDecision is the error of a zero Decision.
var errNoDecision = errors.New("leased: no decision was made")

// Err returns nil when the caller may go ahead, and otherwise the verdict as an error:
// *DeniedError, *TooLargeError, or one that matches the sentinel of the verdict's name.
func (d Decision) Err() error {
	if d.Decider == nil {
		d.Decider = &Decider{}
	}
	switch d.Verdict {
	case Allowed, FailedOpen, Shadowed:
		return nil
	case Denied:
		return &DeniedError{
			Budget: d.Budget, LimitOf: d.LimitOf, Metric: d.Metric, Per: d.Per,
			Left: d.Left, RetryAfter: d.RetryAfter, Blocked: d.Blocked,
		}
	case TooLarge:
		return &TooLargeError{
			Budget: d.Budget, LimitOf: d.LimitOf, Metric: d.Metric, Kind: d.Kind, Per: d.Per,
			Amount: d.Amount, Cost: d.Cost,
		}
	case Invalid:
		return rpc.Named("budget", d.Budget, cmp.Or(d.cause, ErrInvalid))
	case Pending:
		return rpc.Named("budget", d.Budget, ErrPending)
	case Unavailable:
		return rpc.Named("budget", d.Budget, ErrUnavailable)
	case UnknownBudget:
		return rpc.Named("budget", d.Budget, ErrUnknownBudget)
	case NotAllowed:
		return rpc.Named("budget", d.Budget, cmp.Or(d.cause, ErrNotAllowed))
	case TooManyKeys:
		return rpc.Named("budget", d.Budget, ErrTooManyKeys)
	case Closed:
		return rpc.Named("budget", d.Budget, ErrClosed)
	default:
		return errNoDecision
	}
}
