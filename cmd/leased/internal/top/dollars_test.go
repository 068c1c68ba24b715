package top

import (
	"testing"

	"github.com/leased-io/leased/budget/money"
)

func TestDollarsFitTheirColumns(t *testing.T) {
	for n, want := range map[int64]string{
		0: "$0.00", 9_999: "<$0.01", 99_999_999: "$99.99", 500e6: "$500", 25_000e6: "$25k",
	} {
		if got := formatAmount(n, money.Metric); got != want {
			t.Errorf("%d: got %s, want %s", n, got, want)
		}
	}
}
