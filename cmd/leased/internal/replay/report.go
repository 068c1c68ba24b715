package replay

import (
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/impact"
)

func (e *engine) report() *impact.Report {
	r := &impact.Report{Source: impact.SourceReplay, Budgets: []impact.Budget{}}
	if e.started {
		r.From, r.To = e.calendar(e.first).UTC(), e.calendar(e.now).UTC()
	}
	for _, t := range e.targets {
		if e.byName == nil || t.result.Requests+t.keyless > 0 {
			r.Budgets = append(r.Budgets, t.report())
		}
	}
	if e.byName == nil && len(e.targets) > 1 {
		r.Notes = append(r.Notes, "Each budget was replayed on the whole log, independently of the "+
			"others: see --budget and --budget-field.")
	}
	if e.anyDraw(func(d draw) bool {
		return d.base.spec.Kind == budget.KindWindow && d.zone == nil && !d.base.spec.FirstHit
	}) {
		r.Notes = append(r.Notes, "Fixed windows without align start at multiples of their period. "+
			"In a cluster, they start at other times.")
	}
	if e.anyDraw(func(d draw) bool {
		return slices.ContainsFunc(d.tiers, func(t *tier) bool { return t.spec.Paced() })
	}) {
		r.Notes = append(r.Notes, "A burst that refills in under 160 ms was replayed for one process. "+
			"Live, each process has its own burst, so more can be admitted.")
	}
	r.Notes = appendCount(r.Notes, e.unrouted.n,
		"Skipped %s without a replayed budget in --budget-field, such as %s.", e.unrouted.example)
	r.Notes = appendCount(r.Notes, e.late,
		"Replayed %s late, because of durations that span too many lines.")
	return r
}

func (t *target) report() impact.Budget {
	b := t.result
	b.Limits = []impact.Limit{}
	for _, d := range t.draws {
		for _, tr := range d.tiers {
			// A plan is listed if it has requests, and an override if it has denials.
			if tr != &d.base && t.denied[tr] == 0 && (tr.peak == 0 || tr.key != "") {
				continue
			}
			row := impact.Limit{Budget: t.levels[d.level].budget.Name, Plan: tr.plan, Key: tr.key,
				Limit: tr.spec, Denied: t.denied[tr], Smallest: d.smallest(tr, tr.peak)}
			if tr.spec.Concurrent() && !tr.spec.Blocked && !t.engine.hasDurations {
				row.Skipped = "needs --duration"
			}
			b.Limits = append(b.Limits, row)
		}
	}
	if own := t.levels[0]; own.budget.Keyed {
		for _, k := range own.keys {
			if k.counts.Requests > 0 {
				b.AddKey(own.reportKey(k))
			}
		}
	}
	b.RankKeys(0)
	b.Notes = appendCount(nil, t.keyless, "Skipped %s with a missing or invalid key.")
	b.Notes = appendCount(b.Notes, t.unknownPlans.n,
		"The budget's own amounts applied to %s with an unknown plan, such as %s.",
		t.unknownPlans.example)
	for _, lv := range t.levels {
		if lv.budget.Sharing != nil {
			b.Notes = append(b.Notes, fmt.Sprintf("Fair sharing of %s is not replayed: its requests "+
				"were admitted first come, first served.", lv.budget.Name))
		}
	}
	return b
}

func (lv *level) reportKey(k *key) impact.Key {
	out := impact.Key{Key: k.name, Counts: k.counts, Blocked: k.blocked}
	if k.plan != nil {
		out.Plan = k.plan.name
	}
	for i := range k.accounts {
		a := &k.accounts[i]
		peak := a.demand.Peak
		if k.pacers != nil && k.pacers[i].tier == a.tier {
			peak = max(peak, k.pacers[i].demand.Peak)
		}
		if a.tier == nil || peak <= a.tier.spec.Amount {
			continue
		}
		if s := lv.limits[i].smallest(a.tier, peak); s.Amount > 0 {
			out.Needs = append(out.Needs,
				a.tier.spec.With(budget.LimitAmount{Amount: s.Amount, Burst: s.Burst}))
		}
	}
	return out
}

// smallest returns the smallest valid amount of a tier that covers a peak.
func (l *limit) smallest(t *tier, peak budget.Credits) impact.Amount {
	if t != &l.base { // a token bucket has a minimum for plans and overrides
		peak = max(peak, budget.LimitAmount{Amount: peak}.Resolve(l.base.spec).Amount)
	}
	return impact.Smallest(t.spec, peak)
}

// appendCount appends a note about n requests, unless n is 0. They are its first argument.
func appendCount(notes []string, n int64, note string, more ...any) []string {
	if n == 0 {
		return notes
	}
	return append(notes, fmt.Sprintf(note, append([]any{impact.Count(n, "request")}, more...)...))
}
