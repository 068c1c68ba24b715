package replay

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/internal/impact"
	"github.com/leased-io/leased/test/testseed"
	testtier "github.com/leased-io/leased/test/tier"
)

// TestSmallestAmounts writes the reported amounts into the budget file. Together they deny nothing,
// and lowering any of them by one denies something. A token bucket has a margin for late refills,
// which the tests of impact.Demand check exactly.
func TestSmallestAmounts(t *testing.T) {
	for _, k := range kinds {
		for seed := range testseed.Range(t, testtier.Sample[uint64](4)) {
			files, arrivals := randomScenario(t, k, seed)
			log := jsonLog(time.Date(2026, 3, 2, 9, 0, 7, 0, time.UTC), arrivals)
			o := Options{Duration: "held_ns", FirstHit: seed%2 == 0}
			denied := func(rows []impact.Limit) int64 {
				edited, err := withAmounts(files, rows)
				if err != nil {
					t.Fatalf("%s, seed %d: %v", k.name, seed, err)
				}
				b := run(t, edited, log, o).Budgets[0]
				return b.Denied - b.Blocked
			}
			rows := run(t, files, log, o).Budgets[0].Limits
			if n := denied(rows); n != 0 || len(rows) < 5 {
				t.Errorf("%s, seed %d: %d denials with %+v", k.name, seed, n, rows)
			}
			for i, row := range rows {
				lower := slices.Clone(rows)
				amount := row.Smallest.Amount - 1
				if row.Limit.Refills() {
					amount = max(1, amount-1-amount/10)
				}
				lower[i].Smallest = impact.Smallest(row.Limit, amount)
				if denied(lower) == 0 {
					t.Errorf("%s, seed %d: %d instead of %+v also denies nothing", k.name, seed, amount, row)
				}
			}
		}
	}
}
