package holds

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/spend"
)

// maxPostponed bounds the postponed charges. Further ones count only in the current window.
const maxPostponed = 1 << 15

// Charge is spend that belongs to a calendar window which has not begun yet. The calendar clock
// stops while the cluster has no leader, and needs a minute to catch up.
type Charge struct {
	Account spend.Account   `cbor:"1,keyasint"`
	Limit   uint64          `cbor:"2,keyasint"` // the serial number
	Wall    budget.Calendar `cbor:"3,keyasint"`
	Amount  budget.Credits  `cbor:"4,keyasint"`
}

// mergesWith reports whether two charges are for one account, limit and minute, and so one window.
func (c Charge) mergesWith(o Charge) bool {
	const minute = budget.Calendar(time.Minute)
	a, b := c.Account, o.Account
	return c.Limit == o.Limit && c.Wall/minute == o.Wall/minute && a.Budget == b.Budget &&
		a.Key == b.Key && slices.Equal(a.Labels, b.Labels)
}

// Postpone stores a charge.
func (t *Table) Postpone(c Charge) {
	if i := slices.IndexFunc(t.postponed, c.mergesWith); i >= 0 {
		t.postponed[i].Amount = min(t.postponed[i].Amount+c.Amount, budget.MaxAmount)
	} else if len(t.postponed) < maxPostponed {
		t.postponed = append(t.postponed, c)
	}
}

// RetryPostponed calls apply for each charge, oldest first, and removes those that are done.
func (t *Table) RetryPostponed(apply func(Charge) (done bool)) {
	t.postponed = slices.DeleteFunc(t.postponed, apply)
}

// HasEarly reports whether a hold of the account has an early lease.
func (t *Table) HasEarly(a AccountKey) bool { return t.early[a] > 0 }

func (t *Table) countEarly(h *Hold, change int) {
	if !slices.ContainsFunc(h.Leases, func(l Lease) bool { return l.Early }) {
		return
	}
	for _, target := range h.Targets {
		if t.early[target.Account] += change; t.early[target.Account] == 0 {
			delete(t.early, target.Account)
		}
	}
}
