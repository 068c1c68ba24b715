package twin

import (
	"testing"

	"github.com/leased-io/leased/trace"
)

// releaseUnused keeps n parts, and calls inFlight before the log applies the release.
func (r *region) releaseUnused(n int64, inFlight func(), unused int64) {
	r.record(trace.Event{Kind: trace.KindPartsRelease, Kept: n})
	r.seq++
	r.send()
	inFlight()
	r.w.entry(func() {
		r.w.emit(trace.Event{Kind: trace.KindParts, Session: r.id, Seq: r.seq, Limit: r.limit.serial,
			Amount: n, Kept: n, Count: r.spent, Per: r.period, TTL: partsTTL, OK: true})
		r.w.emit(trace.Event{Kind: trace.KindPartsCooldown, Session: r.id, Seq: r.seq,
			Limit: r.limit.serial, N: unused})
	})
	r.size, r.until = n, r.w.t+partsTTL
	r.acceptParts()
}

// A holder with 20 parts spends 5, and releases 10 as unused. It may then spend only 5 more.
func TestPartsReleasedAsUnusedCoverNoAdmission(t *testing.T) {
	for name, spend := range map[string]func(r *region, n int64){
		"in flight": func(r *region, n int64) {
			r.releaseUnused(10, func() { r.w.until(r.w.t + ms); r.spend(n, 0) }, 10)
		},
		"afterwards": func(r *region, n int64) {
			r.releaseUnused(10, func() {}, 10)
			r.spend(n, 0)
		},
		"between two releases": func(r *region, n int64) {
			r.releaseUnused(15, func() {}, 5)
			r.spend(n, 0)
			r.releaseUnused(10, func() {}, 5)
		},
	} {
		for n, valid := range map[int64]bool{5: true, 6: false} {
			w := directWorld()
			east := w.region("east", w.sliding(30, 0), slidingPeriod)
			east.hold(20)
			east.spend(5, 0)
			spend(east, n)
			got, v := recordingOf(t, w.files).outcome()
			caught := got == "Cooldown.Unused" || got == "AdmitParts.Reuse"
			if valid && v != nil || !valid && !caught {
				t.Errorf("%s, %d more parts: got %s, %+v; want valid: %t", name, n, got, v, valid)
			}
		}
	}
}

// One report covers two releases, and the first is over a period old.
func TestCooldownOfAnOldReleaseLeavesALaterOne(t *testing.T) {
	w := directWorld()
	east := w.region("east", w.sliding(30, 0), slidingPeriod)
	east.hold(20)
	east.record(trace.Event{Kind: trace.KindPartsRelease, Kept: 15})
	w.until(w.t + 2*second)
	east.spend(5, 0)
	east.releaseUnused(10, func() {}, 5) // the parts of the first release were unused
	east.spend(10, 0)
	if got, v := recordingOf(t, w.files).outcome(); v != nil {
		t.Errorf("got %s, %+v; want no violation", got, v)
	}
}

// With an entry for each cooldown, a few restarts would relax the checks of denials for good.
func TestEqualCooldownsShareAnEntry(t *testing.T) {
	l := &limit{}
	sp := &sessionParts{limit: l, partial: true,
		released: &partsLease{size: exactParts, period: second, until: 1}}
	m := &model{sessions: map[uint64]*session{
		1: {process: &process{}, parts: map[uint64]*sessionParts{1: sp}}}}
	for i := range int64(exactParts) {
		if v := m.shortenCooldown(&trace.Event{Session: 1, Limit: 1, N: 1, TTL: 1 + i%2}); v != nil {
			t.Fatal(v)
		}
	}
	if p := &l.parts; p.merged || len(p.own) != 2 || p.ended(0) != exactParts {
		t.Errorf("got %d entries with %d parts, merged: %t; want 2 with %d, not merged",
			len(p.own), p.ended(0), p.merged, exactParts)
	}
}
