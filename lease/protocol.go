package lease

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease/parts"
)

// ID identifies one grant for ever. The state machine counts the ids up and never reuses one.
type ID uint64

// SessionID identifies one incarnation of a holder. The state machine hands it out, so that a
// session that it forgot is never taken for a new one (Ongaro's thesis, section 6.3).
type SessionID uint64

// maxSessionDistance is more sessions than a cluster opens during one reservation. A restore and a
// recovery each skip twice as many IDs, and a client that moves to another cluster skips more.
const maxSessionDistance = 1 << 43

// isOfAnotherCluster reports whether a restore, recovery or rebuild lies between two sessions.
func (s SessionID) isOfAnotherCluster(t SessionID) bool {
	return s != 0 && t != 0 && max(s, t)-min(s, t) > maxSessionDistance
}

// Ask is what a holder wants of one limit.
type Ask struct {
	// Limit is the index of the limit: first come the limits of the budget itself, in canonical order,
	// and then those of each budget above it.
	Limit int `cbor:"1,keyasint"`
	// Need is the least amount that is of use, and Want the amount hoped for: 0 <= Need <= Want <=
	// MaxAmount, and Want is at least 1. If a Need cannot be met, the whole request is denied. An ask
	// with Need 0 never causes that.
	Need budget.Credits `cbor:"2,keyasint"`
	Want budget.Credits `cbor:"3,keyasint"`

	// Lease and Keep make the ask a heartbeat for slots; other asks leave both at zero. The session's
	// lease is replaced by a new one, of Keep of its slots and of what is granted beside them. Its
	// other slots are given back. Want may be 0 then. If the lease is over already, its slots are kept
	// only if there is room (SlotLease!Room).
	Lease ID             `cbor:"4,keyasint,omitempty"`
	Keep  budget.Credits `cbor:"5,keyasint,omitempty"`

	// TTL is the requested duration of the lease, 0..budget.MaxPer. A sliding window or a token bucket
	// grants a timed lease of at least that duration, up to Limit.MaxTTL. With a TTL of 0, for the
	// other kinds, and before cluster version 7, a lease ends as Limit.Until says. The exception is an
	// aligned limit of a regional budget, which grants Regional.LeaseTTL if TTL is at least that.
	TTL time.Duration `cbor:"6,keyasint,omitempty"`
	// Due is the part of Want that callers need for a decision now: 0..Want. It is granted as far as
	// credits are left, whereas the rest of Want is limited to the holder's share.
	Due budget.Credits `cbor:"7,keyasint,omitempty"`
	// Reserved is what the leader's queue keeps for earlier waiters, 0..budget.MaxAmount: the ask is
	// decided as if the account had that much less. The leader sets it; it is not on the wire.
	Reserved budget.Credits `cbor:"8,keyasint,omitempty"`
	// HeldBelow is one more than the credits that may be unspent after this request, or 0 if they
	// are not reported or do not fit. It includes Need, unless a waiting caller will spend that.
	HeldBelow uint32 `cbor:"9,keyasint,omitempty"`
	// Spare says that the credits are a regional stock or a large reserve. The leader tells the holder
	// when the account runs low. It is not in the log.
	Spare bool `cbor:"-"`
	// Standby says that the ask is for the next non-blocking caller, who needs at least one credit.
	// The leader recalls no other holder's standby credits for it. It is not in the log.
	Standby bool `cbor:"-"`
}

// Holding is what a holder has of one limit when it sends a request. The leader recalls unspent
// credits by it.
type Holding struct {
	// Unspent are the live credits that the holder can return.
	Unspent budget.Credits
	// Queued is what its queued callers will spend of those and of a grant.
	Queued budget.Credits
	// Standby is what it keeps for its next non-blocking callers.
	Standby budget.Credits
}

// Return gives back credits of one lease. The holder has given them up for good before this is sent
// (R8).
type Return struct {
	Lease  ID             `cbor:"1,keyasint"`
	Window budget.Window  `cbor:"2,keyasint"`
	Amount budget.Credits `cbor:"3,keyasint"` // at least 1
	// Keep is how many other credits of the lease may be returned later: those of open reservations.
	// What is neither returned nor kept is spent. Before version 3 of the rules nothing is kept.
	Keep budget.Credits `cbor:"4,keyasint,omitempty"`
}

// Spent says that credits of a lease of a sliding limit were spent before the end of a tick of its
// window: as surely as if the lease had ended there (R5 to R7). Without that they count as spent at
// the end of the window. For a timed lease, Early replaces Tick, and buckets take reports too.
type Spent struct {
	Lease  ID             `cbor:"1,keyasint"`
	Window budget.Window  `cbor:"2,keyasint"`
	Tick   int            `cbor:"3,keyasint"` // 0..budget.Ticks-2
	Amount budget.Credits `cbor:"4,keyasint"` // at least 1
	// Early is positive for a timed lease, and Tick is 0: the credits were spent at least that much
	// cluster time before the lease ends.
	Early time.Duration `cbor:"5,keyasint,omitempty"`
}

// PartsAsk acquires, renews or releases parts of a regional budget's limit.
type PartsAsk = parts.Ask

// PartsGrant answers a PartsAsk.
type PartsGrant = parts.Grant

// MaxSpent bounds Request.Spent.
const MaxSpent = 64

// Request is one Acquire of a session. The client retries it under the same Seq until it is
// answered, and it is charged once (R8).
type Request struct {
	Session SessionID `cbor:"1,keyasint"`
	// Seq counts the requests of a session from 1. Only one request is outstanding at a time.
	Seq uint64 `cbor:"2,keyasint"`
	// Revision is the revision of the budget that the asks were made under.
	Revision uint64 `cbor:"3,keyasint"`
	// Asks has at most one ask per limit. A request without asks and returns keeps the session alive.
	Asks []Ask `cbor:"4,keyasint,omitempty"`
	// Returns take effect before the asks are granted, so that a renewal is a return and an ask.
	Returns []Return `cbor:"5,keyasint,omitempty"`
	// Ended names limits by their lives, at most budget.MaxLimits: the holder has ended all of its
	// leases of them. Returns has what was not spent. So what the session keeps was spent before this.
	Ended []uint64 `cbor:"6,keyasint,omitempty"`
	// Spent takes effect before Returns. What it names can neither be returned nor be named again.
	Spent []Spent `cbor:"7,keyasint,omitempty"`
	// Open makes this the request of a key that has no session. Session is 0 then.
	Open *Open `cbor:"8,keyasint,omitempty"`
	// Corrections change the usage history, and no account.
	Corrections []Correction `cbor:"9,keyasint,omitempty"`
	// Parts has at most one ask for each limit. They take effect after Asks, under any Revision.
	Parts []PartsAsk `cbor:"10,keyasint,omitempty"`

	// Wait is how long the holder waits for credits if the request is denied, and Waited how long it
	// has waited already. With a positive Wait, the leader queues the session, in the order of Waited.
	// Neither is in the log.
	Wait   time.Duration `cbor:"-"`
	Waited time.Duration `cbor:"-"`
}

// Open addresses a request to a parent session. A client sends it without a key, to refresh the
// budget's terms. Only stored logs have it with a key, which the command gave a child session.
type Open struct {
	Parent SessionID `cbor:"1,keyasint"`
	// Serial numbers the requests under Parent from 1, and a retry has the same number (R8). The
	// process will not send any request below Floor again (Ongaro's thesis, section 6.3).
	Serial uint64 `cbor:"2,keyasint"`
	Floor  uint64 `cbor:"3,keyasint,omitempty"`
	// Key stands for the label "key" if there is no other label. Labels must be empty then.
	Key    string        `cbor:"4,keyasint,omitempty"`
	Labels budget.Labels `cbor:"5,keyasint,omitempty"`
	// Close lists at most MaxClose children of Parent that hold nothing any more.
	Close []SessionID `cbor:"6,keyasint,omitempty"`
	// Waits says that Request.Wait is positive, so the key gets a child session even if it is denied.
	// The node that decodes the request sets it.
	Waits bool `cbor:"7,keyasint,omitempty"`
}

// MaxClose bounds Open.Close.
const MaxClose = 64

// Grant is one lease: credits of one limit in one window.
type Grant struct {
	Lease  ID             `cbor:"1,keyasint"`
	Limit  int            `cbor:"2,keyasint"` // index as in Ask
	Window budget.Window  `cbor:"3,keyasint"`
	Amount budget.Credits `cbor:"4,keyasint"`
	// TTL is how long the lease lasts, in cluster time, from the effect of the command that this
	// answers (R5). It ends with its window, or a lease of slots a period after it was granted. If TTL
	// is zero or less, the lease is over.
	TTL time.Duration `cbor:"5,keyasint"`
	// Timed says that the lease has its own expiry, which Ask.TTL chose. Window is then the window in
	// which it was granted, and the lease may end before or after that window does.
	Timed bool `cbor:"6,keyasint,omitempty"`
}

// Balance describes an account just after a request was decided. It is a hint: no admission relies
// on it.
type Balance struct {
	Left budget.Credits // what the account can still grant
	// Reset is the cluster time until the whole limit is available again if nothing more is granted.
	// It is 0 if that is unknown, as for slots.
	Reset time.Duration
	// Holders is the number of sessions that share the account: the larger of those that asked in
	// this window and in the one before.
	Holders int
	// Next is the cluster time until an exhausted sliding window or token bucket has a credit again,
	// or until any other bucket has refilled its next credit. It is 0 for any other account.
	Next time.Duration
}

// Denial says which limit denied a request, and for how long it will.
type Denial struct {
	Limit int            `cbor:"1,keyasint"` // index as in Ask
	Left  budget.Credits `cbor:"2,keyasint"` // the credits left there, fewer than needed
	// RetryAfter is the cluster time from the command's effect until the limit has more.
	RetryAfter time.Duration `cbor:"3,keyasint"`
	// Guess says that nobody can know when there is enough: RetryAfter is when to ask again.
	Guess bool `cbor:"4,keyasint,omitempty"`
	// Unspent says that other sessions may have unspent credits, so a need above Left may fit after a
	// recall. Recalling says that the leader has just recalled them for this request, which is worth
	// repeating in a few round trips. Shortened says that a pending recall has shortened RetryAfter.
	// The leader sets all three; they are not in the log.
	Unspent   bool `cbor:"-"`
	Recalling bool `cbor:"-"`
	Shortened bool `cbor:"-"`
	// Refilled is how long it takes until each bucket that was asked has what was needed of it, if
	// nobody else takes any. RetryAfter looks no further than to the end of its window. 0: not known.
	Refilled time.Duration `cbor:"5,keyasint,omitempty"`
}

// Outcome is how the coordinator decided a request.
type Outcome uint8

// The outcomes of a request. After a timeout or a lost leader the outcome is unknown, which is none
// of these: the client retries the request under its Seq.
const (
	// Granted means that Grants has one lease for each ask. An ask without a need may have none if
	// nothing was left, which Denial says then.
	Granted Outcome = iota + 1
	// Denied means that a limit had less than was needed, or that no limit had anything. Nothing was
	// charged. Denial has the details.
	Denied
	// TooLarge means that a need exceeds the limit's bound, so that no window can ever satisfy it.
	TooLarge
	// Changed means that the budget has another revision. Nothing was charged. Limits, Levels, Rules
	// and Revision are the new ones, to ask again with under a new Seq.
	Changed
	// UnknownBudget means that the budget was deleted. Nothing was charged.
	UnknownBudget
	// UnknownSession means that the session has expired or was closed. The client opens another one.
	UnknownSession
	// Stale means that a later request of the session was decided before this one, which had no
	// effect.
	Stale
)

// Answer is the coordinator's decision on a request, as Holder.Accept takes it.
type Answer struct {
	Outcome Outcome
	Grants  []Grant // with Granted
	Denial  *Denial // with Denied, and perhaps with Granted
	// Parts answers Request.Parts, with Granted, Denied, TooLarge and Changed.
	Parts []PartsGrant
	// Turn is how long a denied holder that waits should pause before it asks again, unless it is
	// notified earlier. It is a hint of the leader, not of the state machine. 0: there is none.
	Turn time.Duration
	// Balances has one entry for each limit, with Granted and Denied. It is empty in the answer to
	// a retry if the budget has changed since the request was decided.
	Balances []Balance
	// Revision, Limits, Lives, Levels and Rules are those in force, as in Config. They are set with
	// Changed. In any other answer to a request with Open, Limits alone is set if the key has an
	// override.
	Revision uint64
	Limits   []budget.Limit
	Lives    []uint64
	Levels   budget.Levels
	Rules    budget.Rules
	// Limit is the index of the limit whose bound is exceeded. It is set with TooLarge.
	Limit int
	// DriftPPM is the cluster's rho. The holder uses the larger one of it and its own.
	DriftPPM int64
}
