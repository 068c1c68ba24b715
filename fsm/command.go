package fsm

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/internal/documents"
	"github.com/leased-io/leased/internal/shadow"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/lease"
)

// Command is a change of the state. Exactly one field is set, apart from Actor.
type Command struct {
	OpenSession  *OpenSession   `cbor:"1,keyasint,omitempty"`
	Acquire      *lease.Request `cbor:"2,keyasint,omitempty"`
	Return       *Return        `cbor:"3,keyasint,omitempty"`
	PutBudget    *PutBudget     `cbor:"4,keyasint,omitempty"`
	DeleteBudget *DeleteBudget  `cbor:"5,keyasint,omitempty"`
	TakeOver     *TakeOver      `cbor:"6,keyasint,omitempty"`
	SetLimit     *SetLimit      `cbor:"7,keyasint,omitempty"`
	Calendar     *SetCalendar   `cbor:"8,keyasint,omitempty"`
	Upgrade      *Upgrade       `cbor:"9,keyasint,omitempty"`
	Reserve      *Reserve       `cbor:"11,keyasint,omitempty"`
	Settle       *Settle        `cbor:"12,keyasint,omitempty"`
	PutAccess    *PutAccess     `cbor:"13,keyasint,omitempty"`
	Credit       *Credit        `cbor:"15,keyasint,omitempty"`
	SetKeys      *SetKeys       `cbor:"14,keyasint,omitempty"`
	Resume       *Resume        `cbor:"18,keyasint,omitempty"`
	Load         *Load          `cbor:"19,keyasint,omitempty"`
	Restore      *RestoreBackup `cbor:"44,keyasint,omitempty"`

	CreateVirtualKeys *CreateVirtualKeys `cbor:"20,keyasint,omitempty"`
	RevokeVirtualKeys *RevokeVirtualKeys `cbor:"21,keyasint,omitempty"`
	AddObjectSecret   *AddObjectSecret   `cbor:"23,keyasint,omitempty"`

	// SetObjectOwners changes the index with which gateways filter lists of stored objects.
	SetObjectOwners *access.ObjectIndex `cbor:"41,keyasint,omitempty"`
	// Decide is a batch of direct decisions: see decide.go.
	Decide *direct.Batch `cbor:"22,keyasint,omitempty"`
	// Spend is a report to the spend ledger: see spend.go.
	Spend *spend.Report `cbor:"40,keyasint,omitempty"`
	// Shadow reports requests in shadow mode: see shadow.go.
	Shadow *shadow.Report `cbor:"42,keyasint,omitempty"`

	// Capacity sets the memory for accounts: see capacity.go.
	Capacity *SetCapacity `cbor:"43,keyasint,omitempty"`

	// Actor is who sent an administrative command, for the audit history.
	Actor         *Actor         `cbor:"16,keyasint,omitempty"`
	RecordCluster *RecordCluster `cbor:"17,keyasint,omitempty"`
}

// OpenSession starts a holder's incarnation on one account of a budget, and on one of each budget
// above it.
type OpenSession struct {
	Budget string `cbor:"1,keyasint"`
	// Key stands for the label "key" if there is no other label. Labels must be empty then.
	Key    string        `cbor:"2,keyasint,omitempty"`
	Labels budget.Labels `cbor:"3,keyasint,omitempty"`
	// Priority decides who gets the last credits of a shared account.
	Priority budget.Priority `cbor:"4,keyasint,omitempty"`
	// Client names the program that opens the session: see State.clientHasRoom. 0: it is not known.
	Client uint64 `cbor:"5,keyasint,omitempty"`
	// Owner is whose the session is, by a certificate or a token: nobody else may use it. Empty:
	// whoever may lease of its budget may use it.
	Owner string `cbor:"6,keyasint,omitempty"`
	// Parent opens a parent session, for all keys of the budget: see parent.go. Key and Labels must be
	// empty then. Reserve.Whom ignores it.
	Parent bool `cbor:"7,keyasint,omitempty"`
	// Source identifies the process, for display. Nil: it is not known. Reserve.Whom ignores it.
	Source *Source `cbor:"8,keyasint,omitempty"`
	// Amount lowers the fixed and sliding windows of the budget itself for this session, unless it is
	// 0: see request_amount.go. Version 8 knows it.
	Amount budget.Credits `cbor:"9,keyasint,omitempty"`
}

// Return gives back credits without asking for others, and closes the session if Close is set.
type Return struct {
	Session lease.SessionID `cbor:"1,keyasint"`
	Returns []lease.Return  `cbor:"2,keyasint,omitempty"`
	Close   bool            `cbor:"3,keyasint,omitempty"`
	// Corrections count only with Close, so that a retry cannot repeat them.
	Corrections []lease.Correction `cbor:"4,keyasint,omitempty"`
	// Parts has the cooldowns of the parts that Close releases.
	Parts []lease.PartsAsk `cbor:"5,keyasint,omitempty"`
	// Spent has the last reports of when credits were spent. It too counts only with Close.
	Spent []lease.Spent `cbor:"6,keyasint,omitempty"`
}

// PutBudget creates a budget or replaces its definition. It changes nothing if the budget is
// already so.
type PutBudget struct {
	Budget budget.Budget `cbor:"1,keyasint"`
	// Expect is the revision that the budget must have, or ExpectAbsent if it must not exist; 0 stands
	// for any.
	Expect uint64 `cbor:"2,keyasint,omitempty"`

	// Documents are those that give Budget, if State.Merge has made the command. Base then identifies
	// the definition and the documents that it has read, and Edits has the first page of keys.
	// Version 10 knows these fields.
	Documents *documents.Set      `cbor:"3,keyasint,omitempty"`
	Base      []byte              `cbor:"4,keyasint,omitempty"`
	Edits     []documents.KeyEdit `cbor:"5,keyasint,omitempty"`
}

// DeleteBudget removes a budget. If it is created again under its name, its limits count what
// leases of the old ones may still spend.
type DeleteBudget struct {
	Name string `cbor:"1,keyasint"`
	// Expect is the revision that the budget must have; 0 stands for any.
	Expect uint64 `cbor:"2,keyasint,omitempty"`
}

// invalidReason returns why c is malformed, regardless of the state, or "". It is the Detail of
// CodeInvalid.
func (c Command) invalidReason() string {
	set := 0
	for _, is := range [...]bool{c.RecordCluster != nil, c.AddObjectSecret != nil, c.Capacity != nil,
		c.OpenSession != nil, c.Acquire != nil, c.Return != nil, c.SetObjectOwners != nil,
		c.PutBudget != nil, c.DeleteBudget != nil, c.TakeOver != nil, c.SetLimit != nil,
		c.Credit != nil, c.SetKeys != nil, c.Decide != nil, c.Spend != nil, c.Shadow != nil,
		c.Restore != nil,
		c.Resume != nil, c.Load != nil, c.CreateVirtualKeys != nil, c.RevokeVirtualKeys != nil,
		c.Calendar != nil, c.Upgrade != nil, c.Reserve != nil, c.Settle != nil, c.PutAccess != nil} {
		if is {
			set++
		}
	}
	switch {
	case set != 1:
		return fmt.Sprintf("command: %d fields are set, must be 1", set)
	case c.Decide != nil:
		return oneLine(c.Decide.Validate())
	case c.OpenSession != nil:
		return c.OpenSession.invalidReason()
	case c.Acquire != nil:
		return acquireProblem(c.Acquire)
	case c.Return != nil:
		return cmp.Or(returnsProblem(c.Return.Returns), partsProblem(c.Return.Parts, false),
			spentProblem(c.Return.Spent))
	case c.Shadow != nil:
		return oneLine(c.Shadow.Validate())
	case c.Spend != nil:
		return oneLine(c.Spend.Validate())
	case c.PutBudget != nil:
		return oneLine(cmp.Or(c.PutBudget.Budget.Canonical().Validate(), c.PutBudget.validateMerged()))
	case c.TakeOver != nil:
		return oneLine(c.TakeOver.Validate())
	case c.Restore != nil:
		return oneLine(c.Restore.Validate())
	case c.Load != nil:
		return oneLine(c.Load.Validate())
	case c.DeleteBudget != nil && c.DeleteBudget.Expect == ExpectAbsent:
		return "expect: what must not be there cannot be deleted"
	case c.SetLimit != nil:
		return oneLine(c.SetLimit.Validate())
	case c.RecordCluster != nil:
		return c.RecordCluster.invalidReason()
	case c.SetKeys != nil:
		return oneLine(c.SetKeys.Validate())
	case c.Credit != nil:
		return oneLine(c.Credit.Validate())
	case c.CreateVirtualKeys != nil:
		return oneLine(c.CreateVirtualKeys.Validate())
	case c.SetObjectOwners != nil:
		return oneLine(c.SetObjectOwners.Validate(access.MaxObjectOwnerBatch))
	case c.AddObjectSecret != nil:
		return oneLine(c.AddObjectSecret.Secret.Validate())
	case c.RevokeVirtualKeys != nil:
		return oneLine(c.RevokeVirtualKeys.Validate())
	case c.Calendar != nil:
		return c.Calendar.invalidReason()
	case c.Capacity != nil:
		return oneLine(c.Capacity.Validate())
	case c.Upgrade != nil:
		return c.Upgrade.invalidReason()
	case c.Reserve != nil:
		return c.Reserve.invalidReason()
	case c.Settle != nil:
		return c.Settle.Problem()
	case c.PutAccess != nil:
		return oneLine(access.Validate(c.PutAccess.Clients))
	}
	return ""
}

func (c OpenSession) invalidReason() string {
	switch err := c.Priority.Validate(); {
	case err != nil:
		return oneLine(err)
	case c.Source.invalidReason() != "":
		return c.Source.invalidReason()
	case c.amountProblem() != "":
		return c.amountProblem()
	case c.Parent && (c.Key != "" || len(c.Labels) > 0):
		return "parent: is set beside a key or labels, must be instead"
	case c.Key == "":
		return oneLine(c.Labels.Validate())
	case len(c.Labels) > 0:
		return "labels: are there beside a key, must be instead"
	}
	return oneLine(budget.ValidateKey(true, c.Key))
}

func acquireProblem(r *lease.Request) string {
	if r.Seq == 0 && (r.Open == nil || hasKey(r.Open)) {
		return "seq: is 0, must be at least 1"
	}
	if p := openProblem(r); p != "" {
		return p
	}
	if len(r.Asks) > budget.MaxLimits {
		return fmt.Sprintf("asks: %d, at most %d", len(r.Asks), budget.MaxLimits)
	}
	var seen [budget.MaxLimits]bool
	for i, a := range r.Asks {
		switch {
		case a.Limit < 0 || a.Limit >= budget.MaxLimits:
			return fmt.Sprintf("asks[%d].limit: is %d, must be in 0..%d", i, a.Limit, budget.MaxLimits-1)
		case seen[a.Limit]:
			return fmt.Sprintf("asks[%d].limit: is %d again, must be asked once", i, a.Limit)
		case a.Need < 0:
			return fmt.Sprintf("asks[%d].need: is %d, must be at least 0", i, a.Need)
		case a.Keep < 0 || a.Keep > budget.MaxSlotHolders:
			return fmt.Sprintf("asks[%d].keep: is %d, must be in 0..%d",
				i, a.Keep, budget.MaxSlotHolders)
		case (a.Lease == 0) != (a.Keep == 0):
			return fmt.Sprintf("asks[%d].lease: is %d, must be set with keep alone, which is %d",
				i, a.Lease, a.Keep)
		case a.Want < leastWant(a) || a.Want > budget.MaxAmount:
			return fmt.Sprintf("asks[%d].want: is %d, must be in %d..%d",
				i, a.Want, leastWant(a), budget.MaxAmount)
		case a.TTL < 0 || a.TTL > budget.MaxPer:
			return fmt.Sprintf("asks[%d].ttl: is %s, must be in 0s..%s", i, a.TTL, budget.MaxPer)
		case a.Due < 0 || a.Due > a.Want:
			return fmt.Sprintf("asks[%d].due: is %d, must be in 0..%d", i, a.Due, a.Want)
		case a.Reserved < 0 || a.Reserved > budget.MaxAmount:
			return fmt.Sprintf("asks[%d].reserved: is %d, must be in 0..%d",
				i, a.Reserved, budget.MaxAmount)
		}
		seen[a.Limit] = true
	}
	if len(r.Parts) > 0 {
		if p := partsProblem(r.Parts, r.Open != nil); p != "" {
			return p
		}
	}
	if p := spentProblem(r.Spent); p != "" {
		return p
	}
	if len(r.Ended) > budget.MaxLimits {
		return fmt.Sprintf("ended: %d limits, at most %d", len(r.Ended), budget.MaxLimits)
	}
	return returnsProblem(r.Returns)
}

// spentProblem says how reports of spent credits are malformed, or returns "".
func spentProblem(spent []lease.Spent) string {
	if len(spent) > lease.MaxSpent {
		return fmt.Sprintf("spent: %d, at most %d", len(spent), lease.MaxSpent)
	}
	for i, sp := range spent {
		if sp.Early < 0 || sp.Early > budget.MaxWait {
			return fmt.Sprintf("spent[%d].early: is %s, must be in 0s..%s", i, sp.Early, budget.MaxWait)
		}
	}
	return ""
}

// openProblem says how r.Open is malformed, or returns "". An opening request holds no leases, so
// its returns and reports are ignored like any for unknown leases.
func openProblem(r *lease.Request) string {
	o := r.Open
	switch {
	case o == nil:
		return ""
	case r.Session != 0:
		return fmt.Sprintf("session: is %d, must be 0 with open", r.Session)
	case len(o.Close) > lease.MaxClose:
		return fmt.Sprintf("open.close: %d, at most %d", len(o.Close), lease.MaxClose)
	case !hasKey(o) && len(r.Asks) > 0:
		return "open.key: is empty, must be set with asks unless there are labels"
	case hasKey(o) && o.Serial == 0:
		return "open.serial: is 0, must be at least 1"
	}
	if p := (OpenSession{Key: o.Key, Labels: o.Labels}).invalidReason(); p != "" {
		return "open." + p
	}
	return ""
}

// leastWant returns the least that an ask may want. That can be 0 only if it keeps slots.
func leastWant(a lease.Ask) budget.Credits {
	if a.Keep > 0 {
		return a.Need
	}
	return max(1, a.Need)
}

func returnsProblem(returns []lease.Return) string {
	if len(returns) > MaxReturns {
		return fmt.Sprintf("returns: %d, at most %d", len(returns), MaxReturns)
	}
	for i, r := range returns {
		if r.Keep < 0 || r.Keep > budget.MaxAmount {
			return fmt.Sprintf("returns[%d].keep: is %d, must be 0..%d", i, r.Keep, budget.MaxAmount)
		}
	}
	return ""
}

// oneLine returns the text of err, which may be several errors, or "" if it is nil.
func oneLine(err error) string {
	if err == nil {
		return ""
	}
	return strings.ReplaceAll(err.Error(), "\n", "; ")
}
