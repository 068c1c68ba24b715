// Package money formats amounts of money. Budgets count whole microdollars, and people read
// dollars. No function rounds, so printed amounts add up exactly.
//
// The Go API of this package may change in any release.
package money

import (
	"encoding/json"
	"errors"
	"fmt"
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

// Parse reads a non-negative amount such as "$5" or "$0.000125". It requires the dollar sign,
// because a number alone means microdollars everywhere else. The error describes what is allowed.
func Parse(text string) (microdollars int64, err error) {
	const decimals, amountBits = 6, 53
	digits, hasSign := strings.CutPrefix(text, "$")
	whole, fraction, _ := strings.Cut(digits, ".")
	padding := strings.Repeat("0", max(0, decimals-len(fraction)))
	n, err := strconv.ParseUint(whole+fraction+padding, 10, amountBits)
	if err != nil || !hasSign || whole == "" || len(fraction) > decimals {
		return 0, errors.New("an amount such as '$5.00', because the limit is named in dollars; " +
			"the name " + Metric + " takes a whole number")
	}
	return int64(n), nil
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
