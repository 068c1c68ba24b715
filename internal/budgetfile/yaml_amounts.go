package budgetfile

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/yamlfile"
)

// refuseInherited rejects the fields that a limit of a plan or key inherits from the budget's
// limit. It returns a copy of n without them, so that Mapping does not report them as misplaced.
func (r *fileReader) refuseInherited(n *yaml.Node, path string, known []string) *yaml.Node {
	if !yamlfile.Is(n, yaml.MappingNode) {
		return n
	}
	rest := *n
	rest.Content = make([]*yaml.Node, 0, len(n.Content))
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i]
		if !slices.Contains(limitFieldNames, key.Value) || slices.Contains(known, key.Value) {
			rest.Content = append(rest.Content, key, n.Content[i+1])
			continue
		}
		r.Advise(r.Position(key), budget.FieldError{Field: path + "." + budget.Quote(key.Value),
			Value: "this field", Allowed: yamlfile.OneOf(key.Value, known)},
			"plans and overrides inherit "+key.Value+" from the budget's limit: remove "+key.Value)
	}
	return &rest
}

// refuseUnknownPeriod handles fe if it says that a limit of a plan, or one of overrides, selects no
// single limit of b, and a wrong or missing period is the cause. It reports whether it did.
// Validation attributes this error to the metric, and state digests cover its text.
func (r *fileReader) refuseUnknownPeriod(
	fe *budget.FieldError, b budget.Budget, overrides []budget.KeyOverride, path string, at places,
) bool {
	item, ok := strings.CutSuffix(fe.Field, ".metric")
	if !ok || !strings.HasPrefix(fe.Allowed, allowedOneLimit) {
		return false
	}
	a := amountAt(item, b.Plans, overrides)
	var periods []string
	limits := canonicalLimits(b)
	for _, l := range limits {
		switch {
		case l.Metric != a.Metric:
		case l.Per <= 0: // The limit's own period is reported, and may be the only mistake.
			return len(r.Problems) > 0
		case l.Per == a.Per: // The cause is the kind or the zone.
			return false
		case l.Align != "" && l.Ambiguous(limits):
			periods = append(periods, strconv.Quote("align: "+string(l.Align)+", zone: "+l.Zone))
		case l.Align != "":
			periods = append(periods, strconv.Quote("align: "+string(l.Align)))
		default:
			periods = append(periods, strconv.Quote("per: "+budget.FormatPer(l.Per)))
		}
	}
	slices.Sort(periods)
	periods = slices.Compact(periods)
	allowed := strings.Join(periods, " or ")
	switch {
	case len(periods) == 0, a.Per == 0 && (len(periods) == 1 || a.Kind != ""):
		return false
	case a.Per == 0:
		r.Advise(at[item], budget.FieldError{Field: path + "." + item + ".per", Allowed: allowed},
			fmt.Sprintf("missing, and the metric %s has several limits: add %s", budget.Quote(a.Metric),
				allowed))
		return true
	}
	field, value := item+".per", budget.FormatPer(a.Per)
	if at[field] == at[item] { // The file omits per, so the period comes from align.
		for _, unit := range calendarUnits {
			if nominalPeriod(unit) == a.Per {
				field, value = item+".align", budget.Quote(string(unit))
			}
		}
	}
	r.Advise(at[field], budget.FieldError{Field: path + "." + field, Value: value, Allowed: allowed},
		fmt.Sprintf("%s matches no limit of the metric %s: use %s", value, budget.Quote(a.Metric),
			allowed))
	return true
}

// amountAt returns the amount at a path that validation reported, "plans[i].limits[j]" or
// "limits[j]". It returns the zero value for any other path.
func amountAt(path string, plans []budget.Plan, overrides []budget.KeyOverride) budget.LimitAmount {
	var i, j int
	if _, err := fmt.Sscanf(path, "plans[%d].limits[%d]", &i, &j); err == nil {
		return plans[i].Limits[j]
	}
	if _, err := fmt.Sscanf(path, "limits[%d]", &j); err == nil && j < len(overrides) {
		return overrides[j].LimitAmount
	}
	return budget.LimitAmount{}
}

// canonicalLimits returns the first MaxLimits limits of b, which may be invalid, in canonical form.
func canonicalLimits(b budget.Budget) []budget.Limit {
	return budget.Budget{Limits: b.Limits[:min(len(b.Limits), budget.MaxLimits)]}.Canonical().Limits
}
