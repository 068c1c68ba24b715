package budget

import (
	"testing"
	"time"
)

// The least amount of a key followed the burst of a paced bucket instead of its capacity. A smaller
// amount was rejected, and an existing override was raised to it.
func TestSmallOverrideOfAPacedBucket(t *testing.T) {
	l := Limit{Metric: "m", Kind: KindBucket, Amount: 60_000, Per: time.Minute, Burst: 1}.canonical()
	a := LimitAmount{Metric: "m", Amount: 60}
	if got, problem := a.Resolve(l), a.Problem(l); got.Amount != 60 || problem != nil {
		t.Errorf("got %+v and %v, want an amount of 60", got, problem)
	}
}
