package model

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/cluster/spend"
)

// This file checks the audit log (docs/operations/access-and-audit.md) and the usage history
// (docs/guides/usage.md).

// change runs a command of a client on a budget, or on the access policy if the name is empty. The
// audit log must get a record if and only if the command has changed something.
func (w *world) change(name, as string, do func(context.Context) (changed bool, _ error)) error {
	latest := func() (r admin.AuditRecord) {
		records, err := w.operator().Audit(w.t.Context(), admin.AuditQuery{Budget: name, Limit: 1})
		if w.check(err); len(records) > 0 {
			r = records[0]
		}
		return r
	}
	before, changed := latest(), false
	err := w.command(func(ctx context.Context) (err error) {
		changed, err = do(ctx)
		return err
	})
	after := latest()
	if recorded := after.ID != before.ID; recorded != changed && (changed || name != "") ||
		changed && after.Client != as {
		w.violate("audit", nil, "%s changed something: %t, but the latest record was %d and is %+v",
			as, changed, before.ID, after)
	}
	return err
}

// series names the usage of one key and metric.
type series struct{ budget, key, metric string }

// noteUsage adds an admission to the usage that the history must have.
func (w *world) noteUsage(r *request) {
	if !w.inSync(r.process, r.start) || r.edits != w.edits() {
		// Exemption: a request that spans an edit may be in the history of the old key or parent.
		w.usageInexact = true
		return
	}
	w.hierarchy(r.budget).each(r, func(l *limit, key string, weight int64) {
		if s := (series{l.policy.Name, key, l.Metric}); l == l.policy.meteredLimit(l.Metric) {
			w.usage[s] = append(w.usage[s], charge{request: r, weight: weight,
				isSlot: r.cost[l.Metric] < r.n})
		}
	})
}

// meteredLimit returns the limit whose grants the history counts for a metric: the oldest one, and
// of those the longest.
func (p *policy) meteredLimit(metric string) (metered *limit) {
	for _, l := range p.limits {
		if l.Metric == metric && !l.Concurrent() && (metered == nil ||
			cmp.Or(l.created.Compare(metered.created), cmp.Compare(metered.Per, l.Per)) < 0) {
			metered = l
		}
	}
	return metered
}

// noteShadowUsage is noteUsage for a request that only shadow mode has admitted.
func (w *world) noteShadowUsage(r *request) {
	if r.is(durable) { // it counts as reserved, however it is settled
		w.usageInexact = true
	} else {
		w.noteUsage(r)
	}
}

// noteLostShadowReports follows each step. A pending report may be lost if its client is cut off.
//
// Exemption: a trial's report may also lack its last seconds before an edit of the limits or keys.
func (w *world) noteLostShadowReports() {
	for _, r := range w.admitted {
		if r.awaitsShadowReport() && (r.edits != w.edits() || !w.inSync(r.process, r.start)) {
			r.reportLost, w.usageInexact = true, true
		}
	}
}

// awaitsShadowReport reports whether the request's usage may be known only to its client.
func (r *request) awaitsShadowReport() bool {
	return r.verdict == client.Shadowed && r.client == r.process.client &&
		(r.is(reserves) || r.end.After(r.process.reportedUntil))
}

// checkUsage settles all local reservations, closes all limiters and reads the usage history. It
// has at least what was admitted, and exactly that unless a lease was stranded or a debt was made.
func (w *world) checkUsage(step) {
	w.startNodes()
	w.calls.Wait()
	w.flushSpend()
	w.sleep(0)
	for _, r := range w.admitted {
		if r.reservation != nil && !r.settled {
			_ = r.reservation.Settle(r.settle(r.n)) // fails if it has expired, at the same cost
		}
	}
	w.restartClients()
	if w.sleep(0); w.wrongClocks {
		return // the history follows the wall clocks
	}
	for _, name := range slices.Sorted(maps.Keys(w.policies)) {
		page, err := w.operator().Usage(w.t.Context(), name, admin.UsageQuery{})
		w.check(err)
		got := map[series]int64{}
		for s := range w.usage {
			if s.budget == name {
				got[s] = 0
			}
		}
		money := int64(0)
		for _, row := range page.Rows {
			if row.Metric == spend.Cost {
				money += int64(row.Used)
			} else {
				got[series{name, row.Key, row.Metric}] += int64(row.Used)
			}
		}
		w.judgeSpend(name, money)
		for s, used := range got {
			w.judgeUsage(s, used)
		}
	}
}

func (w *world) judgeUsage(s series, got int64) {
	var least, most int64
	for _, c := range w.usage[s] {
		if !c.request.reportLost {
			least += c.credits()
		}
		if most += c.credits(); c.request.refundLost {
			most += c.request.n*c.weight - c.credits()
		}
	}
	if got < least || got > most && !w.usageInexact && !w.indebted {
		w.violate("usage", nil, "the history of %+v has %d, want %d to %d", s, got, least, most)
	}
}
