package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

const oneDay = 24 * time.Hour

func limitOfKind(kind budget.Kind, amount budget.Credits, per time.Duration) budget.Limit {
	return budget.Limit{Metric: "m", Kind: kind, Amount: amount, Per: per}
}

// TestSuccessorRetryTime: a fixed window that counted the charges of a removed limit reported a
// retry time at which it still denied. It ignored that its credit ends with the window, and that an
// aligned window counts a charge to its own end. Version 7 replays as before.
func TestSuccessorRetryTime(t *testing.T) {
	short := limitOfKind(budget.KindWindow, 10, 20*time.Second)
	minute := budget.Limit{Metric: "m", Amount: 10, Align: budget.AlignMinute}
	for name, tt := range map[string]struct {
		to           budget.Limit
		credit       budget.Credits
		correction   SetCalendar
		legacy, want int64 // the retry time in seconds, in versions 7 and 8
	}{
		"credited":     {short, 10, SetCalendar{}, 20, 100},
		"aligned":      {minute, 0, SetCalendar{}, 90, 120},
		"aligned leap": {minute, 0, SetCalendar{Leap: 40 * time.Second}, 90, 140},
		"slowed":       {minute, 0, SetCalendar{Slow: 40 * time.Second}, 100, 160},
	} {
		for v, want := range map[Version]int64{version7: tt.legacy, version8: tt.want} {
			f := &creditFixture{t: t, r: replicasAt(t, v,
				calendarCommand(SetCalendar{Leap: time.Duration(budget.MinCalendar)}),
				put("b", limitOfKind(budget.KindWindow, 10, 90*time.Second)), sessionOn("b", ""))}
			f.acquire(10, 0)
			f.do(put("b", tt.to))
			if tt.credit > 0 {
				f.credit(tt.credit)
				f.acquire(tt.credit, 0)
			}
			if tt.correction != (SetCalendar{}) {
				f.do(correct(f.r, tt.correction))
				f.now = f.now.Add(2 * tt.correction.Slow) // the calendar runs at half speed until then
			}
			res := f.do(ask(1, f.seq+1, f.r.a.budgets["b"].revision, 10))
			if res.Denial == nil || f.now.Add(res.Denial.RetryAfter) != sec(want) {
				t.Errorf("%s, version %d: got %s, want a retry at %d s", name, v, show(res), want)
			}
			f.now = sec(tt.want) - 1
			f.wantLeft(name+", just before", 0)
			f.do(sessionOn("b", ""))
			f.wantLeft(name, 10)
		}
	}
}

// TestEditsKeepUsage: with 100 a second and 150 a day, editing both limits kept only the charges of
// the one whose leases ended first, so 200 were granted in one day. Usage was also lost by a
// deleted token bucket, and by a limit that had inherited it and was then replaced in turn.
func TestEditsKeepUsage(t *testing.T) {
	var (
		second  = limitOfKind(budget.KindWindow, 100, time.Second)
		seconds = limitOfKind(budget.KindWindow, 100, 2*time.Second)
		day     = limitOfKind(budget.KindWindow, 150, oneDay)
		sliding = limitOfKind(budget.KindSliding, 150, oneDay)
		bucket  = limitOfKind(budget.KindBucket, 150, oneDay)
		remove  = Command{DeleteBudget: &DeleteBudget{Name: "a"}}
		reserve = reserveOf(1, "a", 100)
		settle  = settleOf(1, 100)
	)
	type step struct {
		at time.Duration
		do []Command
	}
	at := func(d time.Duration, do ...Command) step { return step{d, do} }
	for name, tt := range map[string]struct {
		steps []step
		// left is what each limit has left after the last step, and before is the same in version 6.
		left, before []budget.Credits
	}{
		"two limits are edited": {
			[]step{at(0, put("a", second, day), reserve), at(2*time.Second, put("a", seconds, sliding))},
			[]budget.Credits{100, 50}, []budget.Credits{100, 150}},
		"two limits are edited in the middle of a window": {
			[]step{at(0, put("a", second, day), reserve), at(3*time.Second, put("a", seconds, sliding))},
			[]budget.Credits{100, 50}, []budget.Credits{100, 150}},
		"two limits are deleted and created again": {
			[]step{at(0, put("a", second, day), reserve),
				at(5*time.Second, remove, put("a", second, day))},
			[]budget.Credits{100, 50}, []budget.Credits{100, 150}},
		"two limits are created again an hour later": {
			[]step{at(0, put("a", second, day), reserve, settle, remove),
				at(time.Hour, put("a", second, day))},
			[]budget.Credits{100, 50}, []budget.Credits{100, 150}},
		"usage of two limits counts once": {
			[]step{at(0, put("a", second, day)), at(time.Hour, reserve, put("a", seconds, sliding))},
			[]budget.Credits{0, 50}, []budget.Credits{0, 50}},
		"inherited usage outlives a deletion": {
			[]step{at(0, put("a", second), reserve, put("a", day), remove), at(time.Hour, put("a", day))},
			[]budget.Credits{50}, []budget.Credits{150}},
		"inherited usage outlives a short limit": {
			[]step{at(0, put("a", second), reserve, put("a", day), put("a", seconds)),
				at(time.Hour, put("a", day))},
			[]budget.Credits{50}, []budget.Credits{150}},
		"a bucket is deleted and created again": { // three hours refill 18
			[]step{at(0, put("a", bucket), reserve), at(3*time.Hour, remove, put("a", bucket))},
			[]budget.Credits{59}, []budget.Credits{150}},
		"a window becomes a bucket": {
			[]step{at(0, put("a", day), reserve, settle), at(time.Second, put("a", bucket))},
			[]budget.Credits{50}, []budget.Credits{150}},
	} {
		for version, want := range map[Version][]budget.Credits{version6: tt.before, version7: tt.left} {
			r := replicasAt(t, version)
			for _, s := range tt.steps {
				for i, res := range r.at(t, budget.Instant(s.at), s.do...) {
					if res.Code != CodeDone {
						t.Fatalf("%s: command %d at %v: got %+v", name, i, s.at, res)
					}
				}
			}
			st, _ := r.a.Budget("a", "")
			for i, l := range st.Limits {
				if l.Left != want[i] {
					t.Errorf("%s, version %d: limit %d has %d left, want %d", name, version, i, l.Left, want[i])
				}
			}
		}
	}
}

// TestRefundOfTwoLimitsRefillsOnce: a reservation is charged to both limits that a bucket replaces.
// Its refund comes back through both, and must reach the bucket once.
func TestRefundOfTwoLimitsRefillsOnce(t *testing.T) {
	r := openReplicas(t)
	r.at(t, 0, upgradeTo(version7), put("a", limitOfKind(budget.KindWindow, 100, time.Hour),
		limitOfKind(budget.KindWindow, 150, oneDay)))
	const start = budget.Instant(5 * time.Hour)
	r.at(t, start, reserveOf(1, "a", 40), put("a", limitOfKind(budget.KindBucket, 150, 10*oneDay)),
		reserveOf(2, "a", 100), settleOf(1, 10))
	if st, _ := r.a.Budget("a", ""); st.Limits[0].Left != 40 {
		t.Errorf("got %d left, want 40: 110 of 150 are used", st.Limits[0].Left)
	}
}

// TestBucketShrinksByOrdersOfMagnitude: the number of windows to remember overflowed when a bucket
// became much smaller, or got an amount after it was created blocked. The state machine of every
// node then panicked at the end of the window, and again after each restart.
func TestBucketShrinksByOrdersOfMagnitude(t *testing.T) {
	small := limitOfKind(budget.KindBucket, 10, oneDay)
	for _, large := range []budget.Credits{0, 1e9} {
		for _, version := range []Version{version6, version7} {
			for _, shrink := range []Command{put("a", small),
				{SetLimit: &SetLimit{Budget: "a", Metric: "m", Amount: 10}}} {
				r := openReplicas(t)
				r.at(t, 0, upgradeTo(version), put("a", limitOfKind(budget.KindBucket, large, oneDay).
					ZeroBlocks()))
				want := CodeDone
				if shrink.SetLimit != nil && version == version7 {
					want = CodeInvalid // which says to put the budget instead
				}
				if got := r.at(t, 1e9, shrink)[0]; got.Code != want {
					t.Fatalf("from %d, version %d: got %+v, want %v", large, version, got, want)
				} else if want != CodeDone {
					continue
				}
				first := r.at(t, 2e9, reserveOf(1, "a", 10))[0]
				second := r.at(t, budget.Instant(2*time.Hour), reserveOf(2, "a", 5))[0]
				if first.Code != CodeDone || second.Code != CodeDenied {
					t.Errorf("from %d, version %d: got %v and %v, want 10 granted and no more",
						large, version, first.Code, second.Code)
				}
			}
		}
	}
}
