//go:build linux

package process

import (
	"slices"
	"testing"
)

// TestGaps checks that a gap spans the grants around a change of epoch, and counts only the
// admissions that certainly lie within it.
func TestGaps(t *testing.T) {
	r := &records{
		grants: []grant{{epoch: 1, at: 110}, {1, 120}, {3, 200}, {3, 210}},
		opened: map[uint64]int64{1: 105, 2: 150, 3: 180},
		admits: []admission{
			{first: 130, last: 190, credits: 1},
			{first: 115, last: 130, credits: 10},
			{first: 190, last: 205, credits: 100},
			{first: 130, last: 190, credits: 1000, ownClock: true},
		},
	}
	want := []gap{{from: 20, open: 80, to: 100, admitted: 1}}
	if got := r.gaps(100); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// TestTakeover: no old lease is used once the new cluster has granted, by the clock of whoever
// uses it.
func TestTakeover(t *testing.T) {
	after := &records{grants: []grant{{at: 1000}, {at: 1001}}}
	for _, test := range []struct {
		name  string
		last  int64
		after *records
		want  string
	}{
		{"before it", 999, after, ""},
		{"at the same instant", 1000, after, judgeTakeover},
		{"nothing is granted", 10, &records{}, judgeTakeover},
	} {
		s := stageOf(Options{})
		s.checkTakeover(&records{admits: []admission{{recorder: "f", last: test.last}}},
			test.after)
		if got := failed(s); got != test.want {
			t.Errorf("%s: judges %q, want %q", test.name, got, test.want)
		}
	}
	s := stageOf(Options{})
	s.fleets = []*fleetProc{{ledgers: []*ledger{{Recorder: "f", own: true, ppm: -DriftPPM}}}}
	s.checkTakeover(&records{admits: []admission{{recorder: "f", last: 999}}}, after)
	if got := failed(s); got != judgeTakeover {
		t.Errorf("a slow clock shows 999 at 1004: judges %q", got)
	}
}
