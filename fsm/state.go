package fsm

import (
	"encoding/hex"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm/internal/audit"
	"github.com/leased-io/leased/fsm/internal/batches"
	"github.com/leased-io/leased/fsm/internal/calendar"
	"github.com/leased-io/leased/fsm/internal/demand"
	"github.com/leased-io/leased/fsm/internal/holds"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/fsm/internal/objectowners"
	"github.com/leased-io/leased/fsm/internal/unreplicated"
	"github.com/leased-io/leased/fsm/internal/usage"
	"github.com/leased-io/leased/fsm/internal/virtualkeys"
	"github.com/leased-io/leased/internal/compaction"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// State is the whole replicated state. Only Apply and FSM.Recover change it. It is not safe for
// concurrent use: FSM guards it with a lock.
type State struct {
	// t is cluster time, 0..MaxStamp. It never decreases (R4).
	t budget.Instant
	// epoch is the open epoch: the raft term of the entry that opened it, or 0 before the first (R3).
	epoch uint64
	// index and term identify the last applied entry. Indexes increase, and terms never decrease.
	index, term uint64
	// entries counts the applied entries. It is at most index, since raft has entries of its own.
	entries uint64
	// digest is the running hash of all results. digestRecord is the input of the latest hash; the
	// next entry reuses the buffer.
	digest       [digestSize]byte
	digestRecord []byte
	digestAnswer direct.Answer // scratch space for decoding the answers of direct decisions
	// last holds the most recently issued serial numbers. No number is issued twice.
	last Counters

	// version is the active cluster version, 1..LatestVersion. It only increases.
	version Version
	// cluster is the cluster ID. It is empty before version 2, and never changes once it is set.
	cluster string
	// origin is set if this cluster was restored from a backup.
	origin *origin
	// recovered is set if this cluster was rebuilt from one member of another one. It is read-only.
	recovered *RecoveryPoint
	// upload and journal prepare a RestoreBackup. unusedUntil is the time of the last entry before
	// which the cluster never had a budget, or 0 if that was before version 10.
	upload      upload
	journal     spendJournal
	unusedUntil budget.Instant
	// err is the reason why the state has stopped applying entries, or nil.
	err error

	// budgets maps names to budgets. children maps the name of each parent budget to the sorted names
	// of its direct children.
	budgets  map[string]*policy
	children map[string][]string

	// ledger holds the limits of all budgets, and their accounts.
	ledger *ledger.Ledger
	// accountMemory is the value of the last SetCapacity, or 0.
	accountMemory int64
	// keys holds the state that the key tables of all budgets share, and the timers of all overrides.
	keys keys.Store

	// sessions indexes the sessions by ID. lru orders them, least recently used first.
	sessions map[lease.SessionID]*session
	lru      sessionLRU
	// clients counts the sessions of each identified client: see countSession.
	clients map[uint64]int
	// childSessions indexes the IDs of child sessions by parent and serial number.
	childSessions map[lease.SessionID]map[uint64]lease.SessionID
	// expiryBacklog is true if expired sessions remain for the next entry: see expireSessions.
	expiryBacklog bool
	// batches holds the sessions' unconfirmed batches of direct decisions.
	batches batches.Store

	reservations reservations
	holds        holds.Table // of the spend ledger
	access       accessItem  // clients and their permissions
	virtualKeys  virtualkeys.Table
	// objectSecrets is replaced, never modified, so snapshots and readers share it.
	objectSecrets []access.ObjectSecret
	objectOwners  objectowners.Table

	demand   demand.Table // the recent requests in shadow mode
	receipts receiptTable // the results of recent Credit commands

	calendar calendar.Calendar
	audit    audit.Log
	usage    usage.Store

	leaseholders leaseholderIndex // not in snapshots

	// The fields below describe the entry being applied, and are valid until the next Apply.

	sink      trace.Sink       // receives the trace events; nil disables tracing
	events    []trace.Event    // buffered, because the entry's KindEntry is written first
	audited   []AuditRecord    // the changes that the entry made
	upgraded  bool             // the entry raised the version
	converted bool             // it did so in a cluster that was not new
	revised   []string         // budgets that were changed or deleted
	returnBuf []budget.Credits // scratch buffer for applyReturns, reused by each Acquire
	decider   decider          // scratch buffers, reused by each Decide
	// freed lists the accounts that credits were returned to, and low those that direct decisions have
	// left low.
	freed, low []unreplicated.AccountID
	reset      []unreplicated.AccountID // the accounts whose leases a reset recalls
	// leapAnnounced and leapApplied say that the entry has announced or applied a calendar leap.
	leapAnnounced, leapApplied bool
	// successor is set if the entry has restored a backup. FSM then replaces this state with it.
	successor *State

	bounds     bounds
	compaction compaction.Bounds
}

// Bounds of the replicated tables. A command that would exceed one of them is refused with
// CodeFull.
const (
	MaxBudgets  = 10_000
	MaxSessions = 1_000_000
	// MaxAccounts bounds the accounts that still count against a limit, before version 9. Later
	// versions bound their memory: see SetCapacity.
	MaxAccounts = MaxClientAccounts + MaxClientAccounts/quotaFactor
	// MaxTombstones bounds the records of removed limits that may have outstanding leases.
	MaxTombstones = 160_000
	// MaxReturns bounds the returns of one command.
	MaxReturns = 64
	// MaxSessionLeases bounds the leases that a session may still return. Older ones count as spent.
	MaxSessionLeases = 64
	// SessionTTL is how long a session is kept after its last command, in cluster time. A holder that
	// still has leases renews them earlier.
	SessionTTL = 10 * time.Minute
)

// bounds holds the table sizes that tests can reduce: MaxBudgets, MaxSessions, MaxClientAccounts,
// MaxTombstones, maxExpired, maxHashed, MaxReservations, sampledKeys, maxDebts,
// MaxCreditedAccounts and batches.DefaultBounds.
type bounds struct {
	budgets, sessions, accounts, tombstones, expired, hashed, reservations, sampled, debts int
	offsets                                                                                int

	batches batches.Bounds
	// memoryShift divides the memory for accounts by a power of two.
	memoryShift int
}

// Counters are the serial numbers that a cluster issued last. They only increase.
type Counters struct {
	Session  lease.SessionID `cbor:"1,keyasint"`
	Lease    lease.ID        `cbor:"2,keyasint"`
	Limit    uint64          `cbor:"3,keyasint"`
	Revision uint64          `cbor:"4,keyasint"`
}

// never is the latest possible instant.
const never = budget.Instant(1<<63 - 1)

// New returns the state of a new cluster, with time 0, no epoch and no budgets. The sink receives
// the trace events of every entry, from within Apply. A nil sink records nothing and costs nothing.
func New(sink trace.Sink) *State {
	s := &State{
		sink:     sink,
		version:  version1,
		budgets:  map[string]*policy{},
		children: map[string][]string{},
		sessions: map[lease.SessionID]*session{},
		clients:  map[uint64]int{},
		usage:    usage.NewStore(maxHistories),
		bounds: bounds{MaxBudgets, MaxSessions, MaxClientAccounts, MaxTombstones, maxExpired, maxHashed,
			MaxReservations, sampledKeys, maxDebts, MaxCreditedAccounts, batches.DefaultBounds(), 0},
		compaction:    compaction.Default,
		reservations:  newReservations(),
		childSessions: map[lease.SessionID]map[uint64]lease.SessionID{},
	}
	s.ledger = s.newLedger()
	return s
}

// T returns the cluster time of the last entry that had effect. The clock of a new epoch starts
// there, plus the time that has passed (R2).
func (s *State) T() budget.Instant { return s.t }

// Epoch returns the open epoch, or 0 if none was ever opened (R3).
func (s *State) Epoch() uint64 { return s.epoch }

// Index returns the raft index of the last entry.
func (s *State) Index() uint64 { return s.index }

// Err returns the reason why the state has stopped applying entries, or nil. The error matches
// ErrNewer if a newer release can continue from this state.
func (s *State) Err() error { return s.err }

// Last returns the most recently issued serial numbers.
func (s *State) Last() Counters { return s.last }

// Digest returns the running digest, 32 hex characters. Replicas with the same digest at the same
// index gave the same results to the same entries. It costs nothing to read.
func (s *State) Digest() string { return hex.EncodeToString(s.digest[:]) }

// Counts are the sizes of the state's tables.
type Counts struct {
	// Graves counts the removed limits that are kept because they may have outstanding leases.
	Budgets, Limits, Sessions, Graves int
	// Accounts counts the accounts of current windows, and those of earlier windows that still count.
	Accounts int
	// Reservations counts the open reservations in the log. Unsettled counts the reservations that
	// have expired without a settlement since this replica started.
	Reservations int
	Unsettled    uint64
}

// Counts returns the sizes of the tables.
func (s *State) Counts() Counts {
	n := s.ledger.Counts()
	return Counts{
		Budgets:  len(s.budgets),
		Limits:   n.Limits,
		Sessions: len(s.sessions),
		Graves:   n.Tombstones + n.Retired,
		Accounts: n.Accounts,

		Reservations: len(s.reservations.open),
		Unsettled:    s.reservations.unsettled,
	}
}
