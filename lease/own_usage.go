package lease

import (
	"slices"

	"github.com/leased-io/leased/budget"
)

const (
	// maxOwnSpends bounds ownUsage. A holder that spends more often relies on its frequent responses.
	maxOwnSpends = 8
	// The cluster frees a sliding window's credits up to a lateShare-th of the period late.
	lateShare = 64
)

// ownUsage is what the holder has spent of a sliding window. If that is all of the account's usage,
// Quota.Remaining includes what was freed since the last response. No admission depends on it.
type ownUsage struct {
	counted []ownSpend     // ordered by until
	freed   budget.Credits // since the last response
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
	u := &l.own
	u.advance(at)
	if len(u.counted) < maxOwnSpends {
		u.counted = append(u.counted, ownSpend{after(at, l.limit.Per+l.limit.Per/lateShare), n})
	}
}

// advance frees the spends that no longer count at a Reading.Mono.
func (u *ownUsage) advance(now int64) {
	for len(u.counted) > 0 && u.counted[0].until <= now {
		u.freed = min(u.freed+u.counted[0].n, budget.MaxAmount)
		u.counted = slices.Delete(u.counted, 0, 1)
	}
}

// freedOf returns how many of the account's used credits have been freed by now, or 0 if some of
// them are not the holder's. The last response may have omitted a spend that was about to be freed.
func (u *ownUsage) freedOf(used budget.Credits, now int64) budget.Credits {
	u.advance(now)
	for _, s := range u.counted {
		used -= s.n
	}
	if used > u.freed {
		return 0
	}
	return max(0, used)
}
