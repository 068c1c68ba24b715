// Package backup defines the ledger of a backup: the credits, debts, window phases, usage history
// and audit log that a cluster exports and a restored cluster imports. The state machine, the wire
// protocol and the backup file share these types, and the last two share their JSON form. The
// package is pure.
package backup

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// MaxWindowTime bounds the time from which a restored cluster counts its fixed windows, so that no
// wall clock can make it overflow.
const MaxWindowTime = 100 * 365 * 24 * time.Hour

// Ledger has all of a cluster's accounting records, or one page of them.
type Ledger struct {
	// Until is the wall time up to which History is complete, apart from Gaps. It is 0 if the cluster
	// has exported no history.
	Until UnixMillis `json:"until,omitempty" cbor:"1,keyasint,omitempty"`
	// Credits has what is unspent of the credits of long fixed windows. A credit that cancels usage
	// needs no record, because a backup has the net usage.
	Credits []Balance `json:"credits,omitempty" cbor:"2,keyasint,omitempty"`
	// Debts has the debts on long limits.
	Debts []Balance `json:"debts,omitempty" cbor:"3,keyasint,omitempty"`
	// CreditIDs has the idempotency ids of resets and credits, the oldest first.
	CreditIDs []CreditID `json:"credit_ids,omitempty" cbor:"4,keyasint,omitempty"`
	// History is in order of budget and day.
	History []History `json:"history,omitempty" cbor:"5,keyasint,omitempty"`
	// Gaps has the periods that History lacks.
	Gaps []Gap `json:"gaps,omitempty" cbor:"6,keyasint,omitempty"`
	// Audit is in order of ID.
	Audit []AuditRecord `json:"audit,omitempty" cbor:"7,keyasint,omitempty"`
	// Phases has the fixed windows with their own phase. It requires cluster version 9.
	Phases []Phase `json:"phases,omitempty" cbor:"8,keyasint,omitempty"`
}

// Page is one page of an export.
type Page struct {
	Ledger Ledger `json:"ledger"`
	// Usage has the accounts that were reset or credited during the export. It replaces what was read
	// of them earlier, as do the balances of the same page. An account without usage has no charges.
	Usage []Usage `json:"usage,omitempty"`
}

// Usage is what one key has used of a long limit.
type Usage struct {
	Budget string `json:"budget"`
	budget.CarriedUsage
}

// Len returns the number of records.
func (l Ledger) Len() int {
	return len(l.Credits) + len(l.Debts) + len(l.CreditIDs) + len(l.History) + len(l.Gaps) +
		len(l.Audit) + len(l.Phases)
}

// IsZero reports whether the ledger has nothing to restore.
func (l Ledger) IsZero() bool { return l.Until == 0 && l.Len() == 0 }

// Append adds the next page of an export. Call Normalize after the last one.
func (l *Ledger) Append(page Ledger) {
	l.Until = cmp.Or(l.Until, page.Until)
	l.Credits = append(l.Credits, page.Credits...)
	l.Debts = append(l.Debts, page.Debts...)
	l.CreditIDs = append(l.CreditIDs, page.CreditIDs...)
	l.History = append(l.History, page.History...)
	l.Gaps = append(l.Gaps, page.Gaps...)
	l.Audit = append(l.Audit, page.Audit...)
	l.Phases = append(l.Phases, page.Phases...)
}

// Normalize sorts the records, keeps the last balance of each account, and drops balances of 0.
func (l *Ledger) Normalize() {
	isZero := func(b Balance) bool { return b.N == 0 }
	l.Credits = slices.DeleteFunc(SortLatest(l.Credits, Balance.Compare), isZero)
	l.Debts = slices.DeleteFunc(SortLatest(l.Debts, Balance.Compare), isZero)
	l.Audit = SortLatest(l.Audit, func(a, b AuditRecord) int { return cmp.Compare(a.ID, b.ID) })
}

// SortLatest returns the records in order. Of records that compare equal, it keeps the last one.
func SortLatest[T any](records []T, compare func(a, b T) int) []T {
	return SortLatestInPlace(slices.Clone(records), compare)
}

// SortLatestInPlace is SortLatest without a copy. It returns a prefix of records.
func SortLatestInPlace[T any](records []T, compare func(a, b T) int) []T {
	if len(records) == 0 {
		return nil
	}
	order := make([]int, len(records)) // faster than a stable sort of large elements
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(i, j int) int {
		return cmp.Or(compare(records[i], records[j]), j-i)
	})
	for start := range order { // rotate each cycle of the permutation
		first, i := records[start], start
		for order[i] != start {
			next := order[i]
			records[i], order[i] = records[next], i
			i = next
		}
		records[i], order[i] = first, i
	}
	return slices.CompactFunc(records, func(a, b T) bool { return compare(a, b) == 0 })
}

// Validate returns the first field that is out of its range, whatever the budgets are.
func (l Ledger) Validate() error {
	for i := 1; i < len(l.Audit); i++ {
		if id, before := l.Audit[i].ID, l.Audit[i-1].ID; id <= before {
			return fmt.Errorf("audit[%d].id: is %d, must be greater than %d", i, id, before)
		}
	}
	return cmp.Or(l.Until.validate("until"),
		validateAll("credits", l.Credits), validateAll("debts", l.Debts),
		validateAll("credit_ids", l.CreditIDs), validateAll("history", l.History),
		validateAll("gaps", l.Gaps), validateAll("audit", l.Audit), validateAll("phases", l.Phases))
}

func validateAll[T interface{ Validate() error }](name string, list []T) error {
	for i, r := range list {
		if err := r.Validate(); err != nil {
			return fmt.Errorf("%s[%d]: %w", name, i, err)
		}
	}
	return nil
}

// inRange returns an error unless n is in least..most.
func inRange[T ~int | ~int32 | ~int64 | ~uint64](field string, n, least, most T) error {
	if n >= least && n <= most {
		return nil
	}
	return &budget.FieldError{Field: field, Value: fmt.Sprintf("%d", n),
		Allowed: fmt.Sprintf("%d..%d", least, most)}
}
