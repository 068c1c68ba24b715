package fsm

import (
	"strconv"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/lease"
)

// Code says how a command was decided.
type Code uint8

// The codes. If several apply, the first one in this order wins, except that those after CodeDone
// came later and have their place in the order in their comment. The numbers are in snapshots, so
// they never change.
const (
	// CodeInvalid means that the command is malformed, as Detail says. Callers validate commands
	// before they propose them, so this is the last line of defence.
	CodeInvalid Code = iota + 1
	// CodeStaleEpoch means that the entry was stamped under another epoch than the open one (R3). It
	// had no effect at all, and the caller may propose the command again.
	CodeStaleEpoch
	// CodeUnknownSession is the answer to an Acquire or a Return of a session that does not exist, or
	// no longer: it expired, it was closed, or its labels no longer fit its budget.
	CodeUnknownSession
	// CodeStale is the answer to an Acquire whose Seq is below the session's last, and to an opening
	// request whose serial is below the floor or whose child has ended. Nothing was charged.
	CodeStale
	// CodeUnknownBudget is the answer to a command on a budget that does not exist.
	CodeUnknownBudget
	// CodeChanged is the answer to an Acquire under a revision that is not current for its keys: see
	// key_changes.go. Its returns were taken.
	CodeChanged
	// CodeTooLarge is the answer to an Acquire that needs more than a limit can ever grant at once.
	// Its returns were taken.
	CodeTooLarge
	// CodeKeyNotAllowed is the answer to an OpenSession or an opening request whose labels are not
	// those that the budget makes its keys of, or make a key that is too long.
	CodeKeyNotAllowed
	// CodeFull means that a table is full, or has no more room for this client. Detail begins with the
	// table's name. The returns of an Acquire were taken, and a retry of it is decided anew.
	CodeFull
	// CodeDenied is the answer to an Acquire that found less than it needs, or nothing at all. Its
	// returns were taken, and nothing was charged.
	CodeDenied
	// CodeDone means that the command took effect.
	CodeDone
	// CodeNotNew is the answer to a TakeOver in a cluster that has had budgets, or that took the place
	// of another cluster, as Detail says. It comes after CodeStaleEpoch and CodeVersion.
	CodeNotNew
	// CodeConflict is the answer to a PutBudget, DeleteBudget or SetLimit that expects another
	// revision than the one in force. That is in Revision, which is 0 if there is no such budget. It
	// comes after CodeUnknownBudget.
	CodeConflict
	// CodeIncompatible is the answer to a PutBudget of a budget that would not fit those above or
	// below it, and to a DeleteBudget of a parent, as Detail says. It comes after CodeConflict and
	// CodeFull.
	CodeIncompatible
	// CodeCalendar is the answer to a PutBudget with a limit that the calendar is not ready for, and
	// to a SetCalendar that cannot be taken now, as Detail says. It comes after CodeStaleEpoch.
	CodeCalendar
	// CodeVersion is the answer to a command that needs a later version of the rules than the one in
	// force, and to an Upgrade to an earlier one, as Detail says. It comes after CodeStaleEpoch.
	CodeVersion
	// CodeUnknownReservation is the answer to a Settle of a reservation that does not exist, or no
	// longer. It comes after CodeVersion.
	CodeUnknownReservation

	// LastCode is the last of the codes.
	LastCode = CodeUnknownReservation
)

// codeNames has the name of each code in scripts and logs.
var codeNames = [...]string{"none", "invalid", "stale_epoch", "unknown_session", "stale",
	"unknown_budget", "changed", "too_large", "key_not_allowed", "full", "denied", "done", "not_new",
	"conflict", "misfit", "calendar", "version", "unknown_reservation"}

// String returns the code's name in lower case, such as "unknown_session".
func (c Code) String() string {
	if int(c) >= len(codeNames) || codeNames[c] == "" {
		return "code " + strconv.Itoa(int(c))
	}
	return codeNames[c]
}

// Result is what one command of an entry came to. It shares its slices with the state, so they are
// read-only.
//
// The digest covers a result's code, IDs and amounts: see appendOutcome. Before version 10 it
// covers every encoded field, so the results of those versions never change, even in their texts.
type Result struct {
	Code Code `cbor:"1,keyasint"`
	// Created is true if a PutBudget created the budget. Changed is true if a PutBudget, SetLimit,
	// TakeOver, SetCalendar or Upgrade changed anything.
	Created bool `cbor:"10,keyasint,omitempty"`
	Changed bool `cbor:"11,keyasint,omitempty"`
	// Detail says more about the codes whose comments mention it, and about CodeKeyNotAllowed.
	// Digests cover it before version 10, so quote a caller's text with budget.Quote, not with %q.
	Detail string `cbor:"2,keyasint,omitempty"`

	// Session is the new session of an OpenSession, or the child session of an opening request.
	Session lease.SessionID `cbor:"3,keyasint,omitempty"`
	// Revision is the budget's after a PutBudget or SetLimit. After an OpenSession or Acquire it is
	// the latest one of the budget and of those above it.
	Revision uint64 `cbor:"4,keyasint,omitempty"`
	// Limits are told with OpenSession and with CodeChanged: those of the budget and then those of
	// each budget above it, as they are for the session's keys. Levels say which limits belong to
	// which budget. They are left out for a budget without parent and weights. Other decisions on an
	// opening request have Limits alone, and only if the key has an override.
	Limits []budget.Limit `cbor:"5,keyasint,omitempty"`
	Levels budget.Levels  `cbor:"14,keyasint,omitempty"`
	// Lives has the serial number of each of Limits, from version 3 on: see lease.Request.Ended.
	Lives []uint64 `cbor:"21,keyasint,omitempty"`
	// Rules are the budget's, and told with Limits. They are left out if they are the default.
	Rules *budget.Rules `cbor:"20,keyasint,omitempty"`
	// Template is the budget's key template, for a new parent session.
	Template string `cbor:"24,keyasint,omitempty"`

	// Grants are the leases of an Acquire with CodeDone, in the order of its asks. An ask without a
	// need has none if nothing was left for it.
	Grants []lease.Grant `cbor:"6,keyasint,omitempty"`
	// Parts answers the Parts of an Acquire.
	Parts []lease.PartsGrant `cbor:"41,keyasint,omitempty"`
	// Denial is set with CodeDenied, and with CodeDone if an ask without a need got nothing.
	Denial *lease.Denial `cbor:"7,keyasint,omitempty"`
	// Limit is the index of the limit that is too small, with CodeTooLarge. After a Reserve, the
	// Denial's is an index in Limits as well, which has that limit alone.
	Limit int `cbor:"8,keyasint,omitempty"`
	// Taken says how many credits were taken back, for each return of a Return.
	Taken []budget.Credits `cbor:"9,keyasint,omitempty"`

	// Need is what a Reserve with CodeTooLarge needs of that limit.
	Need budget.Credits `cbor:"23,keyasint,omitempty"`
	// Reservation is the one that a Reserve or Settle with CodeDone was about.
	Reservation *ReservationStatus `cbor:"22,keyasint,omitempty"`

	// Holds and Renewed are set after a Decide, as in direct.Response. They follow from the state.
	Holds   bool            `cbor:"-"`
	Renewed []time.Duration `cbor:"-"`
	// Decided is set after a Decide with sessions and CodeDone. Revision is then that of the first
	// one's budget. With CodeUnknownSession, CodeUnknownBudget and CodeChanged, Limit is the index of
	// the session in the batch, and with CodeChanged, Revision is that of its budget.
	Decided *Decided `cbor:"25,keyasint,omitempty"`
	// Spend is set after a Spend with CodeDone.
	Spend *spend.Answer `cbor:"40,keyasint,omitempty"`

	// Credited is the effect of a Credit on each limit. Changed is false if its id was seen before.
	Credited []LimitCredit `cbor:"-"`
	// Complies is for how long, in cluster time, leases may be out that were granted before a
	// PutBudget, DeleteBudget or SetLimit. It follows from the state, so the digest does without it.
	Complies time.Duration `cbor:"-"`
	// Keys is the number of keys whose settings a SetKeys changed. It follows from the state, too.
	Keys int `cbor:"-"`
	// Balances has one entry for each limit, after an Acquire with CodeDone or CodeDenied. It follows
	// from the state, too.
	Balances []lease.Balance `cbor:"-"`
	// Refusal is set with CodeDenied and CodeTooLarge, and with CodeFull for a limit in shadow mode.
	// Retries after a restart do without it.
	Refusal Refusal `cbor:"-"`
}

// Decided is the outcome of a batch of direct decisions. Answers, Elapsed and Confirm are as in
// direct.Response.
type Decided struct {
	Answers []byte        `cbor:"1,keyasint,omitempty"`
	Elapsed time.Duration `cbor:"2,keyasint,omitempty"`
	Confirm bool          `cbor:"3,keyasint,omitempty"`
	// Denials has the items with the verdict Denied or TooLarge, in order, for metrics. It is empty
	// for a retry. It follows from the state, so the digest does without it.
	Denials []DeniedItem `cbor:"-"`
}

// DeniedItem identifies the account that denied a direct decision, and the reason.
type DeniedItem struct {
	Item int // the index of the item in its batch
	Refusal
	// Key is the key of the account. It may be a substring of the whole batch, so a caller that
	// stores it should clone it.
	Key string
}
