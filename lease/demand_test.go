package lease

import (
	"math"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

func TestHorizon(t *testing.T) {
	for _, c := range []struct{ per, want time.Duration }{
		{budget.MinPer, MinHorizon},
		{time.Second, 125 * time.Millisecond},
		{time.Minute, 7500 * time.Millisecond},
		{24 * time.Hour, MaxHorizon},
	} {
		if got := horizon(c.per); got != c.want {
			t.Errorf("horizon(%v) = %v, want %v", c.per, got, c.want)
		}
	}
}

// offerEvery offers n credits every gap for a while, from the reading now, and returns the end.
func (d *demand) offerEvery(now int64, n budget.Credits, gap, during time.Duration) int64 {
	for end := now + int64(during); now < end; now += int64(gap) {
		d.record(now, n)
	}
	d.decay(now)
	return now
}

func TestDemandLearnsARate(t *testing.T) {
	d := demand{horizon: 10 * time.Second}
	now := d.offerEvery(1<<40, 5, 10*time.Millisecond, 100*time.Second) // 500 a second
	for _, c := range []struct {
		t    time.Duration
		want budget.Credits
	}{
		{10 * time.Second, 5000}, {time.Second, 500}, {20 * time.Millisecond, 10}, {1, 1}, {0, 0},
		{-time.Second, 0},
	} {
		if got := d.expected(c.t); got < c.want*97/100 || got > c.want*101/100+1 {
			t.Errorf("expects %d within %v, want about %d", got, c.t, c.want)
		}
	}
	// And forgets it: three horizons later a twentieth is left, or a quarter by one long look.
	d.decay(now + int64(30*time.Second))
	if got := d.expected(10 * time.Second); got < 1200 || got > 1260 {
		t.Errorf("expects %d after 30 s of silence, want a quarter", got)
	}
}

// Right after a start the demand of a horizon is what was offered so far.
func TestDemandDoublesAtFirst(t *testing.T) {
	d := demand{horizon: 10 * time.Second}
	d.offerEvery(0, 1, time.Millisecond, 50*time.Millisecond)
	if got := d.expected(10 * time.Second); got != 50 {
		t.Errorf("expects %d, want the 50 offered", got)
	}
}

func TestDemandSaturates(t *testing.T) {
	d := demand{horizon: MinHorizon}
	for now := range int64(100) {
		d.record(now, math.MaxInt64)
	}
	if got := d.expected(time.Hour); got != budget.MaxAmount {
		t.Errorf("expects %d, want %d", got, budget.MaxAmount)
	}
	d.decay(math.MaxInt64)
	if got := d.expected(time.Hour); got < 0 {
		t.Errorf("expects %d", got)
	}
}

// Polling often must not eat the level by rounding.
func TestDemandSurvivesManyFolds(t *testing.T) {
	often, seldom := demand{horizon: 10 * time.Second}, demand{horizon: 10 * time.Second}
	often.record(0, 100)
	seldom.record(0, 100)
	for now := int64(0); now <= int64(time.Second); now += 1000 {
		often.decay(now)
	}
	seldom.decay(int64(time.Second))
	a, b := often.expected(10*time.Second), seldom.expected(10*time.Second)
	if a < b-1 || a > b+1 {
		t.Errorf("expects %d when polled every microsecond, %d when polled once", a, b)
	}
}

func TestIdleAfter(t *testing.T) {
	for _, c := range []struct {
		per, gap, want time.Duration
		kind           budget.Kind
	}{
		{time.Minute, 0, IdleAfter, ""},
		{time.Second, 0, 250 * time.Millisecond, ""},
		{10 * time.Millisecond, 0, minIdle, ""},
		{time.Minute, 100 * time.Millisecond, IdleAfter, ""},
		{time.Minute, 3 * time.Second, 18 * time.Second, ""},
		{time.Minute, time.Hour, 22500 * time.Millisecond, ""},
	} {
		l := newLimitState(budget.Limit{Kind: c.kind, Amount: 9, Per: c.per}, budget.ModeLeased, true)
		d := &l.policy.demand
		for i := range int64(4) {
			d.record(i*int64(c.gap), 1)
		}
		if got := l.idleAfter(); got != c.want {
			t.Errorf("per %v, an offer every %v: idle after %v, want %v", c.per, c.gap, got, c.want)
		}
	}
}

func TestAheadEndsWithTheWindow(t *testing.T) {
	r := newRig(t, perMinute(100)...)
	r.holds(time.Minute, 10)
	for _, c := range []struct{ tick, want time.Duration }{
		{50 * time.Second, 7500 * time.Millisecond},
		{9 * time.Second, time.Second},
		{time.Second, 7500 * time.Millisecond}, // over: the next one's length is not known
	} {
		r.tick(c.tick)
		if got := r.h.states[0].lookahead(r.now, 0); got != c.want {
			t.Errorf("looks %v ahead, want %v", got, c.want)
		}
	}
}

// Whatever is expected, no more is aimed at than a window holds.
func TestTargetIsAtMostTheCeiling(t *testing.T) {
	r := newRig(t, perMinute(50)...)
	r.admits(Pending, 40)
	r.admits(Pending, 40)
	r.h.SetBacklog(Cost{17})
	if got := r.h.Status(r.now).Limits[0]; got.Target != 50 || got.LowWater != 40 {
		t.Errorf("got %+v, want a target of 50, and a low-water mark of one more offer", got)
	}
}
