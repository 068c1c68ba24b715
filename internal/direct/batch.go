package direct

import (
	"cmp"
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// Bounds of one batch. They limit the size of its response and the time that it blocks the state.
const (
	// MaxItems bounds the decisions of a batch.
	MaxItems = 1024
	// MaxCosts bounds the costs of all parts of a batch. Each has a Balance in the response.
	MaxCosts = 4 * MaxItems
	// MaxBytes bounds Batch.Items.
	MaxBytes = 64 << 10
	// MaxParts bounds the parts of one decision.
	MaxParts = 16
	// MaxSessions bounds Batch.Sessions.
	MaxSessions = 64
	// MaxUnused bounds Batch.Unused.
	MaxUnused = 4 * MaxItems
)

// BucketTTL is the shortest duration of a charge to a token bucket, unless the bucket fills sooner.
// A commit that takes less time loses no credit. A client that crashes delays the refill until its
// charges end. A grant of a fixed window is valid for BucketTTL and up to a quarter more, unless
// the window ends sooner. So a limit that replaces the window counts the grant as spent by then.
const BucketTTL = 2 * time.Second

// SlowBucketTTL bounds the longer charges of a slow token bucket. A charge lasts at least as long
// as one credit takes to refill, up to this bound: a lost credit would deny the key for that long,
// while a charge that is never confirmed costs the bucket at most one more credit. The refill time
// is that of the limit, because all charges of a batch end together, whatever the rates of their
// keys.
const SlowBucketTTL = 10 * time.Second

// Batch is a list of decisions. A retry repeats Sessions, Serial, TTL and Items.
type Batch struct {
	// Sessions has the sessions that the items refer to: 1..MaxSessions, one for each budget. Serial,
	// Floor and Unused belong to the first.
	Sessions []Session `cbor:"1,keyasint"`
	// Serial numbers the batches of a session from 1 (R8). It is 0 if the batch has no items.
	Serial uint64 `cbor:"2,keyasint,omitempty"`
	// Floor confirms the batches with a lower serial: the client will not send them again, and will
	// admit no more requests on them.
	Floor uint64 `cbor:"3,keyasint,omitempty"`
	// TTL is how long a grant must be valid, as in lease.Ask; no grant of a fixed window outlasts that
	// window. It is positive if the batch has items.
	TTL time.Duration `cbor:"4,keyasint,omitempty"`
	// Items has the decisions, as AppendItem encodes them. They are decided in order.
	Items []byte `cbor:"5,keyasint,omitempty"`
	// Unused lists grants that the client has given up for good. It takes effect before Floor. The
	// client repeats an entry until a response acknowledges it. Each is refunded once.
	Unused []ItemID `cbor:"6,keyasint,omitempty"`

	// Reserved and Forbidden are set by the leader and are not on the wire. Both are sorted by item.

	// Reserved has what the leader's queue keeps for earlier waiters.
	Reserved []Reserved `cbor:"7,keyasint,omitempty"`
	// Forbidden has the items that name a key which the caller has no permission for.
	Forbidden []int `cbor:"8,keyasint,omitempty"`

	// Holds is sorted by item and part. Holds and Updates need cluster version 10: see
	// Response.Holds. A batch that has nothing but Updates and Withdrawn needs no session.
	Holds   []Hold   `cbor:"9,keyasint,omitempty"`
	Updates *Updates `cbor:"10,keyasint,omitempty"`

	// Waits, which is sorted by item, and Withdrawn concern the leader's queues, and are not in the
	// log. Withdrawn has the tickets of callers that no longer wait.
	Waits     []Wait   `cbor:"-"`
	Withdrawn []Ticket `cbor:"-"`
}

// Session is a session, and the revision of its budget under which the costs were resolved. It is
// either a parent session, which covers all keys of a budget, or the session of one account.
type Session struct {
	ID       lease.SessionID `cbor:"1,keyasint"`
	Revision uint64          `cbor:"2,keyasint"`
}

// ItemID identifies a decision by the serial of its batch and its index in that batch.
type ItemID struct {
	Serial uint64 `cbor:"1,keyasint"`
	Item   int    `cbor:"2,keyasint"`
}

// Reserved has one limit of an item decided as if its account had Amount fewer credits.
type Reserved struct {
	Item   int            `cbor:"1,keyasint"`
	Limit  int            `cbor:"2,keyasint"` // as in Answer.Limit
	Amount budget.Credits `cbor:"3,keyasint"`
}

// Len returns the number of decisions in a valid batch. It reads all of them.
func (b *Batch) Len() int {
	n, _ := countItems(b.Items, len(b.Sessions))
	return n
}

// Validate checks everything that does not depend on the cluster's state, except the keys: an
// invalid key fails only its own decision. The error names the field.
func (b *Batch) Validate() error {
	switch {
	case len(b.Sessions) < 1 && (b.Updates.Len()+len(b.Withdrawn) == 0 || len(b.Items) > 0) ||
		len(b.Sessions) > MaxSessions:
		return fmt.Errorf("sessions: has %d entries, must have 1..%d", len(b.Sessions), MaxSessions)
	case len(b.Items) > MaxBytes:
		return fmt.Errorf("items: has %d bytes, must have at most %d", len(b.Items), MaxBytes)
	case len(b.Unused) > MaxUnused:
		return fmt.Errorf("unused: has %d entries, must have at most %d", len(b.Unused), MaxUnused)
	case (b.Serial == 0) != (len(b.Items) == 0):
		return fmt.Errorf("serial: is %d, must be positive with items and 0 without", b.Serial)
	case b.Serial != 0 && b.Floor > b.Serial:
		return fmt.Errorf("floor: is %d, must be at most the serial, %d", b.Floor, b.Serial)
	case b.TTL < 0 || b.TTL > budget.MaxPer || b.TTL == 0 && b.Serial != 0:
		return fmt.Errorf("ttl: is %s, must be in 1ns..%s", b.TTL, budget.MaxPer)
	}
	for i, u := range b.Unused {
		if u.Item < 0 || u.Item >= MaxItems {
			return fmt.Errorf("unused[%d].item: is %d, must be in 0..%d", i, u.Item, MaxItems-1)
		}
	}
	n, err := countItems(b.Items, len(b.Sessions))
	if err != nil {
		return err
	}
	return cmp.Or(b.validateLeaderFields(n), validateHolds(b.Holds, n), b.Updates.validate(),
		b.validateTextSize(), b.validateWaits(n))
}

func (b *Batch) validateLeaderFields(items int) error {
	if len(b.Reserved) > MaxCosts {
		return fmt.Errorf("reserved: has %d entries, must have at most %d", len(b.Reserved), MaxCosts)
	}
	first := 0
	for i, r := range b.Reserved {
		switch {
		case r.Item < first || r.Item >= items:
			return fmt.Errorf("reserved[%d].item: is %d, must be in %d..%d", i, r.Item, first, items-1)
		case r.Amount < 0 || r.Amount > budget.MaxAmount:
			return fmt.Errorf("reserved[%d].amount: is %d, must be in 0..%d",
				i, r.Amount, budget.MaxAmount)
		}
		first = r.Item
	}
	first = 0
	for i, item := range b.Forbidden {
		if item < first || item >= items {
			return fmt.Errorf("forbidden[%d]: is %d, must be in %d..%d", i, item, first, items-1)
		}
		first = item + 1
	}
	return nil
}
