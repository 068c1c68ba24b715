package money

import (
	"math"
	"testing"
)

func TestFormat(t *testing.T) {
	for n, want := range map[int64]string{
		0: "$0.00", 1: "$0.000001", -125: "-$0.000125", 500_000: "$0.50", 20_000_000: "$20.00",
		34_381_000: "$34.381", math.MinInt64: "-$9223372036854.775808",
	} {
		if got := Format(n); got != want {
			t.Errorf("Format(%d): got %s, want %s", n, got, want)
		}
	}
}

func TestOnlyMoneyIsConverted(t *testing.T) {
	for metric, want := range map[string][3]string{
		Metric:   {"$0.05", "$0.05", "dollars"},
		"tokens": {"50000", "50000 tokens", "tokens"},
	} {
		const n int64 = 50_000
		if got := [3]string{Amount(n, metric), Quantity(n, metric), Unit(metric)}; got != want {
			t.Errorf("%s: got %q, want %q", metric, got, want)
		}
	}
}

func TestParse(t *testing.T) {
	for text, want := range map[string]int64{"$0": 0, "$5": 5_000_000, "$1.25": 1_250_000,
		"$0.000001": 1, "$1_000": 1e9, "$1,000.50": 1_000_500_000, "$1,000,000": 1e12, "$0.29": 290_000,
		"$9007199254.740992": 1 << 53} {
		if got, err := Parse(text); got != want || err != nil {
			t.Errorf("%s: got %d, %v, want %d", text, got, err, want)
		}
	}
	// A shell expands an unquoted $50 to 0.
	for _, text := range []string{"", "0", "5", "$", "$-1", "$1,50", "$0,250", "$1.000,50",
		"$0.0000001", "$9007199254.740993", "$99999999999999999999", "$.5", "$5.", "$_5", "$5k", "$ 5"} {
		if got, err := Parse(text); err == nil {
			t.Errorf("%s: got %d, want an error", text, got)
		}
	}
}
