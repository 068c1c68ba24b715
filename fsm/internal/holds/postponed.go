package holds

import (
	"slices"

	"github.com/leased-io/leased/core/budget"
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

// Postpone stores a charge.
func (t *Table) Postpone(c Charge) {
	if len(t.postponed) < maxPostponed {
		t.postponed = append(t.postponed, c)
	}
}

// RetryPostponed calls apply for each charge, oldest first, and removes those that are done.
func (t *Table) RetryPostponed(apply func(Charge) (done bool)) {
	t.postponed = slices.DeleteFunc(t.postponed, apply)
}
