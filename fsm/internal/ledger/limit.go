package ledger

import (
	"cmp"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/fsm/internal/usage"
	"github.com/leased-io/leased/lease/parts"
)

// Limit is the state of one limit of a budget, from its creation until it is garbage-collected. A
// limit that is removed and created again is a new Limit with a new serial number.
type Limit struct {
	// Meter is the usage history's cache for this limit. The ledger never reads it.
	Meter usage.Meter

	ledger  *Ledger
	spec    budget.Limit // effective for keys without settings
	budget  string
	serial  uint64
	keyspec keySpec
	sharing *budget.Sharing // the budget's; nil if credits go to the first request
	// regional is the budget's setting. It is zero if the limit has retired.
	regional budget.Regional

	// window contains the ledger's time, unless the limit has retired.
	window budget.Window
	// phase is added to cluster time to find the window: see window_phase.go.
	phase time.Duration
	// table has the limit's accounts. It is nil before version 10, which has those below instead.
	table *lineageTable
	// edited is when the effective limit of many keys last changed.
	edited budget.Instant
	// inheritedUntil is when the last lease of an earlier limit with the same table ends.
	inheritedUntil budget.Instant
	// reservedUntil is when its last reservation can no longer be settled.
	reservedUntil budget.Instant

	// accounts is the table of window, and past[i] that of the window i+1 before it. An account that
	// outlives its window (Lasts) is only in the table of the window of its last request. Other
	// accounts are in the table of each window with a request.
	accounts *table
	past     []*table
	// droppedUntil is the end of the last window whose accounts were reclaimed, or 0.
	droppedUntil budget.Instant
	// writtenOff is the part of the window's leased credits that can no longer be returned, and so
	// counts as spent.
	writtenOff budget.Credits
	// timedUntil is the latest expiry of any timed lease that the limit has granted, or 0.
	timedUntil budget.Instant
	// extendedUntil is the same for the extended leases of an aligned limit.
	extendedUntil budget.Instant

	// closedUntil is when the grants of an earlier limit of the same name, or of a lost cluster, stop
	// counting. A window that begins before it grants nothing. It is 0 once a later window has begun.
	closedUntil budget.Instant
	// lostLeasesEnd is when the lost leases that keep the limit closed expire, or 0.
	lostLeasesEnd budget.Instant
	// created is when the limit was created, or 0 if that was before version 3.
	created budget.Instant
	// predecessors are the retired limits whose charges this one counts.
	predecessors []predecessor
	// sharesUsage marks a limit from before Rules.NamedAccounts whose keys count the usage of other
	// keys. It keeps that rule until it is replaced.
	sharesUsage bool
	// retirement is nil while the limit is active.
	retirement *retirement

	// rateHistory has the earlier rates of a token bucket, oldest first: at most maxRateHistory. The
	// slice is immutable, because plans and copies of the limit share it.
	rateHistory []budget.Pace
	rates       keyRates
	// networks has the earlier rates of networks. It is nil if no account needs any.
	networks *networkLog
	// defaultOverride is the override for all keys, or nil. If it is set, spec includes it, and
	// definition is the limit as the budget defines it.
	defaultOverride *keys.Override
	definition      budget.Limit
	// settings is the budget's key table, or nil if the limit has retired. Its overrides refer to the
	// limit by lineage: the serial number of the first limit in the chain that passed them on.
	settings *keys.Table
	lineage  uint64
	// plans is by name, and immutable. It may lack plans that have no amount for the limit.
	plans map[string]planLimit
	// asOf is 0, except in a read-only copy, which ignores the overrides that have expired by then.
	asOf budget.Instant
	// requestAmount is 0, except while a request with its own amount is decided: request_amount.go.
	requestAmount budget.Credits

	// debts is by key. If debtsShared is set, a snapshot may be reading the map.
	debts       map[string]debt
	debtsShared bool
	// offsets is the ledger's table, or nil if no account of the limit was ever credited.
	offsets *offsetTable

	// parts has the limit's leases of parts. load is what they and those of retired limits take from
	// its accounts. It is nil if there are none, or if the limit has retired.
	parts parts.Table
	load  *partsLoad

	directWrites uint64 // counts the writes of direct decisions: see cachedAccount
	heapIndex    int    // in Ledger.aligned or Ledger.unaligned
	counters     counters
	alignment
	limitMemory
}

// keySpec says how a budget builds its keys. It is fixed for the life of a limit.
type keySpec struct {
	keyed    bool
	text     string // budget.Budget.Template
	template budget.Template
}

func keySpecOf(b budget.Budget) keySpec { return keySpec{b.Keyed, b.Template, b.KeyTemplate()} }

// matches reports whether b builds the same keys.
func (k *keySpec) matches(b budget.Budget) bool {
	return b.SameKeys(budget.Budget{Keyed: k.keyed, Template: k.text})
}

// KeyTemplate reports whether the limit's accounts have keys, and whether its budget defines a
// custom template for them. It also returns the effective template, which is read-only.
func (l *Limit) KeyTemplate() (keyed, custom bool, t *budget.Template) {
	return l.keyspec.keyed, l.keyspec.text != "", &l.keyspec.template
}

// Spec returns the effective limit of keys without settings.
func (l *Limit) Spec() budget.Limit { return l.spec }

// Serial returns the limit's serial number.
func (l *Limit) Serial() uint64 { return l.serial }

// Budget returns the name of the limit's budget.
func (l *Limit) Budget() string { return l.budget }

// Created returns when the limit was created, or 0 if that was before cluster version 3.
func (l *Limit) Created() budget.Instant { return l.created }

// Retired reports whether the limit was removed, and exists only for its outstanding leases.
func (l *Limit) Retired() bool { return l.retirement != nil }

// Sharing returns how the limit is divided among tenants, or nil if it is not.
func (l *Limit) Sharing() *budget.Sharing { return l.sharing }

// now returns cluster time.
func (l *Limit) now() budget.Instant { return l.ledger.now }

// viewAt returns the limit as it will be at t, which is not in the past. It changes nothing: if the
// limit differs by then, the result is a copy.
func (l *Limit) viewAt(t budget.Instant) *Limit {
	expired := l.mayHaveExpiredOverride(t)
	if l.spec.Align != "" {
		if expired {
			l = l.withoutExpiredOverrides(t)
		}
		return l.alignedViewAt(t)
	}
	if t < l.windowEnd() && !expired {
		return l
	} else if expired {
		l = l.withoutExpiredOverrides(t)
	}
	rolled := *l
	if t >= l.windowEnd() {
		rolled.roll(t)
	}
	return &rolled
}

// fastViewAt is viewAt, except that it makes no copy while no override in the cluster has expired.
func (l *Limit) fastViewAt(t budget.Instant) *Limit {
	next := l.ledger.keys.NextExpiring().Until()
	if t <= l.now() || l.spec.Align == "" && t < l.windowEnd() && (next == 0 || t < next) {
		return l
	}
	return l.viewAt(t)
}

// Before orders limits by the end of their windows, and then by age. It implements cow.HeapItem.
func (l *Limit) Before(other *Limit) bool {
	return cmp.Or(cmp.Compare(l.windowEnd(), other.windowEnd()),
		cmp.Compare(l.serial, other.serial)) < 0
}

// SetHeapIndex implements cow.HeapItem.
func (l *Limit) SetHeapIndex(i int) { l.heapIndex = i }
