package replay

import (
	"math"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/impact"
)

// A sliding window or token bucket holds a direct charge until its grant expires, or until the
// client confirms it. The client's next request carries the confirmation. If the cluster asks for
// it, the client sends it after impact.ConfirmDelay at the latest. This file has the ledger's rules
// for that, with one client. The tests compare it with a cluster.

// minConfirmedPart is the part of a sliding window's period that a confirmation must gain.
const minConfirmedPart = 200

// never is the confirmation time of a charge that waits for the next request.
const never = budget.Instant(math.MaxInt64)

// confirmBy returns when the client confirms a new timed charge if no request follows.
func (d *draw) confirmBy(now budget.Instant) budget.Instant {
	if d.pacer != nil { // the replay ignores that a busy limiter ends a paced lease later
		return now
	}
	if spec := &d.tier.spec; spec.Kind == budget.KindBucket {
		charged, tolerated := d.account.charges.Sum, spec.Burst/impact.UnconfirmedPart
		room := spec.Burst - charged - d.account.tokens - 1
		if charged > tolerated && spec.RefillTime(max(0, room+tolerated)) < d.ttl {
			return now.Add(impact.ConfirmDelay)
		}
	}
	return never
}

// confirm shortens the charges of the target's last request. Call it before their accounts advance.
func (t *target) confirm() {
	at := min(t.confirmAt, t.engine.now)
	for i := range t.draws {
		d := &t.draws[i]
		if d.unconfirmed.N == 0 {
			continue
		}
		spec := &d.base.spec
		until := roundEnd(spec, at+1).Add(spec.CountsAfterExpiry())
		if gain := d.unconfirmed.Until.Sub(until); gain > 0 &&
			(spec.Kind == budget.KindBucket || gain >= spec.Per/minConfirmedPart) {
			d.account.charges.Move(d.unconfirmed.Until, until, d.unconfirmed.N)
		}
		d.unconfirmed.N = 0
	}
}
