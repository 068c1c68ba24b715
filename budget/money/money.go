// Package money parses and formats amounts of money. Budgets count whole microdollars, and people
// use dollars. No function rounds, so printed amounts add up exactly.
//
// The Go API of this package may change in any release.
package money

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Metric is the metric that counts millionths of a US dollar.
const Metric = "microdollars"

const perDollar = 1_000_000

// Format returns an amount with a dollar sign and two to six decimals: "$5.00", "-$0.000125".
func Format(microdollars int64) string {
	digits, negative := strings.CutPrefix(Decimal(microdollars), "-")
	if negative {
		return "-$" + digits
	}
	return "$" + digits
}

// maxAmount is budget.MaxAmount, whose package imports this one.
const maxAmount = 1 << 53

// dollarAmount matches the whole dollars and the decimals. The decimal mark is always a point, so a
// comma can only separate groups of three digits.
var dollarAmount = regexp.MustCompile(
	`^\$(\d+(?:_\d+)*|[1-9]\d{0,2}(?:,\d{3})+)(?:\.(\d{1,6}))?$`)

var separators = strings.NewReplacer("_", "", ",", "")

// Parse reads a non-negative amount such as "$5", "$0.000125", "$1_000" or "$1,000.50". It requires
// the dollar sign, because a number alone means microdollars. The error describes what is allowed.
func Parse(text string) (microdollars int64, err error) {
	if m := dollarAmount.FindStringSubmatch(text); m != nil {
		fraction := (m[2] + "000000")[:6]
		n, err := strconv.ParseInt(separators.Replace(m[1])+fraction, 10, 64)
		if err == nil && n <= maxAmount {
			return n, nil
		}
	}
	return 0, fmt.Errorf("$0..%s, with at most 6 decimals, such as '$0.25' or '$1_000'",
		Format(maxAmount))
}

// InDollars reports whether the text of an amount has a dollar sign. It may still be malformed.
func InDollars(amount string) bool { return strings.HasPrefix(amount, "$") }

// ImpliedMetric returns Metric for an amount in dollars whose metric is omitted or named "dollars".
// Otherwise it returns the name.
func ImpliedMetric(name, amount string) string {
	if InDollars(amount) && (name == "" || name == Unit(Metric)) {
		return Metric
	}
	return name
}

// Decimal is Format without the dollar sign. The result is a valid JSON number.
func Decimal(microdollars int64) string {
	sign, whole, fraction := "", microdollars/perDollar, microdollars%perDollar
	if microdollars < 0 {
		sign, whole, fraction = "-", -whole, -fraction
	}
	decimals := fmt.Sprintf("%06d", fraction)
	return fmt.Sprintf("%s%d.%s%s", sign, whole, decimals[:2], strings.TrimRight(decimals[2:], "0"))
}

// JSON returns an amount in dollars as an exact JSON number. It is empty, so that omitempty drops
// the field, unless the metric is Metric.
func JSON[N ~int64](n N, metric string) json.Number {
	if metric != Metric {
		return ""
	}
	return json.Number(Decimal(int64(n)))
}

// Dollars converts an amount for metrics and logs.
func Dollars(microdollars int64) float64 { return float64(microdollars) / perDollar }

// Amount formats an amount of any metric without the metric's name: "$5.00" or "100".
func Amount[N ~int64](n N, metric string) string {
	if metric == Metric {
		return Format(int64(n))
	}
	return strconv.FormatInt(int64(n), 10)
}

// Quantity formats an amount of any metric with its unit: "$5.00" or "100 tokens".
func Quantity[N ~int64](n N, metric string) string {
	if metric == Metric {
		return Format(int64(n))
	}
	return Amount(n, metric) + " " + metric
}

// Unit returns the unit in which Amount formats a metric: "dollars", or the metric itself.
func Unit(metric string) string {
	if metric == Metric {
		return "dollars"
	}
	return metric
}

// LimitTitle returns a limit's name with the Unit of its metric, for output that shows amounts in
// that unit: "dollars/month".
func LimitTitle(name string) string {
	metric, _, _ := strings.Cut(name, "/")
	return Unit(metric) + name[len(metric):]
}

// WithDebt returns the usage that reports show. Money includes what was spent beyond the limit,
// because it is on the bill. For other metrics, that debt counts only once it is repaid.
func WithDebt[N ~int64](used, debt N, metric string) N {
	if metric == Metric {
		return used + debt
	}
	return used
}
