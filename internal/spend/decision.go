package spend

import (
	"time"

	"github.com/leased-io/leased/budget"
)

// Outcome says how an ask was decided. The numbers are on the wire and in digests.
type Outcome uint8

// The outcomes.
const (
	// Undecided means that there is no hold: the report is a retry, or a prefetch was too large.
	Undecided     Outcome = iota
	Granted               // see Decision.Amount and TTL
	Denied                // a limit has too little left
	TooLarge              // a limit never has enough; Decision.Left is its size
	UnknownBudget         // the budget does not exist
	Invalid               // the labels do not fit the budget, as Decision.Detail says
	Full                  // a table of the cluster is full, as Decision.Detail says
	Forbidden             // the reporter may not use the account
)

// Answer has a decision for each ask of a report.
type Answer struct {
	Decisions []Decision `cbor:"1,keyasint,omitempty"`
	// Denials has the asks that a limit has rejected, except prefetches, for the leader's metrics.
	Denials []Denial `cbor:"-"`
}

// Denial has the fields of an fsm.Refusal.
type Denial struct {
	Limit  uint64
	Reason uint8
	Shadow bool // see fsm.Refusal
}

// Decision is the answer to an ask.
type Decision struct {
	Outcome Outcome `cbor:"1,keyasint,omitempty"`
	Detail  string  `cbor:"2,keyasint,omitempty"`
	// Amount is the size of the hold. TTL is for how long it may admit requests (R5).
	Amount budget.Credits `cbor:"3,keyasint,omitempty"`
	TTL    time.Duration  `cbor:"4,keyasint,omitempty"`

	// Limit is the index in Balances of the limit that rejected the ask. It could grant Left, and
	// gets back up to Held when the requests in flight end. Without those refunds it has enough after
	// RetryAfter, which is only a time to ask again if Guess is set.
	Limit      int            `cbor:"5,keyasint,omitempty"`
	Left       budget.Credits `cbor:"6,keyasint,omitempty"`
	Held       budget.Credits `cbor:"7,keyasint,omitempty"`
	RetryAfter time.Duration  `cbor:"8,keyasint,omitempty"`
	Guess      bool           `cbor:"9,keyasint,omitempty"`

	// Stalled is the part of Held that jobs and silent reporters have, which can last for hours.
	Stalled budget.Credits `cbor:"-"`
	// Shortfall is the part of Left that an under-reserved request in flight may still use, and that
	// another one therefore cannot have.
	Shortfall budget.Credits `cbor:"-"`
	// Balances has the limits that money draws on. It follows from the state, so digests omit it.
	Balances []Balance `cbor:"-"`
}

// Balance is the state of one limit of an account, in the limit's own metric.
type Balance struct {
	Budget string       // that defines the limit
	Limit  budget.Limit // effective for the key
	Left   budget.Credits
	Reset  time.Duration
}

// RefillsSoon reports whether the limit that denied an ask has enough within ShortWait.
func (d *Decision) RefillsSoon() bool {
	return d.RetryAfter <= ShortWait && (!d.Guess || d.Balances[d.Limit].Limit.Per <= ShortWait)
}
