package budget

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
)

// MaxPlans bounds the plans of a budget.
const MaxPlans = 256

// Plan is a named set of amounts, such as "free" or "pro", to which keys of a budget are assigned.
type Plan struct {
	Name string `json:"name" cbor:"1,keyasint"`
	// Limits has at most one amount for each limit of the budget, in the canonical order of limits.
	// A limit that it does not name keeps the budget's amount.
	Limits []LimitAmount `json:"limits,omitempty" cbor:"2,keyasint,omitempty"`
}

// Equal reports whether p and q have the same name and the same amounts in the same order.
func (p Plan) Equal(q Plan) bool { return p.Name == q.Name && slices.Equal(p.Limits, q.Limits) }

// Plan returns the budget's plan of a name.
func (b Budget) Plan(name string) (Plan, bool) {
	if i := slices.IndexFunc(b.Plans, func(p Plan) bool { return p.Name == name }); i >= 0 {
		return b.Plans[i], true
	}
	return Plan{}, false
}

// canonicalPlans returns a copy of the plans, sorted by name. The limits must be canonical.
func (b Budget) canonicalPlans() (plans []Plan) {
	for _, p := range b.Plans {
		amounts := []LimitAmount(nil)
		for _, a := range p.Limits {
			if i, err := a.Find(b.Limits); err == nil {
				s := b.Limits[i].ExactSelector(b.Limits)
				a.Per, a.Kind, a.Zone = s.Per, s.Kind, s.Zone
			}
			amounts = append(amounts, a)
		}
		slices.SortStableFunc(amounts, LimitAmount.compare)
		plans = append(plans, Plan{Name: p.Name, Limits: amounts})
	}
	slices.SortStableFunc(plans, func(p, q Plan) int { return cmp.Compare(p.Name, q.Name) })
	return plans
}

// planProblems returns the validation errors of the budget's plans.
func (b Budget) planProblems() (found []*FieldError) {
	switch n := len(b.Plans); {
	case n > MaxPlans:
		return []*FieldError{{Field: "plans", Value: strconv.Itoa(n) + " plans",
			Allowed: fmt.Sprintf("at most %d plans", MaxPlans)}}
	case n > 0 && !b.Keyed && b.Template == "":
		return []*FieldError{{Field: "plans", Value: Quote(b.Plans[0].Name),
			Allowed: "only in a budget with keys"}}
	}
	for i, p := range b.Plans {
		at := "plans[" + strconv.Itoa(i) + "]"
		if !validName(p.Name, nameByte) {
			found = append(found, &FieldError{Field: at + ".name", Value: Quote(p.Name),
				Allowed: allowedName})
		} else if slices.ContainsFunc(b.Plans[:i], func(q Plan) bool { return q.Name == p.Name }) {
			found = append(found, &FieldError{Field: at + ".name", Value: Quote(p.Name),
				Allowed: "each name once"})
		}
		found = append(found, amountProblems(at+".limits", p.Limits, b.Limits, true)...)
	}
	return found
}
