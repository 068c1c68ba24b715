package keys

import (
	"cmp"
	"time"

	"github.com/leased-io/leased/budget"
)

// Override is an amount that replaces a limit's amount, for one key or for all keys, or a block of
// a whole key. Only its heap index ever changes, so snapshots share overrides.
type Override struct {
	budget string
	key    string // empty for all keys
	// lineage identifies the limit. It is 0 if the override blocks the whole key.
	lineage uint64
	// amount and burst were set for the period per, which is 0 for a concurrency limit. An amount of
	// 0 blocks. burst is 0 unless the amount was set on a token bucket.
	amount, burst budget.Credits
	per           time.Duration
	// until is when the override expires, or 0 if it lasts until it is cleared.
	until     budget.Instant
	heapIndex int // in Store.timers, if until is not 0
}

// NewOverride returns an override in the named budget. With only Key and Until, it blocks the key.
func NewOverride(budgetName string, item OverrideItem) *Override {
	return &Override{budget: budgetName, key: item.Key, lineage: item.Lineage, amount: item.Amount,
		burst: item.Burst, per: item.Per, until: item.Until}
}

// Budget returns the name of the override's budget.
func (o *Override) Budget() string { return o.budget }

// Key returns the override's key, or "" if it applies to all keys.
func (o *Override) Key() string { return o.key }

// Lineage returns the lineage of the override's limit, or 0 if it blocks the whole key.
func (o *Override) Lineage() uint64 { return o.lineage }

// Amount returns the amount as it was set. An amount of 0 blocks.
func (o *Override) Amount() budget.Credits { return o.amount }

// Burst returns the burst as it was set.
func (o *Override) Burst() budget.Credits { return o.burst }

// Until returns when the override expires, or 0 if it never does or o is nil.
func (o *Override) Until() budget.Instant {
	if o == nil {
		return 0
	}
	return o.until
}

// InForce reports whether o is not nil and has not expired by t.
func (o *Override) InForce(t budget.Instant) bool {
	return o != nil && (o.until == 0 || t < o.until)
}

// Resolve converts the override, which may have been set on a predecessor of l, to an amount of l.
func (o *Override) Resolve(l budget.Limit) budget.LimitAmount {
	return budget.LimitAmount{Per: o.per, Amount: o.amount, Burst: o.burst}.Resolve(l)
}

// Per returns the period that Amount was set for, or 0 if it has none.
func (o *Override) Per() time.Duration { return o.per }

// Before orders overrides by expiry, lineage, budget and key, for cow.Heap.
func (o *Override) Before(p *Override) bool {
	return cmp.Or(cmp.Compare(o.until, p.until), cmp.Compare(o.lineage, p.lineage),
		cmp.Compare(o.budget, p.budget), cmp.Compare(o.key, p.key)) < 0
}

// SetHeapIndex is for cow.Heap only.
func (o *Override) SetHeapIndex(i int) { o.heapIndex = i }
