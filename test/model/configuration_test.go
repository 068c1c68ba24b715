package model

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
)

// savedOverride is an override from before an edit or a restore.
type savedOverride struct {
	of     budget.Budget
	limit  budget.Limit
	key    string
	amount budget.Credits
}

// String returns the override as a dry run names it.
func (o savedOverride) String() string {
	text := fmt.Sprintf("%s/%s=%d", o.limit.Metric, budget.FormatPer(o.limit.Per), o.amount)
	if o.key != "" {
		text += fmt.Sprintf(" for key %q", o.key)
	}
	return text
}

func (p *policy) savedOverrides() (saved []savedOverride) {
	for _, l := range p.limits {
		for _, key := range slices.Sorted(maps.Keys(l.overrides)) {
			saved = append(saved, savedOverride{p.Budget, l.Limit, key, l.overrides[key].amount})
		}
	}
	return saved
}

// retire precedes a change of a budget, and takes its overrides out of the model.
func (w *world) retire(name string, leasesEnd time.Time) []savedOverride {
	p := w.policies[name]
	if p == nil {
		return nil
	}
	saved := p.savedOverrides()
	for _, l := range p.limits {
		l.retire(leasesEnd)
		clear(l.overrides)
	}
	return saved
}

// carryOver puts the overrides that the cluster has kept back into the model. The warnings must
// name exactly the others, except for those whose limit was removed without a successor.
func (w *world) carryOver(saved []savedOverride, warnings string) {
	var status admin.BudgetStatus
	for _, o := range saved {
		p := w.policies[o.of.Name]
		if status.Budget.Name != p.Name {
			status = w.getBudget(p, "")
		}
		same := func(l budget.Limit) bool { return sameLimit(l, o.limit) }
		succeeds := func(l budget.Limit) bool {
			existed := slices.ContainsFunc(o.of.Limits, func(m budget.Limit) bool { return sameLimit(l, m) })
			return same(l) || l.Metric == o.limit.Metric && !existed
		}
		i := slices.IndexFunc(status.Overrides, func(kept admin.Override) bool {
			return kept.Key == o.key && kept.Amount == o.amount && succeeds(p.Limits[kept.Limit])
		})
		named := strings.Contains(warnings, " "+o.String()+",") ||
			strings.Contains(warnings, " "+o.String()+";")
		switch {
		case i >= 0:
			kept := status.Overrides[i]
			p.limits[kept.Limit].overrides[o.key] = w.newOverride(kept.Amount, kept.EndsIn)
			if named && !slices.ContainsFunc(saved, o.isNamesake) {
				w.violate("dry-run", nil, "the override %s was predicted to end, but did not", o)
			}
		case named || strings.Contains(warnings, " more;"):
		case slices.ContainsFunc(p.Limits, same) && p.SameKeys(o.of):
			w.violate("persistence", nil, "the override %s ended unannounced; its %s limit remains",
				o, o.limit.Kind)
		case slices.ContainsFunc(p.Limits, succeeds):
			w.violate("persistence", nil, "the override %s ended unannounced; its limit was replaced", o)
		}
	}
}

// isNamesake reports whether other is an override of another limit that warnings name alike.
func (o savedOverride) isNamesake(other savedOverride) bool {
	return o.String() == other.String() && !sameLimit(o.limit, other.limit)
}

// getBudget reads a budget with the account of a caller's key.
func (w *world) getBudget(p *policy, key string) (status admin.BudgetStatus) {
	var err error
	if key != "" && p.Template != "" {
		status, err = w.operator().GetBudgetOf(w.t.Context(), p.Name, labels(key))
	} else {
		status, err = w.operator().GetBudget(w.t.Context(), p.Name, key)
	}
	w.check(err)
	return status
}

// describe returns everything that a budget file says about b.
func describe(b budget.Budget) string {
	text := fmt.Sprintf("%s keyed=%t key=%q parent=%q %+v weights=%v sharing=%v", b.Name, b.Keyed,
		b.Template, b.Parent, b.Rules, b.Weights, b.Sharing)
	for _, l := range b.Limits {
		text += fmt.Sprintf(" {%s %s%s %d per %s", l.Metric, l.Kind, l.Align, l.InForce(), l.Per)
		if l.Refills() && !l.Blocked {
			text += fmt.Sprint(" burst ", l.Burst)
		}
		text += "}"
	}
	return text
}

// verifyConfiguration compares the cluster's budgets, overrides and permissions with the model's.
func (w *world) verifyConfiguration() {
	listed, err := w.operator().Budgets(w.t.Context())
	w.check(err)
	var got, want []string
	for _, status := range listed {
		if !strings.HasPrefix(status.Budget.Name, inlineNamespace+"/") {
			got = append(got, describe(status.Budget))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(w.policies)) {
		want = append(want, describe(w.policies[name].Budget))
	}
	if !slices.Equal(got, want) {
		w.violate("persistence", nil, "got budgets %q, want %q", got, want)
		return
	}
	policy, err := w.operator().GetAccess(w.t.Context())
	w.check(err)
	if got, want := fmt.Sprint(policy.Clients), fmt.Sprint(w.accessPolicy()); got != want {
		w.violate("persistence", nil, "got permissions %s, want %s", got, want)
	}
	for _, p := range w.policies {
		w.verifyOverrides(p)
	}
}

func (w *world) verifyOverrides(p *policy) {
	keys := []string{""}
	if p.Keyed {
		keys = parameters["key"]
	}
	for _, key := range keys {
		status, account := w.getBudget(p, key), accountKey(p.Budget, key)
		for i, l := range p.limits {
			got, want := status.Limits[i].Limit.InForce(), l.setting(account).amount
			if got == want {
				continue
			}
			property := "persistence"
			if _, own := l.overrides[account]; !own && p.Keyed && l.overrides[""] == (override{}) {
				property = "isolation"
			}
			w.violate(property, nil, "budget %s, key %q: got an amount of %d, want %d",
				p.Name, account, got, want)
		}
	}
}
