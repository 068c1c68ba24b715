package fsm

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// besideAHoarder has one tenant ask for all there is, again and again, and return nothing. It
// returns how many of another one's asks for one credit were denied in each window. That one makes
// 1,000 a window, which is less than its half of 2,500, from the middle of a window on.
func besideAHoarder(t *testing.T, version Version, random bool, windows int) (denied []int) {
	t.Helper()
	const ticks, calls = 2000, 1000
	l := budget.Limit{Metric: "m", Amount: 2.5 * calls, Per: 5 * time.Second}
	s := newState(upgradeTo(version),
		Command{PutBudget: &PutBudget{Budget: sharedBudget(l, budget.Sharing{})}})
	hoarder := s.applyAt(0, teamSession("hoarder", ""))[0].Session
	other := s.applyAt(0, teamSession("other", ""))[0].Session
	seq := uint64(0)
	ask := func(at budget.Instant, session lease.SessionID, want budget.Credits) (granted bool) {
		seq++
		return s.applyAt(at, askFor(session, seq, s.last.Revision, 1, want))[0].Code == CodeDone
	}
	rng := rand.New(rand.NewPCG(1, 1))
	denied = make([]int, windows)
	for n := range windows * ticks {
		at := budget.Instant(n) * budget.Instant(l.Per/ticks)
		ask(at, hoarder, l.Amount)
		calling := n%(ticks/calls) == 0
		if random {
			calling = rng.IntN(ticks) < calls
		}
		if calling && n > ticks/2 && !ask(at, other, 1) {
			denied[n/ticks]++
		}
	}
	return denied
}

// TestBesideAHoarder: a tenant that wants less than its part finds it at any time, from the first
// window on after the one in which it came. The hoarder once had all that was left in the last 32nd
// of each window. And for ten windows the other one was believed to want twice what it had got.
func TestBesideAHoarder(t *testing.T) {
	for _, random := range []bool{false, true} {
		before := besideAHoarder(t, version5, random, 8)
		if slices.Max(before[1:]) < 500 {
			t.Errorf("random %t: by the rules before, denied %v", random, before)
		}
		now := besideAHoarder(t, version6, random, 8)
		t.Logf("random %t: denied %v, and before version 6 %v", random, now, before)
		sum := 0
		for _, n := range now[1:] {
			sum += n
		}
		most := 0
		if random { // its demand may grow by a tenth from one window to the next
			most = 10 * len(now)
		}
		if sum > most {
			t.Errorf("random %t: denied %v of 1,000 a window, want %d at most", random, now, most)
		}
	}
}

// Requests that arrive at random make the demand vary between windows. Up to version 8, a hoarder
// took the whole difference after each window with fewer requests.
func TestVaryingDemandBesideAHoarder(t *testing.T) {
	windows := 80
	if testing.Short() {
		windows = 20
	}
	denied := func(version Version) (sum int) {
		for _, n := range besideAHoarder(t, version, true, 1+windows)[1:] {
			sum += n
		}
		return sum
	}
	before, now := denied(version8), denied(version9)
	t.Logf("of about %d requests, version 8 denied %d and version 9 %d", 1000*windows, before, now)
	if 2*now >= before {
		t.Errorf("%d requests were denied, want less than half of version 8's %d", now, before)
	}
}

// lateTenant describes a tenant that requests one credit per tick from start until stop, beside a
// hoarder that requests everything from the tick hoards on. A window has 1,000 ticks and 2,500
// credits.
type lateTenant struct{ start, stop, hoards int }

// run plays until the end of the hoarder's first window. It returns how many of the tenant's
// requests were denied, and how many credits the hoarder got in its first tick.
func (c lateTenant) run(t *testing.T, version Version) (denied int, hoarded budget.Credits) {
	const ticks = 1000
	l := budget.Limit{Metric: "m", Amount: 2500, Per: 5 * time.Second}
	s := newState(upgradeTo(version),
		Command{PutBudget: &PutBudget{Budget: sharedBudget(l, budget.Sharing{})}})
	hoarder := s.applyAt(0, teamSession("hoarder", ""))[0].Session
	tenant := s.applyAt(0, teamSession("tenant", ""))[0].Session
	seq := uint64(0)
	ask := func(tick int, session lease.SessionID, want budget.Credits) (got budget.Credits) {
		seq++
		at := budget.Instant(tick) * budget.Instant(l.Per/ticks)
		for _, g := range s.applyAt(at, askFor(session, seq, s.last.Revision, 1, want))[0].Grants {
			got += g.Amount
		}
		return got
	}
	for n := c.start; n < (c.hoards/ticks+1)*ticks; n++ {
		if n%100 == 50 { // the recorded demand must survive snapshots
			s = restored(t, s, nil)
		}
		for n >= c.hoards {
			got := ask(n, hoarder, l.Amount)
			if got == 0 {
				break
			}
			if n == c.hoards {
				hoarded += got
			}
		}
		if n < c.stop && ask(n, tenant, 1) == 0 {
			denied++
		}
	}
	return denied, hoarded
}

// A tenant that has been active for one period has its whole demand reserved, wherever in a window
// it started. The rest of the limit stays available to other tenants.
func TestDemandOfFirstPeriod(t *testing.T) {
	if denied, _ := (lateTenant{400, 2000, 1400}).run(t, version8); denied < 350 {
		t.Errorf("version 8 denied %d requests, want its original result of over 350", denied)
	}
	for _, start := range []int{0, 1, 250, 400, 600, 900, 999} {
		for _, wait := range []int{1000, 1050, 1200} {
			c := lateTenant{start, 3000, start + wait}
			if denied, hoarded := c.run(t, version9); denied > 0 || hoarded < 1450 {
				t.Errorf("%+v: %d denied, %d hoarded; want 0, and about 1,500", c, denied, hoarded)
			}
		}
	}
}

// A steady tenant that stops has no more reserved than it used within one period.
func TestFirstPeriodIsNotExtrapolated(t *testing.T) {
	for name, c := range map[string]struct {
		lateTenant
		withheld budget.Credits
	}{
		"one late request":      {lateTenant{999, 1000, 1000}, 1},
		"burst across windows":  {lateTenant{990, 1010, 1100}, 20},
		"first period is over":  {lateTenant{100, 1300, 1300}, 1000},
		"third window":          {lateTenant{500, 1200, 2000}, 225}, // 200, smoothed
		"requests in the third": {lateTenant{900, 2300, 2300}, 1000},
	} {
		margin := c.withheld / 50 // demand includes 1/64 of the tenant's grants
		_, hoarded := c.run(t, version9)
		if got := 2500 - hoarded; got < c.withheld || got > c.withheld+margin {
			t.Errorf("%s: %d credits are withheld, want %d", name, got, c.withheld)
		}
	}
}

// A periodic job that runs early in its second window has one run reserved, not two.
func TestPeriodicJobCountsOnce(t *testing.T) {
	const job, amount, day = 2500, 10_000, 24 * time.Hour
	february := time.Date(2026, time.February, 5, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		limit budget.Limit
		pause time.Duration
	}{
		"a second early": {budget.Limit{Metric: "m", Amount: amount, Per: day}, day - time.Second},
		"a short month":  {aligned(budget.AlignMonth, "UTC", amount), 28 * day},
	} {
		s := newState(upgradeTo(version9))
		s.applyAt(0, calendarCommand(SetCalendar{
			Leap: time.Duration(february.UnixNano()), Revision: s.CalendarAt(0).Revision,
		}), Command{PutBudget: &PutBudget{Budget: sharedBudget(c.limit, budget.Sharing{})}})
		take := func(after time.Duration, team string, want budget.Credits) (got budget.Credits) {
			at := budget.Instant(time.Hour + after)
			open := s.applyAt(at, teamSession(team, ""))[0]
			for seq := uint64(1); got < want; seq++ {
				ask := askFor(open.Session, seq, s.last.Revision, 1, min(100, want-got))
				grants := s.applyAt(at, ask)[0].Grants
				if len(grants) == 0 {
					break
				}
				got += grants[0].Amount
			}
			return got
		}
		if got := take(0, "job", job) + take(c.pause, "job", job); got != 2*job {
			t.Fatalf("%s: two runs got %d credits, want %d", name, got, 2*job)
		}
		if got := take(c.pause, "other", amount); got < amount-job-job/50 {
			t.Errorf("%s: another tenant got %d credits, want about %d", name, got, amount-job)
		}
	}
}
