package fsm

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// A dailyStep is one event in the life of a daily quota that starts at noon.
type dailyStep struct {
	wait time.Duration // true time and cluster time pass
	off  time.Duration // only true time passes: the host is off, and does not count downtime
	// skew is the error of the wall clocks from then on. The calendar is corrected to match them.
	skew time.Duration
	use  bool // the key then uses a whole quota
}

func dayByDayBack(days int) (steps []dailyStep) {
	for day := range days {
		steps = append(steps, dailyStep{skew: -time.Duration(day+1) * oneDay})
	}
	return steps
}

// TestQuotaFollowsTheTrueDayAfterRewinds checks a key once the clocks are right: it is denied until
// the true midnight if it has used a quota on the true day, and gets a whole quota otherwise.
func TestQuotaFollowsTheTrueDayAfterRewinds(t *testing.T) {
	const h, m, twoDays = time.Hour, time.Minute, 2 * oneDay
	for name, steps := range map[string][]dailyStep{
		"night off after a correct rewind": {
			{skew: 9 * h}, {wait: 5 * h, use: true}, {wait: h, off: 15 * h}},
		"downtime as long as an old rewind": {
			{skew: 15 * h}, {wait: h}, {wait: oneDay + 5*h, use: true}, {off: 15 * h}},
		"two rewinds": {{use: true}, {skew: -twoDays}, {wait: h, skew: -twoDays - 20*m}, {wait: h}},
		"two rewinds, undone one by one": {
			{use: true}, {skew: -twoDays}, {skew: -2 * twoDays}, {wait: h, skew: -twoDays}, {wait: h}},
		"wrong rewind after a correct one": {
			{skew: 9 * h}, {wait: h}, {wait: oneDay, use: true}, {skew: -twoDays}, {wait: h}},
		"small leap before the correction": {{skew: -twoDays}, {wait: 3 * oneDay, skew: m - twoDays},
			{wait: h, skew: m - twoDays, use: true}, {}},
		"reboot corrects the clock": {{use: true}, {skew: -twoDays}, {wait: h, off: 5 * m}},
		"wrong midnight with the true one": {
			{skew: -twoDays}, {wait: 20 * h, skew: -twoDays, use: true}, {wait: h}},
		"wrong midnight just before the true one": {
			{skew: 20*m - twoDays}, {wait: 20 * h, skew: 20*m - twoDays, use: true}, {wait: h}},
		"wrong midnight after the true one": {
			{skew: -twoDays - 3*h}, {wait: 20 * h, skew: -twoDays - 3*h, use: true}, {wait: h}},
		"wrong midnight on the same true day": {
			{skew: -13 * h}, {wait: 2 * h, skew: -13 * h, use: true}, {wait: h}},
		"most rewinds that are remembered": slices.Concat([]dailyStep{{use: true}}, dayByDayBack(16),
			[]dailyStep{{wait: h}}),
		"true midnight only": {{use: true}, {wait: 11*h + 30*m, skew: -twoDays - 6*h}, {wait: h}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newLeapRun(t, version9, budget.AlignDay, "m")
			now := r.a.CalendarAt(r.now).Time
			var usedUntil budget.Calendar
			for _, s := range steps {
				r.wait(s.wait)
				r.traceFromPreamble()
				now = now.Add(s.wait + s.off)
				if by := now.Add(s.skew).Sub(r.a.CalendarAt(r.now).Time); by != 0 {
					r.run(r.leap(by))
				}
				if s.use {
					r.use(10)
					usedUntil = budget.CalendarOf(now.UTC().Truncate(oneDay).Add(oneDay))
				}
			}
			if now < usedUntil {
				r.wantDenial("k", usedUntil.Sub(now), ReasonUsedUp)
				r.wait(usedUntil.Sub(now))
			}
			r.use(10)
		})
	}
}
