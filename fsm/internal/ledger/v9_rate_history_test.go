package ledger

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/testseed"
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
				exact = append(exact, appendRate(spec, nil, now, latestRules)...)
			}
			merged = appendRate(spec, merged, now, latestRules)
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

// An account may overstate its usage, as after a replacement. It must then get no more than the
// true account does under the most generous rule.
func TestOverstatedUsageNeverGivesMore(t *testing.T) {
	for seed := range testseed.Range(t, 20000) {
		rng := rand.New(rand.NewPCG(seed, 1))
		spec := budget.Limit{Kind: budget.KindBucket, Per: time.Second, Amount: 500, Burst: 1000}
		light := budget.Account{Tokens: budget.Credits(rng.IntN(1001))}
		heavy := budget.Account{Tokens: budget.Credits(rng.Int64N(int64(light.Tokens) + 1))}
		var now budget.Instant
		for edit := range 12 {
			history := appendRate(spec, nil, now, latestRules)
			generous := appendRate(spec, nil, now, Rules{ResizedBuckets: true})
			spec.Amount, spec.Burst = budget.Credits(1+rng.IntN(500)), budget.Credits(100+rng.IntN(900))
			now = now.Add(1 + randomPause(rng))
			light = advanceResizing(&spec, light, generous, generous, 0, now)
			heavy = advanceResizing(&spec, heavy, history, history, 0, now)
			if heavy.Tokens > light.Tokens {
				t.Fatalf("seed %d, edit %d: got %d tokens after more usage, want at most %d",
					seed, edit, heavy.Tokens, light.Tokens)
			}
			spent := budget.Credits(rng.Int64N(int64(heavy.Tokens) + 1))
			light.Tokens, heavy.Tokens = light.Tokens-spent, heavy.Tokens-spent
		}
	}
}

// A charge that emptied the smallest burst of a merged entry was forgotten in its largest.
func TestMergedHistoryKeepsInheritedCharges(t *testing.T) {
	f := newFixture(t)
	f.now = f.now.Add(time.Hour)
	f.grant(f.put("b", budget.KindWindow, time.Second), 100, 0)
	spec := budget.Limit{Metric: "m", Kind: budget.KindBucket, Amount: 100, Per: time.Hour}
	b := budget.Budget{Name: "b", Keyed: true, Limits: []budget.Limit{spec}}.Canonical()
	limits, _, _ := f.Put(f.budgets["b"], b, f.settings, nil)
	l, original := limits[0], limits[0].spec
	f.now = f.now.Add(5 * time.Second)
	for i := range maxRateHistory + 4 {
		smaller := original
		smaller.Amount, smaller.Burst = 100+budget.Credits(i%2), 10
		l.setSpec(smaller, f.now)
		f.now = f.now.Add(time.Second)
	}
	l.setSpec(original, f.now)
	if got := l.Available("k", f.now); got != 0 {
		t.Errorf("got %d tokens, want 0", got)
	}
}

// randomPause returns up to a second. Most pauses are much shorter, and some are 0.
func randomPause(rng *rand.Rand) time.Duration {
	scale := []time.Duration{1, time.Millisecond, 50 * time.Millisecond, time.Second}[rng.IntN(4)]
	return time.Duration(rng.Int64N(int64(scale)))
}
