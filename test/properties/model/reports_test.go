package model

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
)

// This file checks the audit log (docs/operations/access-and-audit.md) and the usage history
// (docs/guides/usage.md).

// change runs a command of a client on a budget, or on the access policy if the name is empty. The
// audit log must get a record if and only if the command has changed something.
func (w *world) change(name, as string, do func(context.Context) (changed bool, _ error)) error {
	before, changed := w.latestRecord(name), false
	err := w.command(func(ctx context.Context) (err error) {
		changed, err = do(ctx)
		return err
	})
	after := w.latestRecord(name)
	if recorded := after.ID != before.ID; recorded != changed && (changed || name != "") ||
		changed && after.Client != as {
		w.violate("audit", nil, "%s changed something: %t, but the latest record was %d and is %+v",
			as, changed, before.ID, after)
	}
	return err
}

// checkKeysAudited checks that the records after an ID name as many keys as have changed.
func (w *world) checkKeysAudited(name string, id uint64, changed int) {
	records, err := w.operator().Audit(w.t.Context(), admin.AuditQuery{Budget: name, Action: "key"})
	w.check(err)
	named := 0
	for _, r := range records {
		switch {
		case r.ID <= id:
		case r.Action == "key.batch":
			named += len(r.Changes) - 1 // the first one is their number
		default:
			named++
		}
	}
	if named != changed {
		w.violate("audit", nil, "%d keys have changed, but the records name %d", changed, named)
	}
}

// latestRecord returns the latest audit record of a budget, or of anything if the name is empty. It
// skips the records of inline budgets, which a pending call may create at any time.
func (w *world) latestRecord(name string) admin.AuditRecord {
	const limit = 16 // more than the inline budgets that are created during one command
	records, err := w.operator().Audit(w.t.Context(), admin.AuditQuery{Budget: name, Limit: limit})
	w.check(err)
	for _, r := range records {
		if r.Budget == name || !strings.HasPrefix(r.Budget, inlineNamespace+"/") {
			return r
		}
	}
	return admin.AuditRecord{}
}

// TestUsageThroughOutages plays scripts whose callers fail open, and compares the usage history
// with their admissions.
func TestUsageThroughOutages(t *testing.T) {
	if playSeeds(t, 10, generateOutageUsage).FailedOpen == 0 {
		t.Error("no admission that failed open had to be in the usage history")
	}
}

// generateOutageUsage returns a script with traffic before, during and after two failures. A
// process may be killed before or after it can report what it has admitted.
func generateOutageUsage(seed uint64) script {
	e := &editor{Rand: rand.New(rand.NewPCG(seed, 10))}
	oneOf := func(values string) string { return pick(e.Rand, strings.Split(values, "|")) }
	e.add("put kind=%s amount=%s per=1m degraded=%s %s", oneOf("window|sliding|bucket|aligned"),
		oneOf("20|200|5000"), oneOf("open|open|share"), e.args("keys weight"))
	via := oneOf("|via=keyed")
	traffic := func() {
		for _, process := range parameters["client"] {
			e.add("%s client=%s %s %s repeat=%s deadline=250ms",
				oneOf("Allow|AllowCost|DecideCost|DecideCost|TryReserve"), process, via, e.args("n"),
				oneOf("1|3|20"))
		}
	}
	for range 2 {
		traffic()
		e.add("%s\nsleep time=11s", oneOf("outage|outage|partition client=2"))
		traffic()
		e.add("%s\nrecover\nsleep time=11s", oneOf("||kill client=2|Close client=2 "+via))
		e.add("%s", oneOf("||kill client=3"))
	}
	e.add("usage")
	return e.script
}

// series names the usage of one key and metric.
type series struct{ budget, key, metric string }

// noteUsage adds an admission to the usage that the history must have.
func (w *world) noteUsage(r *request) {
	inSync := w.inSync(r.process, r.start)
	w.leasesStranded = w.leasesStranded || !inSync
	if r.edits != w.edits() || !inSync && (r.process.missedEdit || w.restores > 0) {
		// Exemption: a request that spans an edit may be in the history of the old key or parent. One
		// that spans a restore may have spent a lease of the lost cluster.
		w.usageInexact = w.usageInexact || r.edits != w.edits() || r.process.missedEdit
		r.unnoted, w.leasesStranded = true, true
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
		if l.Metric == metric && !l.isSlots() && (metered == nil ||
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

// awaitsOutageReport reports whether the request has failed open, and its client may not have
// reported that yet. A reservation is reported when it is settled.
func (r *request) awaitsOutageReport() bool {
	return r.verdict == client.FailedOpen && r.client == r.process.client &&
		(r.is(reserves|metered) || r.end.After(r.process.reportedUntil))
}

// noteRedirectedOutageReports follows each step.
//
// Exemption: the cluster counts a report under the definition that it has when the report arrives.
// A restored cluster may get a report that world.usage has lost with the old one.
func (w *world) noteRedirectedOutageReports() {
	for _, r := range w.admitted {
		if !r.awaitsOutageReport() {
			continue
		}
		if r.edits != w.edits() {
			r.reportLost, w.usageInexact = true, true
		}
		r.unnoted = r.unnoted || r.restores != w.restores
	}
}

// checkUsage settles all local reservations, and reads the usage history before and after it closes
// all limiters.
func (w *world) checkUsage(step) {
	w.startNodes()
	w.calls.Wait()
	w.flushSpend()
	w.sleep(0)
	for _, r := range w.admitted {
		if r.reservation != nil && !r.settled {
			r.settle(r.n)
			_ = r.reservation.Settle(r.cost) // fails if it has expired, at the same cost
		}
	}
	w.readUsage(true)
	w.restartClients()
	w.readUsage(false)
}

// readUsage checks the usage history of each budget. Limiters may be open if running is set.
func (w *world) readUsage(running bool) {
	if w.sleep(0); w.wrongClocks {
		return // the history follows the wall clocks
	}
	for _, name := range slices.Sorted(maps.Keys(w.policies)) {
		page, err := w.operator().Usage(w.t.Context(), name, admin.UsageQuery{})
		w.check(err)
		used, uncertain := map[series]int64{}, map[series]int64{}
		for s := range w.usage {
			if s.budget == name {
				used[s] = 0
			}
		}
		money := int64(0)
		for _, row := range page.Rows {
			if row.Uncertain < 0 || row.Used < 0 || row.Used+row.Uncertain == 0 {
				w.violate("usage", nil, "the credits of %+v are out of range", row)
			}
			if s := (series{name, row.Key, row.Metric}); row.Metric == moneyMetric {
				money += int64(row.Used + row.Uncertain)
			} else {
				used[s] += int64(row.Used)
				uncertain[s] += int64(row.Uncertain)
			}
		}
		if !running {
			w.judgeSpend(name, money)
		}
		for s := range used {
			w.judgeUsage(s, used[s], uncertain[s], running)
		}
	}
}

// judgeUsage checks that true usage is between used and used+uncertain. Once all limiters have
// closed, it equals that sum unless a lease was stranded, and nothing is uncertain unless a session
// was lost. A debt ends the upper bounds.
func (w *world) judgeUsage(s series, used, uncertain int64, running bool) {
	var least, most int64
	for _, c := range w.usage[s] {
		r := c.request
		pending := running && (r.mayBeUnreported() || r.awaitsShadowReport())
		if !r.reportLost && !pending {
			least += c.credits()
			if r.verdict == client.FailedOpen {
				w.FailedOpen++
			}
		}
		if most += c.credits(); r.refundLost {
			most += r.n*c.weight - c.credits()
		}
	}
	if running || w.leasesStranded {
		most += w.unconfirmedUsage(s)
	}
	w.Uncertain += uncertain
	switch {
	case used+uncertain < least:
		w.violate("usage", nil, "the history of %+v has %d and %d uncertain, want at least %d",
			s, used, uncertain, least)
	case w.usageInexact || w.indebted:
	case used > most, used+uncertain > most && !running && !w.leasesStranded:
		w.violate("usage", nil, "the history of %+v has %d and %d uncertain, want %d to %d",
			s, used, uncertain, least, most)
	case uncertain > 0 && !running && !w.sessionsLost:
		w.violate("usage", nil, "all limiters have closed, but %+v has %d uncertain", s, uncertain)
	}
}

// unconfirmedUsage returns how much the history may count as certain beyond world.usage, until the
// limiters have reported: refunds, admissions that noteUsage exempts, and exact grants whose
// callers did not get them.
func (w *world) unconfirmedUsage(s series) (sum int64) {
	for _, r := range w.requests {
		rejected := !r.is(waits|joined) &&
			(errors.Is(r.err, client.ErrDenied) || errors.Is(r.err, client.ErrPending))
		switch {
		case !slices.Contains(r.accounts, accountName{s.budget, s.key}), rejected:
		case r.is(metered):
			sum += (max(0, r.n) + meterChunk) * r.weight
		case r.err != nil, r.unnoted:
			sum += max(0, r.n) * r.weight
		default:
			sum += (r.n - r.spent) * r.weight
		}
	}
	return sum
}
