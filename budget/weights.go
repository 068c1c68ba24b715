package budget

import (
	"cmp"
	"fmt"
	"math/bits"
	"slices"
	"strconv"
	"strings"
)

// Bounds of a budget's weights.
const (
	// MaxWeights bounds the weights of a budget over all its metrics, and so the names of costs.
	MaxWeights = 64
	// MaxWeight is the largest weight. Prices in billionths of a currency's unit fit. A product with
	// MaxAmount has 83 bits at most.
	MaxWeight = 1_000_000_000
)

const allowedWeight = "an integer, 1..1000000000"

// Weight makes each unit of the cost named Cost consume Times credits from every limit of Metric.
// Callers report what they use, and the budget sets its price.
//
// Only the named costs are charged to a metric that has weights. A metric without weights at any
// level is itself a cost, and each unit consumes one credit.
type Weight struct {
	Metric string `json:"metric" cbor:"1,keyasint"` // of a limit of the budget
	Cost   string `json:"cost" cbor:"2,keyasint"`   // in the form of a metric's name
	Times  int64  `json:"times" cbor:"3,keyasint"`  // 1..MaxWeight
}

// Of returns how many credits n units of the cost consume, and whether that is at most MaxAmount. n
// must not be negative.
func (w Weight) Of(n Credits) (drawn Credits, ok bool) {
	hi, lo := bits.Mul64(uint64(n), uint64(w.Times))
	if hi > 0 || lo > uint64(MaxAmount) {
		return 0, false
	}
	return Credits(lo), true
}

// Draws returns the costs that draw on a limit, which has an index and a metric, and their weights.
// A level without weights for the metric uses those of the nearest level that has some, first below
// and then above it. So what a caller says once is drawn from the metric's limits at every level.
func (ls Levels) Draws(limit int, metric string) []Weight {
	_, up := ls.Of(limit)
	for i := up; i >= 0 && i < len(ls); i-- {
		if own := ls[i].draws(metric); own != nil {
			return own
		}
	}
	for i := up + 1; i < len(ls); i++ {
		if own := ls[i].draws(metric); own != nil {
			return own
		}
	}
	return []Weight{{Metric: metric, Cost: metric, Times: 1}}
}

// draws returns the level's own weights for a metric.
func (l Level) draws(metric string) (own []Weight) {
	for _, w := range l.Weights {
		if w.Metric == metric {
			own = append(own, w)
		}
	}
	return own
}

// sortWeights returns a copy in canonical order: by metric, then by cost. It returns nil for no
// weights.
func sortWeights(weights []Weight) []Weight {
	if len(weights) == 0 {
		return nil
	}
	sorted := slices.Clone(weights)
	slices.SortStableFunc(sorted, func(v, w Weight) int {
		return cmp.Or(cmp.Compare(v.Metric, w.Metric), cmp.Compare(v.Cost, w.Cost))
	})
	return sorted
}

// weightProblems returns what is wrong with the weights of a budget that has these limits.
func weightProblems(weights []Weight, limits []Limit) (found []*FieldError) {
	if len(weights) > MaxWeights {
		return []*FieldError{{Field: "weights", Value: strconv.Itoa(len(weights)) + " weights",
			Allowed: fmt.Sprintf("0..%d weights", MaxWeights)}}
	}
	var metrics []string
	for _, l := range limits {
		if !slices.Contains(metrics, l.Metric) {
			metrics = append(metrics, l.Metric)
		}
	}
	slices.Sort(metrics)
	for i, w := range weights {
		at := "weights." + PathName(w.Metric) + "." + PathName(w.Cost)
		refuse := func(value, allowed string) {
			found = append(found, &FieldError{Field: at, Value: value, Allowed: allowed})
		}
		if !slices.Contains(metrics, w.Metric) {
			refuse("metric "+Quote(w.Metric), "a metric of the budget's limits: "+
				strings.Join(metrics, ", "))
		}
		if !validName(w.Cost, metricByte) {
			refuse("cost "+Quote(w.Cost), allowedMetric)
		}
		if w.Times < 1 || w.Times > MaxWeight {
			refuse(strconv.FormatInt(w.Times, 10), allowedWeight)
		}
		if slices.ContainsFunc(weights[:i], func(v Weight) bool {
			return v.Metric == w.Metric && v.Cost == w.Cost
		}) {
			refuse("a second weight", "one of each metric and cost")
		}
	}
	return found
}

// PathName returns a name as it stands in the path of a field: in quotes if it is no valid name.
func PathName(name string) string {
	if validName(name, metricByte) {
		return name
	}
	return Quote(name)
}
