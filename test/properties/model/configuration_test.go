package model

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
)

// unlistedWarnings ends a warning that has no room for all overrides.
const unlistedWarnings = " more;"

// savedOverride is an override from before an edit or a restore.
type savedOverride struct {
	of    budget.Budget
	limit budget.Limit
	key   string
	override
}

// String returns the override as a dry run names it.
func (o savedOverride) String() string {
	text := o.limit.Metric + "/" + cmp.Or(string(o.limit.Align), budget.FormatPer(o.limit.Per))
	if o.limit.Zone != "" && o.limit.Ambiguous(o.of.Limits) {
		text += "@" + o.limit.Zone
	}
	if slices.ContainsFunc(o.of.Limits, func(l budget.Limit) bool {
		return l.Metric == o.limit.Metric && l.Per == o.limit.Per && l.Kind != o.limit.Kind
	}) {
		text += "/" + string(o.limit.Kind)
	}
	text += fmt.Sprintf("=%d", o.amount)
	if o.key != "" {
		text += fmt.Sprintf(" for key %q", o.key)
	}
	return text
}

func (p *policy) savedOverrides() (saved []savedOverride) {
	for _, l := range p.limits {
		for _, key := range slices.Sorted(maps.Keys(l.overrides)) {
			saved = append(saved, savedOverride{p.Budget, l.Limit, key, l.overrides[key]})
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

// carryOver puts the overrides that the cluster has kept back into the model, and checks their
// amounts. The warnings must name exactly the others, of which those of keys become dormant.
// Overrides that have ended may be gone.
func (w *world) carryOver(saved []savedOverride, warnings string) {
	now := w.clock.now()
	var status admin.BudgetStatus
	var listed map[string]budget.KeySettings
	for _, o := range saved {
		p := w.policies[o.of.Name]
		if status.Budget.Name != p.Name {
			status, listed = w.getBudget(p, ""), w.listKeys(p)
		}
		same := func(l budget.Limit) bool { return sameLimit(l, o.limit) }
		i := successors(o.of, p.Budget)[slices.IndexFunc(o.of.Limits, same)]
		kept := p.reportedOverrides(o.key, status, listed)
		named := strings.Contains(warnings, " "+o.String()+",") ||
			strings.Contains(warnings, " "+o.String()+";")
		if i < 0 && o.key != "" {
			p.dormant = append(p.dormant, o)
		}
		switch {
		case i >= 0 && slices.ContainsFunc(kept, p.limits[i].isNamedBy):
			got := kept[slices.IndexFunc(kept, p.limits[i].isNamedBy)]
			w.keepOverride(o, p.limits[i], status.Budget.Limits[i], got, now)
			if named && !slices.ContainsFunc(saved, o.isNamesake) {
				w.violate("dry-run", nil, "the override %s was predicted to end, but did not", o)
			}
		case !o.ends.IsZero() && o.ends.Sub(now) <= prompt:
		case (o.key != "" || o.amount == 0) &&
			(i >= 0 || slices.ContainsFunc(p.Limits, same) && p.SameKeys(o.of)):
			w.violate("persistence", nil, "the override %s ended, although its limit has a successor", o)
		case !named && !strings.Contains(warnings, unlistedWarnings):
			w.violate("persistence", nil, "the override %s ended unannounced", o)
		}
	}
}

// reportedOverrides returns the overrides of a key, or those for all keys if it is empty.
func (p *policy) reportedOverrides(
	key string, status admin.BudgetStatus, listed map[string]budget.KeySettings,
) []budget.KeyOverride {
	reported := listed[key].Overrides
	for _, c := range status.Overrides {
		if key == "" && c.Key == "" {
			reported = append(reported, p.limits[c.Limit].keyOverride(c.Amount, c.EndsIn))
			reported[len(reported)-1].Burst = c.Burst
		}
	}
	return reported
}

// keepOverride checks what an override has become in the limit l, which the cluster stores as def.
func (w *world) keepOverride(
	o savedOverride, l *limit, def budget.Limit, got budget.KeyOverride, now time.Time,
) {
	scaled := func(a budget.LimitAmount) bool { return a.Resolve(def).Amount == got.Amount }
	if !slices.ContainsFunc(o.origins, scaled) || (got.For == 0) != o.ends.IsZero() ||
		!o.ends.IsZero() && (got.For-o.ends.Sub(now)).Abs() > prompt {
		w.violate("persistence", nil, "the override %s (set as %+v, %s left) became %+v",
			o, o.origins, o.ends.Sub(now), got)
	}
	if !l.isBucket() || got.Amount == 0 {
		got.Burst = 0
	}
	l.overridden = true
	l.overrides[o.key] = override{got.Amount, got.Burst, w.endOf(got.For),
		append(slices.Clip(o.origins), got.LimitAmount)}
}

// isNamesake reports whether other is an override of another limit that warnings name alike.
func (o savedOverride) isNamesake(other savedOverride) bool {
	return o.String() == other.String() && !sameLimit(o.limit, other.limit)
}

// getBudget reads a budget with the account of a caller's key.
func (w *world) getBudget(p *policy, key string) (status admin.BudgetStatus) {
	var err error
	if !p.Keyed {
		key = ""
	}
	if key != "" && p.Template != "" {
		status, err = w.operator().GetBudgetOf(w.t.Context(), p.Name, labels(p.Budget, key))
	} else {
		status, err = w.operator().GetBudget(w.t.Context(), p.Name, key)
	}
	w.check(err)
	return status
}

// describe returns everything that the model's budget files say about b.
func describe(b budget.Budget) string {
	b.DefaultMetric = ""
	text := fmt.Sprintf("%s keyed=%t key=%q parent=%q %+v weights=%v sharing=%v", b.Name, b.Keyed,
		b.Template, b.Parent, b.Rules, b.Weights, b.Sharing)
	text += fmt.Sprint(" plans=", b.Plans)
	for _, l := range b.Limits {
		text += fmt.Sprintf(" {%s %s%s %d per %s",
			l.Metric, l.Kind, l.Align, amountInForce(l), l.Per)
		if isBucket(l) && !l.Blocked {
			text += fmt.Sprint(" burst ", l.Burst)
		}
		if l.FirstHit {
			text += " first_hit"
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
		name := status.Budget.Name
		if !strings.HasPrefix(name, inlineNamespace+"/") && name != floodBudget &&
			name != contendedBudget {
			got = append(got, describe(status.Budget)+" default="+status.Budget.DefaultCostName())
		}
	}
	for _, name := range slices.Sorted(maps.Keys(w.policies)) {
		b := w.policies[name].Budget
		want = append(want, describe(b)+" default="+defaultMetric(b))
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
		w.verifyKeys(p)
		w.verifyOverrides(p)
	}
}

func (w *world) verifyOverrides(p *policy) {
	keys := []string{""}
	if p.Keyed {
		keys = p.callers()
	}
	for _, key := range keys {
		status, account := w.getBudget(p, key), accountKey(p.Budget, key)
		for i, l := range p.limits {
			got, want := amountInForce(status.Limits[i].Limit), l.setting(account).amount
			if got == want {
				continue
			}
			property := "persistence"
			if _, own := l.overrides[account]; !own && p.Keyed && l.overrides[""].origins == nil &&
				p.keys[account] == (keySettings{}) {
				property = "isolation"
			}
			w.violate(property, nil, "budget %s, key %q: got an amount of %d, want %d",
				p.Name, account, got, want)
		}
	}
}
