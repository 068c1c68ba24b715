package budget

import "slices"

// Plans are validated against the limits as they are submitted. Adopt then gives a blocked token
// bucket its old rate and burst, which may allow less than a plan asks for: see MaxFillRatio.

// FitBlocked returns the result b of Adopt with the burst of each blocked token bucket raised just
// enough for its plans. The rate stays the same, so blocking a bucket never refills it faster.
func (b Budget) FitBlocked() Budget {
	b.Limits = slices.Clone(b.Limits)
	for _, p := range b.Plans {
		for _, a := range p.Limits {
			i, exceeds := b.exceedsBlocked(a)
			if !exceeds {
				continue
			}
			l := b.Limits[i]
			least := scale(max(1, a.Burst), int64(l.Amount), int64(a.Amount)*MaxFillRatio) + 1
			l.Burst = min(max(l.Burst, least), MaxAmount)
			b.Limits[i] = l.row().adopt(l, b.Limits[i])
		}
	}
	return b
}

// ClampPlans returns the canonical budget b with each plan amount that exceeds a blocked token
// bucket replaced by the amount that is in force for it. Cluster version 7 stored such budgets.
func (b Budget) ClampPlans() Budget {
	b.Plans = slices.Clone(b.Plans)
	for n, p := range b.Plans {
		b.Plans[n].Limits = slices.Clone(p.Limits)
		for j, a := range p.Limits {
			if i, exceeds := b.exceedsBlocked(a); exceeds {
				inForce := a.Resolve(b.Limits[i])
				if a.Burst == 0 {
					inForce.Burst = 0
				}
				b.Plans[n].Limits[j] = inForce
			}
		}
	}
	return b
}

// exceedsBlocked reports whether a names a blocked token bucket, and takes longer to fill than that
// bucket allows. It returns the index of the limit.
func (b Budget) exceedsBlocked(a LimitAmount) (i int, exceeds bool) {
	i, problem := a.find(b.Limits)
	if problem != nil || a.Amount < 1 || a.Amount > MaxAmount || a.Burst < 0 || a.Burst > MaxAmount {
		return i, false
	}
	l := b.Limits[i]
	return i, l.Blocked && l.Refills() && l == l.canonical() && l.Validate() == nil &&
		(a.Amount < l.minAmount() || a.Burst > l.maxBurst(a.Amount))
}
