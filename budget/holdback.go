package budget

// From cluster version 10 on, every tenant leaves a holdback in proportion to its own usage, as in
// the dynamic thresholds of shared-memory switches (Choudhury and Hahne). A tenant that has used
// little therefore finds credits, although no division expected it.

const (
	// A tenant leaves one credit for every holdbackDivisor that it has used, so a lone one gets 90 %.
	// Credits expire with a fixed window, so towards its end the divisor grows to finalDivisor.
	holdbackDivisor = 9
	finalDivisor    = 199
)

// Holdback returns how many of the left credits of an account must not be divided when the tenant r
// needs some. The window ends at end. Only the request's first credit must lie outside the
// holdback, because a request may be as large as the limit.
func (s *Sharing) Holdback(
	l Limit, t *Tenants, r *Tenant, need, left Credits, now, end Instant,
) Credits {
	// Tenants that have had the same for their weights must leave the same, or the lighter one would
	// take what the heavier one leaves.
	var own, sum Credits
	for _, other := range t.all(make([]*Tenant, 0, MaxTenants)) {
		scaled := r.Recent / Credits(s.weight(r)) * Credits(s.weight(other))
		own, sum = max(own, r.Recent, min(other.Recent, scaled)), sum+other.Recent
	}
	// Recent only approximates what still counts in a sliding window or a bucket, so it serves to
	// apportion the account's usage. It fades by less than half in a period.
	used := min(mulDiv(l.Capacity()-left, int64(own), int64(sum)), 2*own)
	percent, _ := portion(s.Guaranteed, r.Name)
	used -= percentOf(l.Capacity(), percent)
	held := mulDiv(used, int64(timeLeft(l, now, end)), int64(l.Span()))
	least := (used + (finalDivisor+1)/2) / finalDivisor // rounded, so that a limit of 100 keeps one
	held = min(max(held, least), used/holdbackDivisor) - max(0, need-1)
	return max(0, min(held, left-percentOf(l.Capacity(), s.Reserved)))
}

// WithoutHoldback returns the largest part of n available credits that leaves its own holdback.
func WithoutHoldback(n Credits) Credits { return n - n/(holdbackDivisor+1) }
