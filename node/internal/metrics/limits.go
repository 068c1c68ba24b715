package metrics

import (
	"math"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
)

// MaxLimits bounds the limits that are told of: each is up to nine series.
const MaxLimits = 1000

// Limit is a limit of a budget, and what has become of its credits.
type Limit struct {
	Budget string
	Keyed  bool // it has an amount for each key, and so no use of its own
	// ZoneSuffix is appended to the per label: see budget.Limit.ZoneSuffix.
	ZoneSuffix string
	fsm.LimitStatus
	fsm.Tally
}

var (
	limitLabels = []string{"budget", "metric", "kind", "per"}

	amountDesc = prometheus.NewDesc("leased_limit_amount",
		"Capacity of a limit: its amount, or a token bucket's burst; 0 if it is blocked.",
		limitLabels, nil)
	usedDesc = prometheus.NewDesc("leased_limit_used",
		"Credits counted against a limit: all leased credits, spent or not.", limitLabels, nil)
	partsDesc = prometheus.NewDesc("leased_limit_parts",
		"Credits of leased_limit_used that are in regional shares.", limitLabels, nil)
	outDesc = prometheus.NewDesc("leased_limit_credits_out",
		"Outstanding credits that lease holders may still spend or return.", limitLabels, nil)
	creditsDesc = prometheus.NewDesc("leased_limit_credits_total",
		"Credits of a limit, summed over all keys, by outcome.",
		append([]string{"fate"}, limitLabels...), nil)
	unaccountedDesc = prometheus.NewDesc("leased_limit_credits_unaccounted",
		"Credits granted minus those spent, returned, expired and outstanding; always "+
			"0.", limitLabels, nil)
	sizesDesc = prometheus.NewDesc("leased_lease_credits",
		"Size of granted leases, in credits.", []string{"metric"}, nil)
)

func (l Limit) tell(to chan<- prometheus.Metric) {
	labels := prometheus.MakeLabelPairs(amountDesc, []string{l.Budget, l.Limit.Metric,
		string(l.Limit.Kind), budget.FormatPer(l.Limit.Per) + l.ZoneSuffix})
	to <- series{of: amountDesc, labels: labels, n: min(l.Limit.InForce(), 1) * l.Limit.Capacity()}
	if !l.Keyed {
		to <- series{of: usedDesc, labels: labels, n: l.Used}
	}
	if l.Parts > 0 {
		to <- series{of: partsDesc, labels: labels, n: l.Parts}
	}
	to <- series{of: outDesc, labels: labels, n: l.Out}
	to <- series{of: unaccountedDesc, labels: labels, n: l.Unaccounted()}
	for i, n := range [len(fates)]budget.Credits{l.Granted, l.Returned, l.Spent, l.Expired} {
		to <- series{of: creditsDesc, labels: withFate(labels, fates[i]), counter: true, n: n}
	}
}

// tellSizes tells how large the leases of each metric were.
func tellSizes(to chan<- prometheus.Metric, all map[string]fsm.LeaseSizes) {
	for metric, sizes := range all {
		buckets, n := map[float64]uint64{}, uint64(0)
		for i, leases := range sizes.Leases {
			n += leases
			if i < len(sizes.Leases)-1 { // the last ones are larger than any bound
				buckets[math.Pow(4, float64(i))] = n
			}
		}
		to <- prometheus.MustNewConstHistogram(sizesDesc, n, float64(sizes.Credits), buckets, metric)
	}
}
