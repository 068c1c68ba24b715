package budget

import (
	"testing"
	"time"
)

func TestResizeKeepsUsage(t *testing.T) {
	bucket := func(n Credits) Limit {
		return Limit{Metric: "m", Kind: KindBucket, Amount: n, Burst: n, Per: 100 * time.Second}
	}
	second := bucket(100).RefillTime(1)
	for name, c := range map[string]struct {
		tokens, leased Credits // of a bucket of 100, which is lowered to 10 for some seconds
		seconds        time.Duration
		small, large   Credits
	}{
		"full":         {100, 0, 5, 10, 100},
		"half full":    {50, 0, 5, 10, 55},
		"empty":        {0, 0, 20, 2, 20},
		"for no time":  {50, 0, 0, 10, 50},
		"for long":     {0, 0, 200, 10, 100},
		"still leased": {0, 100, 20, 0, 0},
	} {
		a := Account{Tokens: c.tokens, Used: c.leased, Size: &BucketSize{Burst: 100, Amount: 100}}
		a.Resize(10, 10)
		a = bucket(10).Advance(a, nil, Instant(time.Hour), Instant(c.seconds*second))
		small := a.Left(bucket(10), 0)
		a.Resize(100, 100)
		if small != c.small || a.Tokens != c.large {
			t.Errorf("%s: got %d and then %d, want %d and %d", name, small, a.Tokens, c.small, c.large)
		}
	}
}

// A bucket of 20 has leased 15 credits, and is lowered to 5. Only the spent ones remain usage.
func TestReturnUnderALoweredBurst(t *testing.T) {
	small := Limit{Metric: "m", Kind: KindBucket, Amount: 5, Burst: 5, Per: time.Hour}
	const expiry = Instant(time.Minute)
	for returned := Credits(1); returned <= 15; returned++ {
		a := Account{Tokens: 5, Size: &BucketSize{Burst: 20, Amount: 20}}
		a.Timed.Add(expiry, 15)
		a.Resize(5, 5)
		a = small.Advance(a, nil, expiry, 1)
		uncapped := a.Tokens + returned
		a.ReturnTimed(small, expiry, returned)
		a.ReduceExcess(uncapped - a.Tokens)
		if want := max(0, returned-10); a.Tokens != want {
			t.Errorf("%d returned: the lowered bucket has %d, want %d", returned, a.Tokens, want)
		}
		if a.Resize(20, 20); a.Tokens != 5+returned {
			t.Errorf("%d returned: the raised bucket has %d, want %d", returned, a.Tokens, 5+returned)
		}
	}
}
