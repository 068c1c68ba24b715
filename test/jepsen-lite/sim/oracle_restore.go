package sim

import (
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/trace"
)

// lostCluster is the cluster that a restore replaced. The oracle assumes the worst of it: at its
// last instant, it leased all of every limit, for as long as the new cluster ever does.
type lostCluster struct {
	stoppedAt int64 // the true instant at which the restore was stamped
}

// firstGrant is the first grant of a limit in a restored cluster.
type firstGrant struct {
	at       int64 // true time; 0: it has not granted yet
	lookback int64 // for how long earlier admissions counted against that grant
}

// restored notes the restore of a backup.
func (o *oracle) restored() {
	if o.lost == nil { // further events of the entry list the removed limits
		o.lost = &lostCluster{o.stampedAt}
	}
}

// checkClosure verifies that a limit first granted only after the lost cluster's leases had expired
// and stopped counting, in true time (Restored.Goes_on_as_one). Ttl is that of the grant e, which
// the lost cluster could have made too.
func (o *oracle) checkClosure(e *trace.Event, ttl int64) {
	if o.lost == nil {
		return
	}
	l := o.limit(e.Limit)
	if l.opened.at == 0 {
		l.opened = firstGrant{e.At, l.lookback(o.t)}
	}
	if l.kind == budget.KindBucket && l.changed {
		ttl = 0 // the lost cluster's limit could not grant such a lease
	}
	if l.budget == "b" && l.metric == "requests" {
		ttl = max(ttl, o.removedTTL)
	}
	// Holders shorten a TTL by the drift bound, and cluster time may gain as much.
	want := (ttl + l.opened.lookback) / (1_000_000 + o.drift) * 1_000_000
	if waited := l.opened.at - o.lost.stoppedAt; waited < want {
		o.violate(e, "closure after a restore: limit %d granted after %d ns, want at least %d",
			e.Limit, waited, want)
	}
}

// lookback returns for how long before cluster time t an admission counts against a grant at t.
func (l *terms) lookback(t int64) int64 {
	switch l.kind {
	case budget.KindWindow:
		return t % l.span
	case budget.KindSliding:
		return l.per
	case budget.KindBucket: // the time that it takes to fill, as it was created
		return l.per / l.levels[0].amount * l.levels[0].burst
	}
	return 0 // slots and first-hit windows end with their leases
}
