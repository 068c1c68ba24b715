package parts

import (
	"math/big"
	"slices"

	"github.com/leased-io/leased/budget"
)

// target returns how many parts the session in row i should hold. All leases of rows are live.
func (t Table) target(i int, terms Terms, now budget.Instant) budget.Credits {
	own := t.Sessions[i].Lease
	if own.Size > 0 && own.Period != terms.Period {
		return 0
	}
	// A silent session can neither release nor take parts, so the others divide the rest.
	total, renewable := terms.Max, terms.Max
	needs, extras := make([]budget.Credits, len(t.Sessions)), make([]budget.Credits, len(t.Sessions))
	deferred, upFront := make([]budget.Credits, len(t.Sessions)), saturatedNeed(terms.Max)
	for j, row := range t.Sessions {
		if now < row.SilentAt {
			needs[j], extras[j] = row.Need, row.Want-row.Need
			if row.Need >= terms.Max {
				needs[j], deferred[j] = upFront, row.Need-upFront
			}
		} else {
			total = max(0, total-row.Lease.Size)
		}
		if j != i && row.Max <= terms.Max {
			renewable = max(0, renewable-row.Lease.Size)
		}
	}
	divideFairly(divideFairly(divideFairly(total, needs), deferred), extras)
	share := needs[i] + deferred[i] + extras[i]
	// Shares from different instants may add up to more than Max. After Max was lowered, the sessions
	// may hold that many, and must not all renew them.
	if own.Size > renewable {
		return min(share, renewable)
	}
	return share
}

// saturatedNeed returns how many parts a session that needs all of them gets on equal terms with
// the others: half, less the headroom that random arrivals need to be served from the other half.
// Without that headroom, 12 of 25 parts would reject 12 % of a demand of 10 per period.
func saturatedNeed(maxParts budget.Credits) budget.Credits {
	headroom := 2 * budget.Credits(new(big.Int).Sqrt(big.NewInt(int64(maxParts))).Int64())
	return min(maxParts, max(1, maxParts/10, maxParts/2-headroom))
}

// divideFairly replaces each demand with its max-min fair share of total, and returns what is left.
// The first unsatisfied demands get the remainder of the division, so equal inputs move no part.
func divideFairly(total budget.Credits, demands []budget.Credits) budget.Credits {
	unsatisfied := slices.Clone(demands)
	slices.Sort(unsatisfied)
	for len(unsatisfied) > 0 && unsatisfied[0] <= total/budget.Credits(len(unsatisfied)) {
		total, unsatisfied = total-unsatisfied[0], unsatisfied[1:]
	}
	n := budget.Credits(len(unsatisfied))
	if n == 0 {
		return total
	}
	level, remainder := total/n, total%n
	for i, demand := range demands {
		if demand > level {
			extra := min(1, remainder)
			demands[i], remainder = level+extra, remainder-extra
		}
	}
	return 0
}
