package ledger

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/testing/testseed"
)

// TestMergedHistoryNeverGivesMore compares an idle account under a merged rate history with the
// same account under the exact history, after each of a series of random edits.
func TestMergedHistoryNeverGivesMore(t *testing.T) {
	for seed := range testseed.Range(t, 3000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		// A narrow range of bursts makes merges of equal bursts common.
		bursts := []int64{2, 20, 1000}[rng.IntN(3)]
		spec := budget.Limit{Kind: budget.KindBucket, Per: time.Second, Amount: 100, Burst: 100}
		var exact, merged []budget.Pace
		var now, leasesEnd budget.Instant
		account, lastUse := budget.Account{Tokens: spec.Burst}, rng.IntN(5)
		for edit := range 3 * maxRateHistory {
			if edit == lastUse {
				account = advanceResizing(&spec, account, exact, exact, 0, now)
				account.Used = budget.Credits(rng.Int64N(int64(account.Tokens) + 1))
				account.Tokens -= account.Used
				leasesEnd = now.Add(randomPause(rng))
				if account.Size.Rate == 0 && (edit == 0 || exact[len(exact)-1].Until < now) {
					account.Size = nil // as in advanceBucketAt
				}
			}
			now = now.Add(randomPause(rng))
			if len(exact) == 0 || exact[len(exact)-1].Until < now {
				exact = append(exact, appendRate(spec, nil, now, true)...)
			}
			merged = appendRate(spec, merged, now, true)
			spec.Amount = budget.Credits(1 + rng.Int64N(200))
			spec.Burst = budget.Credits(100 + rng.Int64N(bursts))
			now = now.Add(randomPause(rng))

			got := advanceResizing(&spec, account, merged, merged, leasesEnd, now)
			most := advanceResizing(&spec, account, exact, exact, leasesEnd, now)
			if got.Tokens > most.Tokens || got.Tokens-got.Size.Excess > most.Tokens-most.Size.Excess {
				t.Fatalf("seed %d, edit %d: got %d tokens and %+v, want at most %d and %+v",
					seed, edit, got.Tokens, *got.Size, most.Tokens, *most.Size)
			}
		}
	}
}

// randomPause returns up to a second. Most pauses are much shorter, and some are 0.
func randomPause(rng *rand.Rand) time.Duration {
	scale := []time.Duration{1, time.Millisecond, 50 * time.Millisecond, time.Second}[rng.IntN(4)]
	return time.Duration(rng.Int64N(int64(scale)))
}
