// Package verdict applies shadow mode and the outage policy to the result of enforcement. The Go
// client, the admission service and the gateway call [Final] wherever they might admit a request
// without credits, so these rules hold on every path:
//
//   - A shadow limit never denies a request, and never lifts a block or an enforced limit.
//   - Only an outage fails open.
package verdict

// Cause is the reason why enforcement has not admitted a request.
type Cause uint8

// The causes.
const (
	// Exceeded means that a limit has too few credits left, or that the cost is too large for it.
	Exceeded Cause = iota + 1
	// Blocked means that an operator has blocked the key. An amount of 0 in a budget or a plan is
	// Exceeded.
	Blocked
	// Outage means that the cluster has not responded for longer than the outage threshold.
	Outage
	// Undecided means that no limit has decided although there is no outage: a queue or table is full,
	// the response is pending, the budget was deleted, or the request has no key.
	Undecided
	// Failed means an error that the user must fix: a missing permission, rejected credentials, an
	// invalid request or a closed limiter.
	Failed
)

// Input describes a request that enforcement has not admitted.
type Input struct {
	Cause Cause
	// Shadow reports that the rejection comes from a shadow limit. With Exceeded, that is the mode of
	// the budget that defines the exceeded limit, which may be an ancestor of the requested one. If no
	// limit has decided, every limit that applies to the request must be in shadow mode.
	Shadow bool
	// FailOpen reports that the outage policy of the budget or of the caller admits the cost.
	FailOpen bool
}

// Result is the final verdict on a request that enforcement has not admitted.
type Result uint8

// The results. The request proceeds unless it is Rejected.
const (
	Rejected Result = iota
	FailedOpen
	Shadowed
)

// Final returns the final verdict. FailedOpen precedes Shadowed, because enforcement would admit
// the request too.
func Final(in Input) Result {
	switch {
	case in.Cause == Outage && in.FailOpen:
		return FailedOpen
	case in.Shadow && (in.Cause == Exceeded || in.Cause == Outage || in.Cause == Undecided):
		return Shadowed
	}
	return Rejected
}
