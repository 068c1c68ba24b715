package lease

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// holdsOf returns a holder that was told lives, and has 7 credits left of a lease of 10.
func holdsOf(t *testing.T, lives ...uint64) *Holder {
	t.Helper()
	h := toldHolder()
	h.SetLives(lives)
	h.Admit(reading(0), Cost{3})
	answered(t, h, 0, Answer{Outcome: Granted,
		Grants: []Grant{{Lease: 8, Amount: 10, TTL: time.Minute}}})
	if v := h.Admit(reading(0), Cost{3}); v != Admitted {
		t.Fatalf("got %v", v)
	}
	return h
}

// TestReportsAtOnce: a limit was deleted and created again. Its holder ends the leases of the old
// one, and says so without being asked for anything.
func TestReportsAtOnce(t *testing.T) {
	same := toldHolder().Limits()
	for name, change := range map[string]Answer{
		"created again": {Outcome: Changed, Revision: 6, Limits: same, Lives: []uint64{2}},
		"deleted":       {Outcome: UnknownBudget},
	} {
		h := holdsOf(t, 1)
		h.NotifyRevision(reading(time.Second), 6)
		answered(t, h, time.Second, change)
		if v := h.Admit(reading(time.Second), Cost{1}); v == Admitted {
			t.Errorf("%s: the holder spends the old lease", name)
		}
		r, due := h.Poll(reading(time.Second))
		if !due || !slices.Equal(r.Ended, []uint64{1}) ||
			!slices.Equal(r.Returns, []Return{{Lease: 8, Amount: 7}}) {
			t.Errorf("%s: got %+v, %t; want a report of life 1, with 7 credits", name, r, due)
		}
		h.Accept(reading(time.Second), h.StartAttempt(reading(time.Second)),
			Answer{Outcome: UnknownBudget})
		if r, due := h.Poll(reading(time.Second)); due {
			t.Errorf("%s: got %+v, want nothing after the report", name, r)
		}
	}
}

// TestReportsNoLifeThatStays: a limit that stays, or whose life was never told, is not reported.
func TestReportsNoLifeThatStays(t *testing.T) {
	limits := toldHolder().Limits()
	for name, lives := range map[string][2][]uint64{
		"same life": {{1}, {1}}, "told late": {nil, {1}}, "not told": {nil, nil},
		"an old node": {{1}, nil},
	} {
		h := holdsOf(t, lives[0]...)
		h.NotifyRevision(reading(time.Second), 6)
		answered(t, h, time.Second,
			Answer{Outcome: Changed, Revision: 6, Limits: limits, Lives: lives[1]})
		if v := h.Admit(reading(time.Second), Cost{7}); v != Admitted {
			t.Errorf("%s: got %v, want what is left of the lease", name, v)
		}
	}
}

// TestReportsAreBounded: a request has room for the reports of some limits, and the next one for
// the others.
func TestReportsAreBounded(t *testing.T) {
	h := toldHolder()
	for life := range uint64(maxReports + 9) {
		l := &limitState{life: life + 1, leased: true}
		for i := range MaxLeasesPerLimit {
			l.leases = append(l.leases, heldLease{id: ID(i), left: 1})
			l.live++
		}
		h.endLife(l)
	}
	told := 0
	for range maxReports {
		var r Request
		h.addReports(&r)
		told += len(r.Ended)
		if len(r.Returns) > MaxReturns || len(r.Ended) > budget.MaxLimits {
			t.Fatalf("got %d returns of %d lives", len(r.Returns), len(r.Ended))
		}
	}
	if told != maxReports {
		t.Errorf("%d lives were reported, want the last %d", told, maxReports)
	}
}
