package parts

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// MaxAsks bounds the asks of one request: two for each limit, since an edit may have replaced it.
const MaxAsks = 2 * budget.MaxLimits

// MaxRenewInterval is the longest time between two asks of a connected limiter that holds or wants
// parts.
const MaxRenewInterval = 15 * time.Second

// Ask acquires, renews or releases a session's parts of one limit. All amounts are in
// 0..budget.MaxAmount.
type Ask struct {
	// Limit is the limit's serial number. The limit may have been removed.
	Limit uint64 `cbor:"1,keyasint"`
	// Keep is how many parts the limiter still holds. It has given up all others for good (R8).
	Keep budget.Credits `cbor:"2,keyasint,omitempty"`
	// Need is how many parts the current demand calls for, and Want how many a recent peak does:
	// Need <= Want. Both include Keep. Wants are served only after the needs of all sessions.
	// A Need of all parts means that the limiter is saturated. It then leaves headroom to the others.
	Need budget.Credits `cbor:"3,keyasint,omitempty"`
	Want budget.Credits `cbor:"4,keyasint,omitempty"`
	// Spent is how many credits the session has ever spent from parts of the limit, including those
	// that were refunded. It saturates at budget.MaxAmount, which means unknown.
	Spent budget.Credits `cbor:"5,keyasint,omitempty"`
	// Cooldown describes the parts that this ask releases.
	Cooldown Cooldown `cbor:"6,keyasint,omitzero"`
}

// CooldownSteps is the number of steps into which a Cooldown divides a period.
const CooldownSteps = 32

// Cooldown is a histogram of how long released parts must still count (P4). Element i is the number
// of parts that their holder could have reused i steps after the release, so element 0 has those
// that were not spent in the last period. Parts that it omits count for a whole period.
type Cooldown [CooldownSteps]budget.Credits

// cooldownStep returns the length of a step of a Cooldown.
func cooldownStep(period time.Duration) time.Duration { return period/CooldownSteps + 1 }

// Validate returns an error if an amount of the ask is out of range.
func (a *Ask) Validate() error {
	inRange := func(field string, n, least budget.Credits) error {
		if n < least || n > budget.MaxAmount {
			return fmt.Errorf("%s: is %d, must be in %d..%d", field, n, least, budget.MaxAmount)
		}
		return nil
	}
	return cmp.Or(inRange("keep", a.Keep, 0), inRange("need", a.Need, 0),
		inRange("want", a.Want, a.Need), inRange("spent", a.Spent, 0),
		inRange("cooldown", slices.Min(a.Cooldown[:]), 0),
		inRange("cooldown", slices.Max(a.Cooldown[:]), 0))
}

// Grant answers an Ask.
type Grant struct {
	// Limit is that of the Ask.
	Limit uint64 `cbor:"1,keyasint"`
	// Size is how many parts the session holds now, and Period the cluster time that must pass between
	// two uses of one part.
	Size   budget.Credits `cbor:"2,keyasint,omitempty"`
	Period time.Duration  `cbor:"3,keyasint,omitempty"`
	// TTL is the cluster time from the command's effect until the lease of the parts ends (R5).
	TTL time.Duration `cbor:"4,keyasint,omitempty"`
	// Target is the session's fair share. If it is less than Size, the lease was not extended, and the
	// limiter releases the excess. If it is more, the limiter asks again soon.
	Target budget.Credits `cbor:"5,keyasint,omitempty"`
}
