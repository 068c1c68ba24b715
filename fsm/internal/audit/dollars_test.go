package audit

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
)

func TestChangesShowDollars(t *testing.T) {
	bucket := budget.Limit{Metric: money.Metric, Kind: budget.KindBucket, Amount: 5e6, Burst: 7e6,
		Per: time.Hour}
	spend := budget.LimitAmount{Metric: money.Metric, Kind: budget.KindWindow, Amount: 2e6,
		Per: time.Hour}
	tokens := spend
	tokens.Metric = "tokens"
	defined := definitionFields(budget.Budget{Limits: []budget.Limit{bucket},
		Plans: []budget.Plan{{Name: "p", Limits: []budget.LimitAmount{spend, spend, tokens}}}})
	key := keyFields(budget.KeySettings{Overrides: []budget.KeyOverride{
		{LimitAmount: spend}, {LimitAmount: spend}, {LimitAmount: tokens}}})
	credit := Credited("b", "k", "id", false, []LimitCredit{{Limit: bucket, Credited: 1e6, Left: 5}})
	for _, tt := range []struct {
		change Change
		want   string
	}{
		{Change{Field: "limits.microdollars", Old: defined["limits.microdollars"]},
			"limits.dollars: $5.00 per 1h bucket burst $7.00 -> (none)"},
		{Change{Field: "plans.p", New: defined["plans.p"]},
			"plans.p: (none) -> dollars $2.00 per 1h, dollars $2.00 per 1h, tokens 2000000 per 1h"},
		{Change{Field: "keys.microdollars", New: key.String()}, "keys.microdollars: (none) -> " +
			"overrides.dollars=$2.00 per 1h, $2.00 per 1h; overrides.tokens=2000000 per 1h"},
		{credit.Changes[0], "remaining.dollars/1h: $0.00 -> $0.000005 (credited $1.00)"},
	} {
		if got := tt.change.String(); got != tt.want {
			t.Errorf("got %s, want %s", got, tt.want)
		}
	}
}
