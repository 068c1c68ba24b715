package metering

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
)

// Overshoot selects how much output a request reserves. See llm.Overshoot.
type Overshoot uint8

// The overshoot modes, which package llm documents.
const (
	OvershootBounded Overshoot = iota
	OvershootHard
	OvershootOptimistic
)

var overshootNames = []string{"bounded", "hard", "optimistic"}

// ParseOvershoot implements llm.ParseOvershoot.
func ParseOvershoot(name string) (Overshoot, error) {
	i := slices.Index(overshootNames, name)
	if i < 0 {
		return 0, fmt.Errorf("unknown overshoot mode %q, must be one of: %s", name,
			strings.Join(overshootNames, ", "))
	}
	return Overshoot(i), nil
}

// String returns the name of the mode, as ParseOvershoot accepts it.
func (o Overshoot) String() string {
	if int(o) < len(overshootNames) {
		return overshootNames[o]
	}
	return fmt.Sprintf("overshoot %d", uint8(o))
}

// Exposure is the output that requests in flight can generate beyond their reservations.
// OvershootBounded limits it with a safety margin: the least output that an uncapped request
// reserves. The margin is part of an ordinary reservation, so it holds for any number of processes,
// and it is refunded at settlement.
const (
	// longOutput is the response length, in tokens, that the margins are sized for. It is also the
	// cap that OvershootHard adds, which is small enough for current models to accept.
	longOutput = 4096
	// warmSamples is how many responses end a cold start. The first to finish are the shortest.
	warmSamples = 8
	// During a cold start the margin is longOutput. Under a large limit it grows up to maxColdMargin,
	// as long as coldConcurrency requests still fit.
	maxColdMargin, coldConcurrency = 4 * longOutput, 16
	// probeOutput is the output whose cost gives the cost of one token, despite rounding.
	probeOutput = 1_000_000
)

// reservedUsage returns the usage that the request reserves of an account. Unlike the estimate, it
// can include a margin, which is never charged. Each account has its own margin, so that a small
// limit does not reduce the protection of a large one.
func (m *meter) reservedUsage(a *account) dialect.Usage {
	u, charge := m.estimate.Usage, &m.call.Provider.Charge
	switch mode := m.call.Overshoot; {
	case u.Requests == 0, !m.request.Cappable():
	case mode == OvershootHard:
		u.Output = cmp.Or(m.request.MaxOutput, m.addedCap.tokens)
	case a.upstream && charge.Keeps && charge.CapAhead && m.request.MaxOutput > 0:
		u.Output = m.request.MaxOutput
	case mode == OvershootOptimistic:
		u.Output = m.estimate.Typical
	default:
		u.Output = m.boundedOutput(a)
	}
	return u
}

// boundedOutput returns the output that OvershootBounded reserves.
func (m *meter) boundedOutput(a *account) int64 {
	capacity := m.outputWithin(a, dialect.Usage{}, sizeOf)
	output := max(m.estimate.Typical, m.margin(capacity))
	// The only request of an account takes a smaller margin if that is all that remains. Otherwise
	// the end of a limit could not be used.
	if a.status.Reservations+a.status.Waiting == 0 {
		fits := m.outputWithin(a, m.estimate.Usage, remainingOf)
		if fits >= max(m.estimate.Typical, 1) {
			output = min(output, fits)
		}
	}
	limit := m.request.MaxOutput
	if limit == 0 {
		return output
	}
	// Providers that weight output count the unweighted cap at admission. A cap above the limit says
	// nothing about the response, and reserving the whole limit for it would admit one request per
	// period.
	provider := m.call.Provider
	weight := max(provider.OutputWeight(m.family), 1)
	if counted := (limit + weight - 1) / weight; provider.Charge.CapAhead && counted <= capacity {
		output = max(output, counted)
	}
	return min(output, limit)
}

// margin returns the safety margin under limits that hold capacity output tokens. It is a fraction
// of a small limit, so that several requests fit.
func (m *meter) margin(capacity int64) int64 {
	if m.estimate.Samples >= warmSamples {
		return min(longOutput/2, capacity/4) // a long response uses twice its reservation
	}
	assumed := min(max(capacity/coldConcurrency, longOutput), maxColdMargin)
	return min(cmp.Or(m.call.Provider.Charge.Output, assumed), capacity/5*2)
}

// outputWithin returns the most output tokens that fit, with the input of u, into the given credits
// of each known limit of an account.
func (m *meter) outputWithin(
	a *account, u dialect.Usage, credits func(client.LimitStatus) budget.Credits,
) int64 {
	u.Output = 0
	input, probe := m.cost(a, u), m.cost(a, dialect.Usage{Output: probeOutput})
	fits := float64(math.MaxInt32)
	for _, l := range a.status.Limits {
		if cost := probe[l.Metric]; cost > 0 && sizeOf(l) > 0 && !l.Shadow {
			fits = min(fits, float64(int64(credits(l))-input[l.Metric])*probeOutput/float64(cost))
		}
	}
	return int64(max(fits, 0))
}

// sizeOf returns the most that a limit admits at once.
func sizeOf(l client.LimitStatus) budget.Credits { return cmp.Or(l.Burst, l.Amount) }

func remainingOf(l client.LimitStatus) budget.Credits { return l.Remaining }

// fit reduces an account's cost after it exceeded a limit, and reports whether it did. It does not
// if the excess is certain: an estimate is never a reason to reject a request.
func (m *meter) fit(a *account, excess *client.TooLargeError) bool {
	if excess.Metric == dialect.Requests && m.estimate.Requests > int64(excess.Amount) {
		return false // a batch has more items than the provider accepts
	}
	if m.call.Overshoot == OvershootHard && m.request.Cappable() &&
		m.cost(a, dialect.Usage{Output: m.request.MaxOutput})[excess.Metric] > int64(excess.Amount) {
		return false
	}
	// The limit may have been unknown or larger when the output was chosen.
	before := m.reservedUsage(a).Output
	a.status.Limits = a.limiter.Status().Limits
	if m.addCap() == nil && m.reservedUsage(a).Output < before {
		return m.estimateCost(a) == nil
	}
	return a.clamp(excess)
}
