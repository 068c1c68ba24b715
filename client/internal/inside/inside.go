// Package inside is how other packages reach the limiters of a client: clienttest, which drives
// them through time, and metrics. Package client sets the functions. Each takes a *client.Client.
package inside

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

var (
	// Wake has every limiter look at its clock, which was moved.
	Wake func(client any)
	// Retry has every limiter that waits for a notice ask again at once.
	Retry func(client any)
	// Rest reports whether every limiter is at rest: nothing is under way or due or, in an outage, it
	// knows that nobody answers. Next is how long nothing will be due.
	Rest func(client any, outage bool) (next time.Duration, atRest bool)
	// IdleFor returns for how long no limiter needs a session.
	IdleFor func(client any) time.Duration
	// Suspend has limiters close their sessions and pause until Wake. It fails during a request.
	Suspend func(client any) bool
	// Prefetch has standalone limiters lease a credit: all, or a budget's denied or blocked ones.
	Prefetch func(client any, budget string)
	// Totals returns what the limiters of each budget did, closed ones included.
	Totals func(client any) map[string]*Total
	// Spend has the limiters of a budget spend all that they hold, and ask for more. With a key, only
	// that key's do. It reports whether they held anything, or have not been denied yet.
	Spend func(client any, budget, key string) (spent bool)
)

// Total is what the limiters of one budget did.
type Total struct {
	Limiters, Waiting, Unavailable int // of the open ones, and of their callers
	Counters                       any // a client.Counters
	Limits                         map[Limit]*LimitTotal
	// Waits counts the callers that had to wait, by WaitBound. Waited is how long all of them did.
	Waits  [WaitBuckets + 1]uint64
	Waited time.Duration
	// Autonomy is the shortest one of the regional limiters, if Regional says that there are any.
	Autonomy time.Duration
	Regional bool
}

// Limit names a limit that a limiter draws on.
type Limit struct{ Metric, Kind, Per string }

// LimitTotal is what has become of the credits of one limit, and how often it has denied.
type LimitTotal struct {
	lease.Tally
	Owed, InUse               budget.Credits
	UsedUp, Blocked, TooLarge uint64
}

// WaitBuckets is how many bounds Total.Waits has.
const WaitBuckets = 10

// WaitBound returns bound i, inclusive: from 1 ms on, each is four times the one before.
func WaitBound(i int) time.Duration { return time.Millisecond << (2 * i) }
