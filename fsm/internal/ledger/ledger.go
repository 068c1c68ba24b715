package ledger

import (
	"cmp"
	"math"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/accounttable"
	"github.com/leased-io/leased/fsm/internal/calendar"
	"github.com/leased-io/leased/fsm/internal/cow"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/internal/compaction"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// Ledger holds the limits of all budgets, including retired ones. It is not safe for concurrent
// use.
type Ledger struct {
	now      budget.Instant // cluster time
	rules    Rules
	readOnly bool // see SetReadOnly
	// usesAccounts says that new limits have the accounts of version 10: see UseAccounts.
	usesAccounts bool

	// These fields are those of Config.
	calendar    *calendar.Calendar
	keys        *keys.Store
	lastLimit   *uint64
	lastLease   *lease.ID
	origin      func() *Origin
	maxAccounts func() int
	compaction  *compaction.Bounds
	emit        func(trace.Event)
	freed       func(limit uint64, key string)
	violation   func(invariant, detail string) string

	// limits indexes all limits by serial number. byBudget lists the active limits of each budget, in
	// the budget's order. Each active limit is also in one of two heaps, ordered by the end of its
	// window.
	limits      map[uint64]*Limit
	byBudget    map[string][]*Limit
	aligned     cow.Heap[*Limit] // windows follow the calendar
	unaligned   cow.Heap[*Limit]
	expiryEpoch uint64 // see ExpiryEpoch

	// accounts is the number of accounts in active tables. sampledAccounts counts those with a
	// recorded creator, by client.
	accounts        int
	sampledAccounts map[uint64]int
	// bytes is the estimated memory of all accounts, and memory divides it by budget name. changed
	// lists the limits to recount. See capacity.go.
	capacity, bytes, excess int64
	memory                  map[string]*budgetMemory
	changed                 []*Limit
	sweep                   Sweep
	// sweeps orders the tables that have accounts by their next pass. Totals sums up their debts and
	// credits.
	sweeps cow.Heap[*lineageTable]
	totals accounttable.Totals
	// restoredTables has the tables by ID while a snapshot is read.
	restoredTables map[uint64]*lineageTable
	spare          accounttable.Row // memory for an account that is being written

	// retired orders the retired limits by their next GC time, and retiredByName by serial number.
	retired       cow.Heap[*retirement]
	retiredByName map[limitName][]*Limit
	// tombstones maps a name to the instant until which the grants of removed limits count. Each is
	// after now, and none is before purgeAt.
	tombstones map[limitName]budget.Instant
	purgeAt    budget.Instant

	// withParts lists each budget's limits with a table of parts, including retired ones, by serial
	// number. The slices are immutable.
	withParts map[string][]*Limit

	debtCount  int // the number of accounts with a debt
	debtTimers debtTimers
	// dueOverspend is empty except between Expire and RepayOverspend.
	dueOverspend []accountID
	offsets      offsetTable
	leaseSizes   map[string]*LeaseSizes // by metric; not replicated
}

// Config connects a Ledger to the state machine that contains it. Emit may be nil.
type Config struct {
	// Calendar defines the windows of aligned limits.
	Calendar *calendar.Calendar
	// Keys has the timers of overrides. The ledger adds those of overrides for all keys.
	Keys *keys.Store
	// LastLimit and LastLease are the latest serial numbers. The ledger increments them.
	LastLimit *uint64
	LastLease *lease.ID
	// Origin describes the cluster that this one was restored from, or returns nil.
	Origin func() *Origin
	// MaxAccounts returns the maximum number of accounts. SetCapacity limits their memory.
	MaxAccounts func() int
	// Compaction bounds the timed charges of an account. Nil means compaction.Default.
	Compaction *compaction.Bounds
	// Emit records a trace event.
	Emit func(trace.Event)
	// Freed reports that an account may have more credits than before.
	Freed func(limit uint64, key string)
	// Violation returns the message with which the ledger panics if an invariant is broken.
	Violation func(invariant, detail string) string
}

// Rules selects the behaviour that differs between cluster versions. Each field corresponds to the
// feature of the same name in package fsm. The zero value has the rules of version 1.
// Rules do not gate requests: the caller must leave out what its version lacks, such as Ask.TTL
// without TimedLeases.
type Rules struct {
	RetiredLimits, RetryGuess, SpentReports, AccountQuotas, SteadySharing       bool
	Generations, DebtExpiry, StagedRestore, OverflowCheck, TimedLeases          bool
	KeySettings, BoundedClosure, BucketBaselines, CarriedCredits, BucketRepairs bool
	DeferredDrain, IdleCredits, InheritedRetries, UnkeyedCredits                bool
	WindowPhases, NamedAccounts, ResizedBuckets, ReservedParts                  bool
	RekeyedCredits, InheritedRates, PacedBuckets, CompactCharges                bool
	RecordedAmounts, FirstPeriodDemand, SmoothedDemand                          bool
	// These have no feature: they are set from version 10.
	BlocksOutrankOverrides, ConservativeResizes, DormantSettings bool
}

// never is an instant after all others.
const never = budget.Instant(math.MaxInt64)

// New returns an empty ledger at time 0, with the zero Rules.
func New(c Config) *Ledger {
	return &Ledger{
		calendar: c.Calendar, keys: c.Keys, lastLimit: c.LastLimit, lastLease: c.LastLease,
		origin: c.Origin, maxAccounts: c.MaxAccounts, emit: c.Emit, freed: c.Freed,
		violation: c.Violation, compaction: cmp.Or(c.Compaction, &compaction.Default),

		limits:          map[uint64]*Limit{},
		byBudget:        map[string][]*Limit{},
		expiryEpoch:     1,
		sampledAccounts: map[uint64]int{},
		memory:          map[string]*budgetMemory{},
		retiredByName:   map[limitName][]*Limit{},
		tombstones:      map[limitName]budget.Instant{},
		withParts:       map[string][]*Limit{},
		restoredTables:  map[uint64]*lineageTable{},
		purgeAt:         never,
		leaseSizes:      map[string]*LeaseSizes{},
	}
}

// SetRules applies the rules of a later cluster version, and migrates the state to them.
func (ld *Ledger) SetRules(r Rules) {
	if !ld.rules.DebtExpiry && r.DebtExpiry {
		ld.startDebtExpiry()
	}
	if !ld.rules.BucketRepairs && r.BucketRepairs {
		ld.repairBuckets()
	}
	if !ld.rules.DeferredDrain && r.DeferredDrain {
		ld.upgradeDrains()
	}
	if !ld.rules.NamedAccounts && r.NamedAccounts {
		for _, l := range ld.limits { // in any order
			l.sharesUsage = l.countsOtherKeys()
		}
	}
	ld.rules = r
}

// Roll advances cluster time to now, and moves each limit whose window has ended into the current
// one (R4). Limits roll in the order of their window ends, and then by age. The caller advances the
// calendar first. Afterwards it calls Expire, and ends the overrides whose timers in Config.Keys
// are due, with Limit.ClearOverride or ChangeKey.
func (ld *Ledger) Roll(now budget.Instant) {
	ld.now = now
	for len(ld.unaligned) > 0 && ld.unaligned[0].windowEnd() <= now {
		l := ld.unaligned[0]
		l.keepClosedDuringRestore()
		l.releaseAccounts(l.roll(now))
		ld.accounts += l.accounts.len() // see unfilledBuckets
		l.reclaimAfterRoll()
		l.expireParts()
		ld.expiryEpoch++
		ld.unaligned.Fix(0)
		l.emitRoll()
	}
	ld.rollAligned()
}

// Expire removes the debts, credit offsets, tombstones and retired limits that have expired, and
// returns those limits. It leaves debts and offsets beyond the first batch of each to later calls.
func (ld *Ledger) Expire(batch int) map[uint64]*Limit {
	ld.expireDebts(batch)
	ld.expireOffsets(batch)
	if ld.purgeAt <= ld.now {
		ld.purgeTombstones()
	}
	return ld.gcRetired()
}

// Limit returns the limit with a serial number, which may have retired, or nil.
func (ld *Ledger) Limit(serial uint64) *Limit { return ld.limits[serial] }

// ExpiryEpoch returns a positive counter that grows whenever a window or a limit ends. While it is
// constant, no lease of credits becomes obsolete.
func (ld *Ledger) ExpiryEpoch() uint64 { return ld.expiryEpoch }

// Counts are the sizes of the ledger's tables.
type Counts struct {
	Limits, Retired, Tombstones int // Limits counts the active ones
	Accounts, Debts, Offsets    int // Accounts counts those that affect a decision
	// Owing and Credited count the accounts with a debt and with unspent credits. From version 10 on
	// they replace Debts and Offsets, which had their own tables.
	Owing, Credited int
}

// Counts returns the sizes of the ledger's tables.
func (ld *Ledger) Counts() Counts {
	return Counts{Limits: len(ld.limits) - len(ld.retired), Retired: len(ld.retired),
		Tombstones: len(ld.tombstones), Accounts: ld.accounts, Debts: ld.debtCount,
		Offsets: len(ld.offsets.byAccount), Owing: ld.totals.Debts, Credited: ld.totals.Credited}
}
