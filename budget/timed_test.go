package budget_test

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/testseed"
)

func TestMaxTTL(t *testing.T) {
	for _, tt := range []struct {
		limit budget.Limit
		timed bool
		want  time.Duration
	}{
		{budget.Limit{Kind: budget.KindWindow, Amount: 20, Per: time.Minute}, false, time.Minute},
		{budget.Limit{Kind: budget.KindSlots, Amount: 20, Per: time.Minute}, false, time.Minute},
		{budget.Limit{Kind: budget.KindSliding, Amount: 20, Per: time.Minute}, true, time.Minute},
		{budget.Limit{Kind: budget.KindBucket, Amount: 20, Per: time.Minute, Burst: 10}, true,
			30150 * time.Millisecond},
	} {
		l := canonical(tt.limit)
		if l.Timed() != tt.timed || l.MaxTTL() != tt.want || l.MaxRoundTrip() != tt.want/2 ||
			(l.LongestTimedLease() > 0) != tt.timed {
			t.Errorf("%+v: got timed %t for %v, want %t for %v", l, l.Timed(), l.MaxTTL(), tt.timed, tt.want)
		}
	}
}

// TestExpiry: a timed lease lasts as long as was asked, hardly longer, and never longer than a
// restored cluster assumes, whatever span a changed bucket has kept.
func TestExpiry(t *testing.T) {
	testseed.Check(t, func(t *rapid.T) {
		per := time.Duration(rapid.Int64Range(1e9, int64(budget.MaxPer/2)).Draw(t, "per"))
		l := canonical(budget.Limit{Kind: budget.KindSliding, Amount: 9, Per: per})
		if rapid.Bool().Draw(t, "bucket") {
			l = canonical(budget.Limit{Kind: budget.KindBucket, Amount: 9, Per: per})
			l.Lease = l.MaxTTL() / time.Duration(rapid.IntRange(4, 64).Draw(t, "windows"))
		}
		now := budget.Instant(rapid.Int64Range(0, 1<<60).Draw(t, "now"))
		ttl := time.Duration(rapid.Int64Range(1, 2*int64(per)).Draw(t, "ttl"))
		expiry, least := l.Expiry(now, ttl), min(ttl, l.MaxTTL())
		if got := expiry.Sub(now); got < least || got > least+l.MaxTTL()/256 ||
			got > l.LongestTimedLease() || l.WindowAt(expiry)-l.WindowAt(now) > budget.MaxTimedWindows {
			t.Fatalf("%+v: a lease for %v lasts %v", l, ttl, got)
		}
	})
}

// TestCharges compares a set of charges with an array by expiry.
func TestCharges(t *testing.T) {
	testseed.Check(t, func(t *rapid.T) {
		var c budget.Charges
		var want [12]budget.Credits
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			at := budget.Instant(rapid.IntRange(1, len(want)-1).Draw(t, "at"))
			n := budget.Credits(rapid.IntRange(1, 3).Draw(t, "n"))
			switch rapid.IntRange(0, 5).Draw(t, "do") {
			case 0:
				if moved := c.Move(at, 1, n); moved != (n <= want[at]) {
					t.Fatalf("Move(%d, 1, %d) of %v: got %t", at, n, want, moved)
				} else if moved {
					want[at] -= n
					want[1] += n
				}
			case 1:
				c.Expire(at)
				clear(want[:at+1])
			default:
				c.Add(at, n)
				want[at] += n
			}
			var list []budget.Out
			after := budget.Credits(0)
			for i, n := range slices.Backward(want[:]) {
				if u := budget.Instant(i); c.At(u) != n || c.After(u) != after {
					t.Fatalf("%+v at %d, want %v", c, i, want)
				} else if after += n; n > 0 {
					list = slices.Insert(list, 0, budget.Out{Until: u, N: n})
				}
			}
			if c.Sum != after || !slices.Equal(c.List, list) || (c.List == nil) != (list == nil) {
				t.Fatalf("got %+v, want %v", c, want)
			}
		}
	})
}

// TestReturnTimedAfterLoweredBurst: returned credits do not overfill a bucket that has shrunk.
func TestReturnTimedAfterLoweredBurst(t *testing.T) {
	l := canonical(budget.Limit{Kind: budget.KindBucket, Amount: 100, Per: time.Minute})
	a := l.NewAccount(nil, 0)
	if a.ChargeUntil(l, 0, 101, 9) || !a.ChargeUntil(l, 0, 100, 9) || a.ReturnTimed(l, 8, 1) {
		t.Fatalf("got %+v, want 100 credits charged until 9", a)
	}
	if l.Burst = 50; !a.ReturnTimed(l, 9, 70) || a.Tokens != 20 || a.Left(l, 0) != 20 {
		t.Errorf("got %+v, want 20 tokens beside the 30 that are out", a)
	}
}

func TestGrantSize(t *testing.T) {
	for _, tt := range []struct {
		name                         string
		amount                       budget.Credits
		askers                       uint32
		need, due, want, left, grant budget.Credits
	}{
		{"too little", 10, 1, 3, 3, 3, 2, 0},
		{"nothing", 10, 1, 0, 0, 3, 0, 0},
		{"what is due", 10, 20, 1, 4, 9, 10, 4},
		{"what is left of it", 10, 20, 1, 4, 9, 3, 3},
		{"no prefetch of the last credits", 10, 1, 1, 1, 9, 2, 1},
		{"one without a need", 10, 20, 0, 0, 9, 10, 1},
		{"half a share of the rest", 100, 5, 1, 10, 90, 100, 19},
		{"no more than is wanted", 100, 1, 1, 1, 5, 100, 5},
		{"the end of a large limit", 6400, 10, 1, 1, 90, 40, 11},
		{"no more than is left", 6400, 10, 1, 1, 90, 7, 7},
	} {
		l, a := budget.Limit{Amount: tt.amount}, budget.Account{PrevAskers: tt.askers}
		if got := a.GrantSize(l, tt.need, tt.due, tt.want, tt.left); got != tt.grant {
			t.Errorf("%s: got %d, want %d", tt.name, got, tt.grant)
		}
	}
}
