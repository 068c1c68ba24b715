package twin

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/leased-io/leased/internal/testing/testseed"
)

// wantSameWhenFolded checks files with a fold after nearly every lease, and without whole
// events. It compares the result with the report of a check without folds.
func wantSameWhenFolded(t *testing.T, files []*file, want *Report, format string, args ...any) {
	t.Helper()
	c := newChecker(Options{Horizon: DefaultHorizon})
	c.folding.every, c.pools.wholeLeases = 1, 0
	for _, f := range files {
		f.next = 0
		if err := c.admit(f, &direct{source: f}); err != nil {
			t.Fatal(err)
		}
	}
	c.report.Violation, _ = errors.AsType[*Violation](c.run())
	summary := func(r *Report) string {
		if r.Violation != nil {
			return r.Violation.Invariant
		}
		return fmt.Sprintf("%s, %d windows, %d credits, %d untraced, %d unrecorded", r.Verdict,
			r.Windows, r.Credits, r.Untraced, r.Unrecorded)
	}
	if got := c.conclude(); summary(got) != summary(want) {
		t.Fatalf("%s: with folds, got %s (%v), want %s", fmt.Sprintf(format, args...), summary(got),
			got.Violation, summary(want))
	}
}

// TestFoldsKeepTheVerdict: every scripted run has the same result with folds, also without its
// clients' files.
func TestFoldsKeepTheVerdict(t *testing.T) {
	for i, run := range runs {
		w := run.tell()
		for _, files := range [][]*file{w.files, w.nodes} {
			r, err := checkFiles(t, files, Options{})
			if err != nil {
				t.Fatal(err)
			}
			wantSameWhenFolded(t, files, r, "run %d with %d files", i, len(files))
		}
	}
}

// TestCoalescingLosesOnlyTheEdges: with coalesced admissions, the fullest interval has no more than
// it really had, and at least as much as the fullest one that is two cells shorter.
func TestCoalescingLosesOnlyTheEdges(t *testing.T) {
	const cell, per = 50, 400
	fullest := func(list []spend, per int64, coalescing bool) (most int64) {
		j := &slidingJudge{per: per}
		slices.SortFunc(list, func(s, t spend) int { return int(s.last - t.last) })
		for i := range list {
			admitted, _ := j.take(&list[i])
			if most = max(most, admitted); coalescing {
				j.coalesce(cell, 2)
			}
		}
		return most
	}
	merged := 0
	for seed := range testseed.Range(t, 300) {
		list := randomSpends(rand.New(rand.NewPCG(seed, 5)))
		coalesced := coalesce(slices.Clone(list), cell, never)
		merged += len(list) - len(coalesced)
		got := fullest(coalesced, per, true)
		least, most := fullest(list, per-2*cell, false), fullest(list, per, false)
		if got < least || got > most {
			t.Fatalf("seed %d: got %d credits, want %d to %d", seed, got, least, most)
		}
	}
	if merged == 0 {
		t.Error("no admissions were coalesced")
	}
}

// TestCoalescingKeepsWhatMayChange: a refund and a move by the log must find their admission.
func TestCoalescingKeepsWhatMayChange(t *testing.T) {
	got := coalesce([]spend{
		{first: 1, last: 1, n: 1, session: 1}, {first: 2, last: 2, n: 2, session: 2},
		{first: 3, last: 3, n: 4, session: 1, openReservation: 7},
		{first: 6, last: 6, n: 8, session: 1}, {first: 7, last: 7, n: 16, session: 2},
		{first: 8, last: 8, n: 32, session: 1},
	}, 10, 5)
	want := []spend{
		{first: 1, last: 2, n: 3, session: 1},
		{first: 3, last: 3, n: 4, session: 1, openReservation: 7},
		{first: 6, last: 8, n: 40, session: 1},
		{first: 7, last: 7, n: 16, session: 2},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
