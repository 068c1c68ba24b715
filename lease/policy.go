package lease

import (
	"math"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
)

// openingGrace is how long a new holder keeps its first credit even if credits are scarce, for a
// program that opens a limiter in order to call it at once.
const openingGrace = 100 * time.Millisecond

// leasePolicy is what the holder knows of one limit's callers. It decides how many credits are
// leased ahead and returned (prefetch.go), and does not affect safety.
type leasePolicy struct {
	demand demand

	readyFor time.Duration // see Config.ReadyFor
	unkeyed  bool          // see Config.Unkeyed
	// idleRenewals is Config.IdleRenewals.
	idleRenewals uint16
	bursts       bursts
	// lastNonBlocking is the Reading.Mono of the last non-blocking caller, if sawNonBlocking.
	lastNonBlocking int64
	sawNonBlocking  bool
	// unused says that no caller has come since Holder.Prefetch.
	unused  bool
	stocked bool // the last grant exceeded askedBacklog
	// yieldedAt is the Reading.Mono of the last recall of any limit, if yielded.
	// returnsAll says that no request has answered a recall of this limit yet.
	yielded, returnsAll bool
	yieldedAt           int64
	// graceEnds is the Reading.Mono until which an unused limit keeps one credit.
	graceEnds int64
	// askedBacklog is what callers waited for when the holder made its last request.
	askedBacklog budget.Credits
	// reported is how many credits the leader counts as unspent after that request. Later refunds are
	// added, because they have their own threshold for a report.
	reported budget.Credits
}

// Prefetch makes a new holder lease one credit of each limit, so that its first non-blocking caller
// is admitted. It reports false if the holder prefetches nothing: in strict mode, with slots, or
// without Config.ReadyFor. It leases no money: one microdollar pays for no request, and would be
// reported as spend.
func (h *Holder) Prefetch(now Reading) (prefetches bool) {
	now = h.observe(now)
	if h.concurrent || h.rules.Mode == budget.ModeStrict || h.readyFor <= 0 || len(h.states) == 0 {
		return false
	}
	for i := range h.states {
		if l := &h.states[i]; l.limit.Metric != money.Metric {
			p := &l.policy
			p.unused, p.graceEnds, prefetches = true, math.MaxInt64, true
			p.yielded = false // an earlier recall does not delay this credit
			p.demand.touch(now.Mono)
		}
	}
	return prefetches
}

// startGrace starts the opening grace period with the first response.
func (h *Holder) startGrace(now Reading) {
	for i := range h.states {
		if l := &h.states[i]; l.policy.graceEnds == math.MaxInt64 {
			l.policy.graceEnds = after(now.Mono, openingGrace)
		}
	}
}

func (p *leasePolicy) inGrace(now Reading) bool { return p.unused && now.Mono < p.graceEnds }

// expectsNonBlocking reports whether further non-blocking callers are expected at a Reading.Mono.
func (l *limitState) expectsNonBlocking(at int64) bool {
	p := &l.policy
	// The standby lasts at least IdleAfter, so the first comparison is only a shortcut.
	return p.sawNonBlocking && (at < p.lastNonBlocking+int64(IdleAfter) || at < l.standbyEnds())
}
