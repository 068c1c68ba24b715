package fsm_test

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/documents"
)

func init() { register(generator{"merge", 8, (*world).merge}) }

// merge commits what State.Merge proposes for a text like the stored budget, sometimes with damage.
func (w *world) merge() {
	b, _ := w.budget()
	if w.oneIn(3) {
		b.Limits, b.Plans = []budget.Limit{w.limit(b.Limits[0].Metric)}, nil
	}
	b.Owner, b.Sources = budget.Owner{}, nil
	r := fsm.MergeRequest{Write: documents.Write{Budget: b.Canonical(), Fields: budget.KeyAll,
		Source: documents.Source{Kind: pick(w, documents.Apply, documents.Agent, documents.Gateway),
			Name: pick(w, "a", "b"), Named: w.oneIn(2)},
		Renew: w.oneIn(2), Prune: w.oneIn(6), PruneKeys: w.oneIn(6), Unblock: w.oneIn(6)}}
	if r.Budget.Validate() != nil {
		return
	}
	for _, key := range slices.Sorted(slices.Values(w.names)) {
		if k := w.listedKey(r.Budget, key); k.Validate(r.Budget) == nil && !w.oneIn(4) {
			r.Keys = append(r.Keys, k.Canonical(r.Budget))
		}
	}
	if w.oneIn(8) {
		r.Write = documents.Write{Source: r.Source, Budget: budget.Budget{Name: b.Name}, Remove: true}
	}
	m, _ := w.state.Merge(r)
	if c := cmp.Or(m.Definition, m.Keys); c != nil {
		if w.oneIn(4) {
			w.damageMerge(m)
		}
		w.batch(*c)
	}
	w.state.Origins(b.Name, w.names[0])
}

func (w *world) listedKey(b budget.Budget, key string) budget.KeySettings {
	k := budget.KeySettings{Key: key, Blocked: w.oneIn(4)}
	d := pick(w, 0, 0, time.Second, time.Minute)
	if k.Blocked {
		k.BlockedFor = d
	}
	if len(b.Plans) > 0 && w.oneIn(2) {
		k.Plan = pick(w, b.Plans...).Name
	}
	if l := pick(w, b.Limits...); w.oneIn(2) {
		k.Overrides = []budget.KeyOverride{{For: d, LimitAmount: budget.LimitAmount{Metric: l.Metric,
			Per: l.Per, Kind: l.Kind, Zone: w.zoneOf(l, b), Amount: w.amount(0, 60, 200)}}}
	}
	return k
}

// damageMerge gives the commands of a merge values that no leader would propose.
func (w *world) damageMerge(m fsm.Merge) {
	if c := m.Definition; c != nil && c.PutBudget != nil && c.PutBudget.Documents != nil {
		set := c.PutBudget.Documents
		set.Commands = append(slices.Clone(set.Commands), documents.Setting{
			Name: pick(w, "limit m/1m", "plan pro", "mode", "other"),
			Value: pick(w, budget.Budget{Keyed: true}, budget.Budget{Limits: []budget.Limit{{}}},
				budget.Budget{Plans: []budget.Plan{{Name: "pro", Limits: []budget.LimitAmount{{}}}}},
				budget.Budget{Rules: budget.Rules{Mode: "other"}}, budget.Budget{})})
	}
	if m.Keys == nil {
		return
	}
	for _, edit := range m.Keys.SetKeys.Edits {
		for i := range edit.Put {
			e := &edit.Put[i]
			e.Source, e.Revision = pick(w, e.Source, "", "?"), pick[uint64](w, 0, 1, math.MaxUint64)
			e.Setting.Lineage = pick(w, e.Setting.Lineage, e.Setting.Lineage, documents.NewLineage, 1)
			e.Value = documents.Value{Plan: pick(w, "", "pro", "\n"), Amount: w.amount(0, 1, 100),
				Burst: w.amount(0, 1), Per: pick[time.Duration](w, 0, 1, math.MaxInt64),
				Until: pick(w, 0, -1, w.now.Add(time.Second), math.MaxInt64)}
		}
	}
}
