package twin

import (
	"iter"
	"strings"

	"github.com/leased-io/leased/spec/twin/internal/legacy"
	"github.com/leased-io/leased/trace"
)

// This file holds what the deprecated package refine forwards to.

func init() {
	legacy.Checker.Rules = legacyRules
	legacy.Checker.Steps = stepNames[:]
	legacy.Checker.Refusals = refusalNames[:numRefusals]
	legacy.Checker.WhoIs = func(e *trace.Event) legacy.Who {
		o := ownerOf(e)
		return legacy.Who{Budget: o.budget, Key: o.key, Labels: o.labels}
	}
	legacy.Checker.Families = newLegacyFamilies
}

func legacyRules() (all []legacy.Rule) {
	for _, r := range rules {
		one := legacy.Rule{Action: r.action, Spec: r.spec}
		for _, g := range r.guards {
			one.Guards = append(one.Guards, strings.Fields(g.names)...)
		}
		all = append(all, one)
	}
	return all
}

// legacyFamilies is a model that knows nothing but budgets.
type legacyFamilies struct{ m model }

func newLegacyFamilies(all iter.Seq2[string, legacy.Family]) legacy.Families {
	l := &legacyFamilies{newModel(Options{}, &Report{})}
	for name, told := range all {
		f := family{template: told.Template, parent: told.Parent, weights: told.Weights}
		f.parse() // Check has refused a template that cannot be parsed
		l.m.families[name] = f
	}
	return l
}

func (l *legacyFamilies) Check(e *trace.Event) (guard, why string) {
	if v := l.m.putBudget(e); v != nil {
		return v.Guard, v.Text
	}
	return "", ""
}

func (l *legacyFamilies) Key(w legacy.Who, in string) (string, bool) {
	return l.m.families.key(owner{budget: w.Budget, key: w.Key, labels: w.Labels}, in)
}

func (l *legacyFamilies) Line(name string) []string { return l.m.families.line(name) }

func (l *legacyFamilies) Draws(line []string, budget, metric string) string {
	return l.m.families.costs(line, budget, metric)
}
