package budgetfile

import (
	"math"

	"go.yaml.in/yaml/v4"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/yamlfile"
)

// regional reads how limiters prepare for a network partition:
//
//	regional:
//	  survive: 2m # 1s..3m
//	  percent: 50 # 1..100; default: 50
func (r *fileReader) regional(f yamlfile.Fields, at places) budget.Regional {
	n, ok := f.Values["regional"]
	if !ok {
		return budget.Regional{}
	}
	if at["regional"] = r.Position(n); !yamlfile.Is(n, yaml.MappingNode) {
		r.Refuse(at["regional"], f.At("regional"), yamlfile.Shown(n),
			"a mapping such as {survive: 2m, percent: 50}, or omit the field")
		return budget.Regional{}
	}
	m, ok := r.Mapping(n, f.At("regional"), "survive", "percent")
	if !ok {
		return budget.Regional{}
	}
	at.note(m, "regional.", "survive", "percent")
	// The percent is never 0, so validation also rejects a survive of 0s.
	regional := budget.Regional{Survive: r.duration(m, "survive", budget.AllowedSurvive),
		Percent: budget.DefaultRegionalPercent}
	if percent := r.optional(m, "percent", budget.AllowedRegionalPercent); percent != 0 {
		regional.Percent = int(max(math.MinInt, min(math.MaxInt, percent)))
	}
	return regional
}
