package budget

// CarryPlans returns the plans of old, adapted to the limits of next, for an edit that changes only
// limits. Each amount follows its limit as in CarryOver, or is dropped with it. Both budgets are
// canonical.
func CarryPlans(old, next Budget) (plans []Plan) {
	if !next.Keyed {
		return nil
	}
	next.Keyed, next.Template = old.Keyed, old.Template // plans do not depend on the form of keys
	successors := CarryOver(old, next)
	for _, p := range old.Plans {
		plan := Plan{Name: p.Name}
		for _, a := range p.Limits {
			i, err := a.Find(old.Limits)
			if err != nil || successors[i] < 0 {
				continue
			}
			carried := a.ResolveAmong(next.Limits[successors[i]], next.Limits)
			if a.Burst == 0 {
				carried.Burst = 0
			}
			plan.Limits = append(plan.Limits, carried)
		}
		plans = append(plans, plan)
	}
	return plans
}
