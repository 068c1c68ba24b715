package direct

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/leased-io/leased/budget"
)

// Bounds of holds and updates.
const (
	// MinLifetime and MaxLifetime bound the lifetime of a reservation.
	MinLifetime = time.Second
	MaxLifetime = 24 * time.Hour
	// RecordMemory is how long the cluster remembers the latest record of an ID.
	RecordMemory = 24 * time.Hour
	// MaxUpdates bounds each list of Updates, and Batch.Withdrawn.
	MaxUpdates = 1024
	// maxTextBytes bounds the names and keys in the holds and updates of a batch, and with them the
	// size of its log entry.
	maxTextBytes = 4 * MaxBytes
	// maxNames bounds the names of a cost: a metric for each limit, and the weighted inputs.
	maxNames = budget.MaxLimits + budget.MaxWeights
)

// ID identifies a hold, or a series of records. The client draws it at random, so other
// clients cannot guess it, unless the hold is Named. The log has only its hash.
type ID [16]byte

// Hash returns the ID under which the cluster stores a hold, records or a durable reservation.
func (id ID) Hash() ID {
	sum := sha256.Sum256(id[:])
	return ID(sum[:len(id)])
}

// Cost is a number of credits of a metric or of a weighted input. Lists are sorted by name.
type Cost struct {
	Name string         `cbor:"1,keyasint"`
	N    budget.Credits `cbor:"2,keyasint"`
}

// Hold keeps charges of one part of a granted item open, as a reservation in the cluster. It covers
// the part's slots, and its rate limits too if it has a Cost.
type Hold struct {
	Item int `cbor:"1,keyasint"`
	Part int `cbor:"2,keyasint,omitempty"`
	ID   ID  `cbor:"3,keyasint"`
	// Cost is the part's cost by name, under which it is settled.
	Cost []Cost `cbor:"4,keyasint,omitempty"`
	// Lifetime is after how long the hold counts as used, unless its slots are renewed.
	Lifetime time.Duration `cbor:"5,keyasint"`
	// Named says that other processes know the ID. They can settle the hold, and an item that repeats
	// it gets the verdict Repeated, also after it is settled.
	Named bool `cbor:"6,keyasint,omitempty"`
	// Nonce is random for each item with a named hold. The hold belongs to the latest such item.
	Nonce uint64 `cbor:"7,keyasint,omitempty"`
	// Transit extends the hold's leases of sliding windows: see budget.Limit.Transit.
	Transit time.Duration `cbor:"8,keyasint,omitempty"`
}

// Covers reports whether the hold has the charge of a limit.
func (h *Hold) Covers(l *budget.Limit) bool { return len(h.Cost) > 0 || l.Concurrent() }

// Updates concern earlier admissions. They need no session, take effect before the items of their
// batch, and are idempotent, so the client repeats them until a response acknowledges them.
type Updates struct {
	Settlements []Settlement `cbor:"1,keyasint,omitempty"`
	// Renewals has the holds whose slots should last for another period.
	Renewals []ID     `cbor:"2,keyasint,omitempty"`
	Records  []Record `cbor:"3,keyasint,omitempty"`
}

// Settlement ends a hold: it frees its slots, refunds what was not used, and charges the overrun.
type Settlement struct {
	ID ID `cbor:"1,keyasint"`
	// Used has some of the hold's names. The others count as used as reserved.
	Used []Cost `cbor:"2,keyasint,omitempty"`
	// Cancel says that nothing was used.
	Cancel bool `cbor:"3,keyasint,omitempty"`
	// Nonce, unless it is 0, limits the settlement to a hold that still belongs to that item.
	Nonce uint64 `cbor:"4,keyasint,omitempty"`
}

// Record reports usage that no grant has covered. The cluster adds it to the usage history, and to
// the debts of the limits in which it still counts.
//
// Seq increases from one record of an ID to the next, and the cluster ignores all but a higher one
// than before (R8). So a batch with a record must also have all earlier unacknowledged ones.
type Record struct {
	ID     ID     `cbor:"1,keyasint"`
	Seq    uint64 `cbor:"9,keyasint,omitempty"`
	Budget string `cbor:"2,keyasint"`
	// Key is as Part.Key, which need not be UTF-8. Amount lowers the budget's windows unless it is 0.
	Key    []byte         `cbor:"3,keyasint,omitempty"`
	Amount budget.Credits `cbor:"4,keyasint,omitempty"`
	// Used is the usage, of which leases have covered Reserved.
	Used     []Cost `cbor:"5,keyasint"`
	Reserved []Cost `cbor:"6,keyasint,omitempty"`
	// The usage counts as evenly spread over Span, which has ended Age ago.
	Age  time.Duration `cbor:"7,keyasint,omitempty"`
	Span time.Duration `cbor:"8,keyasint,omitempty"`
}

// Len returns the number of updates. u may be nil.
func (u *Updates) Len() int {
	if u == nil {
		return 0
	}
	return len(u.Settlements) + len(u.Renewals) + len(u.Records)
}

// ValidateCost checks a cost by name. The error begins with field.
func ValidateCost(field string, cost []Cost) error {
	if len(cost) > maxNames {
		return fmt.Errorf("%s: names %d metrics, at most %d", field, len(cost), maxNames)
	}
	for i, c := range cost {
		switch {
		case c.Name == "" || len(c.Name) > budget.MaxNameLen:
			return fmt.Errorf("%s: a name has %d bytes, must have 1..%d",
				field, len(c.Name), budget.MaxNameLen)
		case !utf8.ValidString(c.Name): // a log entry with such text cannot be decoded
			return fmt.Errorf("%s: %s must be UTF-8", field, budget.Quote(c.Name))
		case i > 0 && cmp.Compare(cost[i-1].Name, c.Name) >= 0:
			return fmt.Errorf("%s: %s must come in order of name, and once", field, budget.Quote(c.Name))
		case c.N < 0 || c.N > budget.MaxAmount:
			return fmt.Errorf("%s: %.40s is %d, must be in 0..%d", field, c.Name, c.N, budget.MaxAmount)
		}
	}
	return nil
}

// validateTextSize checks the batch against maxTextBytes.
func (b *Batch) validateTextSize() error {
	n := 0
	add := func(cost []Cost) {
		for _, c := range cost {
			n += len(c.Name)
		}
	}
	for i := range b.Holds {
		add(b.Holds[i].Cost)
	}
	if u := b.Updates; u != nil {
		for i := range u.Settlements {
			add(u.Settlements[i].Used)
		}
		for _, r := range u.Records {
			add(r.Used)
			add(r.Reserved)
			n += len(r.Budget) + len(r.Key)
		}
	}
	if n > maxTextBytes {
		return fmt.Errorf("holds and updates: have %d bytes of names and keys, must have at most %d",
			n, maxTextBytes)
	}
	return nil
}

// validateHolds checks the holds of a batch with the given number of items.
func validateHolds(holds []Hold, items int) error {
	if len(holds) > MaxItems {
		return fmt.Errorf("holds: has %d entries, must have at most %d", len(holds), MaxItems)
	}
	next := 0 // the lowest position that the next hold may have
	for i, h := range holds {
		switch {
		case h.Item < 0 || h.Item >= items || h.Part < 0 || h.Part >= MaxParts ||
			h.Item*MaxParts+h.Part < next:
			return fmt.Errorf("holds[%d]: must name a part of an item, in order and once", i)
		case h.Lifetime < MinLifetime || h.Lifetime > MaxLifetime:
			return fmt.Errorf("holds[%d].lifetime: is %s, must be in %s..%s",
				i, h.Lifetime, MinLifetime, MaxLifetime)
		}
		if err := ValidateCost("holds.cost", h.Cost); err != nil {
			return err
		}
		next = h.Item*MaxParts + h.Part + 1
	}
	return nil
}

func (u *Updates) validate() error {
	if u == nil {
		return nil
	}
	if n := max(len(u.Settlements), len(u.Renewals), len(u.Records)); n > MaxUpdates {
		return fmt.Errorf("updates: a list has %d entries, must have at most %d", n, MaxUpdates)
	}
	for i := range u.Settlements {
		if err := ValidateCost("settlements.used", u.Settlements[i].Used); err != nil {
			return err
		}
	}
	for i := range u.Records {
		r := &u.Records[i]
		if len(r.Used) == 0 || r.Age < 0 || r.Span < 0 || max(r.Age, r.Span) > budget.MaxPer {
			return errors.New("records: each must have a usage, and times within the longest period")
		}
		if !utf8.ValidString(r.Budget) {
			return fmt.Errorf("records.budget: %s must be UTF-8", budget.Quote(r.Budget))
		}
		err := cmp.Or(ValidateCost("records.used", r.Used), ValidateCost("records.reserved", r.Reserved))
		if err != nil {
			return err
		}
	}
	return nil
}
