package client

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
)

// Verdict is the outcome of a rate limit decision. The zero Verdict means that no decision was
// made.
type Verdict uint8

// The verdicts. Only Allowed, FailedOpen and Shadowed let the caller proceed.
const (
	// Allowed means that the cost was spent from valid leases, within the budget.
	Allowed Verdict = iota + 1
	// Denied means that a limit has too few credits left, according to the cluster's latest response.
	Denied
	// Pending means that the limiter has too few credits and is requesting more from the cluster, or
	// that its credits are needed for callers that are already waiting.
	Pending
	// Unavailable means that the limiter has too few credits and the cluster has not responded for
	// some time. Whether the budget has credits left is unknown. If the cause is overload and not an
	// outage, Decision.Err also matches ErrOverloaded.
	Unavailable
	// TooLarge means that the cost exceeds what a limit allows at once. Retrying does not help.
	TooLarge
	// UnknownBudget means that the budget was deleted. The limiter keeps retrying, and recovers if the
	// budget is created again.
	UnknownBudget
	// Invalid means that the cost, the key or its labels are not valid for the budget.
	Invalid
	// Closed means that the limiter was closed.
	Closed
	// FailedOpen means that the request was admitted without credits, outside the budget's guarantee.
	// The verdict would have been Unavailable, but the limiter was opened with FailOpen or the budget
	// is configured to fail open (budget.Degraded).
	FailedOpen
	// Shadowed means that the request was admitted without credits, outside the budget's guarantee,
	// because the budget is in shadow mode. Decision.Would has the verdict under enforcement.
	// For Allow and TrySlot that can be Pending, which enforcement would have rejected too.
	Shadowed
	// TooManyKeys means that a KeyedLimiter has MaxKeys keys and none of them is idle. No credits were
	// spent or requested.
	TooManyKeys
	// NotAllowed means that the client does not have permission to lease from the budget, or that its
	// token or TLS settings do not work. It never fails open. The limiter keeps retrying, and recovers
	// when that is repaired.
	NotAllowed

	// verdictCount is the length of every array that a Verdict indexes. It stays last.
	verdictCount
)

var verdictNames = [verdictCount]string{
	"none", "allowed", "denied", "pending", "unavailable",
	"too large", "unknown budget", "invalid", "closed", "failed open", "shadowed", "too many keys",
	"not allowed",
}

// String returns the name of the verdict.
func (v Verdict) String() string {
	if int(v) < len(verdictNames) {
		return verdictNames[v]
	}
	return fmt.Sprintf("verdict %d", uint8(v))
}

// Decision is a verdict with its details. Fields that do not apply to the verdict are zero.
// Quota returns the limit, the remaining credits and the reset time.
type Decision struct {
	Verdict Verdict
	// Would is set with Shadowed: the verdict if all limits were enforced. The fields below then
	// describe that verdict, unless the hierarchy has an enforced level, whose quota they have.
	Would Verdict
	// RetryAfter is set with Denied, as in DeniedError.
	RetryAfter time.Duration
	// Decider identifies the budget or limit that made the decision. It is nil only in a Decision that
	// did not come from a limiter.
	*Decider

	balance balance
}

// Decider identifies the budget that made a decision and, for some verdicts, the limit. It must not
// be modified.
type Decider struct {
	Budget string
	// These fields describe the deciding limit, and are set if Decision.Quota is known. LimitOf is
	// the budget that defines it: Budget or an ancestor. Amount is the most that the limit allows at
	// once; for a token bucket, its burst.
	LimitOf string
	Metric  string
	Kind    budget.Kind
	Per     time.Duration
	Zone    string // the time zone of an aligned window; otherwise empty
	Amount  budget.Credits
	// Cost is set with TooLarge: the amount that the caller requested from the limit.
	Cost budget.Credits
	// Left and Blocked are set with Denied, as in DeniedError.
	Left    budget.Credits
	Blocked bool

	sharesMetric bool // Quota.SharesMetric

	noIdentity bool          // with Invalid: the key or the labels are the cause
	pooled     bool          // it is from the fast path, which does not move a bucket's reset time
	shadow     bool          // the limit is a shadow limit of a mixed hierarchy
	limit      *budget.Limit // the deciding limit; nil: there is none
	next       time.Duration // Quota.Next, if the cluster has reported it
	cause      error         // with Invalid, NotAllowed, FailFast, and Unavailable without an outage
	refused    *limitRecord  // with Denied and TooLarge: where that is counted
}

// limitID returns the identity of the deciding limit.
func (by *Decider) limitID() budget.LimitID {
	return budget.LimitID{Metric: by.Metric, Kind: by.Kind, Per: by.Per, Zone: by.Zone}
}

// Allowed reports whether the caller may proceed, either within the budget or under an explicit
// policy such as fail-open or shadow mode.
func (d Decision) Allowed() bool {
	return d.Verdict == Allowed || d.Verdict == FailedOpen || d.Verdict == Shadowed
}

// errNoDecision is the error of a zero Decision.
var errNoDecision = errors.New("leased: no decision was made")

// Err returns nil if the caller may proceed. Otherwise it returns the verdict as an error: a
// *DeniedError, a *TooLargeError, or an error that matches the sentinel named after the verdict.
func (d Decision) Err() error {
	if d.Decider == nil {
		d.Decider = &Decider{}
	}
	switch d.Verdict {
	case Allowed, FailedOpen, Shadowed:
		return nil
	case Denied:
		denied := &DeniedError{
			Budget: d.Budget, LimitOf: d.LimitOf, Metric: d.Metric, Kind: d.Kind, Per: d.Per, Zone: d.Zone,
			Left: d.Left, RetryAfter: d.RetryAfter, Blocked: d.Blocked, KeyBlocked: d.isKeyBlock(),
		}
		if d.cause != nil {
			return rpc.Errorf("%w: %w", denied, d.cause)
		}
		return denied
	case TooLarge:
		return &TooLargeError{
			Budget: d.Budget, LimitOf: d.LimitOf, Metric: d.Metric, Kind: d.Kind, Per: d.Per, Zone: d.Zone,
			Amount: d.Amount, Cost: d.Cost,
		}
	case Invalid:
		return rpc.Named("budget", d.Budget, cmp.Or(d.cause, ErrInvalid))
	case Pending:
		return rpc.Named("budget", d.Budget, ErrPending)
	case Unavailable:
		return rpc.Named("budget", d.Budget, cmp.Or(d.cause, ErrUnavailable))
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
