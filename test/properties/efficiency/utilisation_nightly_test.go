//go:build nightly && !race

package efficiency

import (
	"fmt"
	"testing"

	"github.com/leased-io/leased/budget"
)

// These tests are slow, and their results vary by a few percent with the order of goroutines.

// TestMovingDemand: a fleet uses nearly all of a budget although the demand moves every few
// seconds, each time away from a process that has credits left.
func TestMovingDemand(t *testing.T) {
	for line, least := range map[string]float64{
		"window 1000/10s 5 1.1 Allow move=2s": 0.96, // a fifth of a window passes between moves
		"window 1000/10s 5 1.5 Allow move=3s": 0.96,
		"window 6000/1m 5 1.1 Allow move=2s":  0.97,
		"window 6000/1m 5 1.5 Allow move=3s":  0.97,
	} {
		if got := measureUsage(t, line, 6).mean; got < least || got > 1 {
			t.Errorf("%s: used %.4f of the budget, want %.2f..1", line, got, least)
		}
	}
}

// TestSlidingUtilisation: a fleet uses nearly all of a sliding limit, because credits count from
// when they were spent, and not from the end of their lease's window.
func TestSlidingUtilisation(t *testing.T) {
	periods, cases := 2, map[string]float64{"6000/1m 10": 0.95, "6000/1m 100": 0.84}
	if *full {
		periods, cases = 8, map[string]float64{}
		for _, per := range []string{"1s", "10s", "1m", "1h"} {
			cases["1000/"+per+" 5"], cases["1000/"+per+" 20"] = 0, 0
		}
	}
	for size, least := range cases {
		line := fmt.Sprintf("sliding %s 2 Allow spread=random", size)
		if got := measureUsage(t, line, periods*budget.DefaultSlots).mean; got < least || got > 1.01 {
			t.Errorf("%s: used %.4f of the limit, want %.2f..1.01", line, got, least)
		}
	}
}

// fairness compares the tenants' admissions with weighted max-min fairness.
type fairness struct {
	usage
	jain float64 // Jain's index of admitted credits divided by fair shares: 1 if all are equal
	// deviation is a tenant's largest relative difference from its fair share. It is meaningful only
	// for window limits.
	deviation float64
}

func measureFairness(t *testing.T, line string, windows int) fairness {
	t.Helper()
	f, shares := fairness{usage: measureUsage(t, line, windows)}, must(parseCell(line)).fairShares()
	var sum, squares float64
	for i, got := range f.byTenant {
		x := float64(got) / float64(shares[i]*windows)
		sum, squares = sum+x, squares+x*x
		f.deviation = max(f.deviation, x-1, 1-x)
	}
	f.jain = sum * sum / (float64(len(shares)) * squares)
	t.Logf("  admitted %v, fair shares %v, Jain's index %.4f, %d requests withheld",
		f.byTenant, shares, f.jain, f.withheld)
	return f
}

// TestSharing: three tenants, one of which wants six times the limit, get their fair shares and use
// nearly all of the budget. Without fair sharing, the same workload is unfair.
func TestSharing(t *testing.T) {
	windows := 6
	if *full {
		windows = 20
	}
	for _, test := range []struct {
		workload string
		shared   bool
	}{
		{" 17 7.65 Allow tenants=2:150,3:1500:2,12:6000 sharing=fair", true},
		{threeTenants + " sharing=fair", true},
		{threeTenants, false},
	} {
		switch f := measureFairness(t, "window 1000/10s"+test.workload, windows); {
		case f.mean < 0.98 || f.mean > 1:
			t.Errorf("used %.4f of the budget, want 0.98..1", f.mean)
		case !test.shared && f.jain > 0.9:
			t.Errorf("Jain's index is %.4f without fair sharing, want at most 0.9", f.jain)
		case test.shared && (f.jain < 0.98 || f.deviation > 0.15):
			t.Errorf("Jain's index %.4f, largest deviation %.3f", f.jain, f.deviation)
		case test.shared && f.withheld == 0:
			t.Error("no request was withheld")
		}
	}
}

// TestSharingOfKinds: fair sharing also improves the fairness of sliding limits and token buckets.
func TestSharingOfKinds(t *testing.T) {
	cases := map[string]float64{"sliding 1000/10s" + threeTenants + " slots=5": 0.7}
	if *full {
		cases["bucket 1000/10s"+threeTenants+" burst=2000"] = 0.98
	}
	for line, least := range cases {
		shared, unshared := measureFairness(t, line+" sharing=fair", 16), measureFairness(t, line, 16)
		if shared.jain < least || shared.jain < unshared.jain+0.1 {
			t.Errorf("%s: Jain's index is %.4f with fair sharing, and %.4f without", line, shared.jain,
				unshared.jain)
		}
	}
}
