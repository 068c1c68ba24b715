package lease

import (
	"slices"

	"github.com/leased-io/leased/budget"
)

const (
	// maxOwnSpends bounds ownUsage. A holder that spends more often also gets more responses.
	maxOwnSpends = 8
	// The cluster frees a sliding window's credits up to a lateShare-th of the period late.
	lateShare = 64
)

// ownUsage is what the holder has spent of a sliding window. It adds to Quota.Remaining what the
// window has freed of that since the last response. No admission depends on it.
type ownUsage struct {
	counted []ownSpend // ordered by until
	freed   budget.Credits
}

type ownSpend struct {
	until int64 // the Reading.Mono from which it no longer counts
	n     budget.Credits
}

// noteOwnSpend notes that n credits were spent by a Reading.Mono. It omits limits whose credits can
// come back in another way: as a refund, or to a region's parts.
func (l *limitState) noteOwnSpend(at int64, n budget.Credits) {
	if !l.timed || l.refills || l.reserves || l.parts != nil || n == 0 {
		return
	}
	u, next := &l.own, ownSpend{after(at, l.limit.Per+l.limit.Per/lateShare), n}
	if u.advance(at); len(u.counted) < maxOwnSpends {
		u.counted = append(u.counted, next)
		return
	}
	last := &u.counted[maxOwnSpends-1]
	last.until, last.n = max(last.until, next.until), min(last.n+n, budget.MaxAmount)
}

// advance frees the spends that no longer count at a Reading.Mono.
func (u *ownUsage) advance(now int64) {
	for len(u.counted) > 0 && u.counted[0].until <= now {
		u.freed = min(u.freed+u.counted[0].n, budget.MaxAmount)
		u.counted = slices.Delete(u.counted, 0, 1)
	}
}

// freedOf returns how many of the used credits of the last response have been freed by now. The
// cluster may have freed a spend just before the holder does, so the others must still fit.
func (u *ownUsage) freedOf(used budget.Credits, now int64) budget.Credits {
	if u.advance(now); u.freed == 0 {
		return 0
	}
	for _, s := range u.counted {
		used -= s.n
	}
	return max(0, min(u.freed, used))
}
