package node

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/tier"
)

func TestMedianOf(t *testing.T) {
	const hours, s = 5 * time.Hour, time.Second
	for _, tt := range []struct {
		name       string
		known      []time.Duration
		voters     int
		ahead      time.Duration
		correction time.Duration
	}{
		{"all agree", []time.Duration{0, 0, 0}, 3, 0, 0},
		{"within the tolerance", []time.Duration{0, 0, 0}, 3, calendarTolerance, 0},
		{"behind", []time.Duration{0, 0, 0}, 3, -s, s},
		{"ahead", []time.Duration{0, 0, 0}, 3, s, -s},
		{"one is ahead by hours", []time.Duration{hours, 0, 0}, 3, 0, 0},
		{"this one is behind by hours", []time.Duration{0, hours, hours}, 3, hours, 0},
		{"one is silent, one is wrong, and time is right", []time.Duration{0, hours}, 3, 0, 0},
		{"one is silent, one is wrong, and time is behind both", []time.Duration{0, hours}, 3, -s, s},
		{"one is silent, one is wrong, and time is ahead of both", []time.Duration{0, hours}, 3,
			hours + s, -s},
		{"two of three are silent", []time.Duration{0}, 3, -hours, 0},
		{"one alone", []time.Duration{0}, 1, -hours, hours},
		{"two agree", []time.Duration{0, 0}, 2, -s, s},
		{"two disagree", []time.Duration{0, hours}, 2, s, 0},
		{"two of five are wrong", []time.Duration{hours, 0, -hours, 0, 0}, 5, -s, s},
		{"a clock that was never set", []time.Duration{-50 * 365 * 24 * time.Hour, 0, 0}, 3, -s, s},
		{"nobody", nil, 3, hours, 0},
	} {
		if got := medianOf(tt.known, tt.voters).correction(tt.ahead); got != tt.correction {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.correction)
		}
	}
}

// wallClocks are the nodes' wall clocks, each off from the bubble's by as much as it is told.
type wallClocks struct {
	mu  sync.Mutex
	off map[string]time.Duration
	// onRead, if set, is called with mu held before the clock of a node is read.
	onRead func(id string)
}

func (w *wallClocks) set(id string, off time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.off[id] = off
}

func (w *wallClocks) tune(cfg *Config) {
	id := cfg.ID
	cfg.Wall = func() time.Time {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.onRead != nil {
			w.onRead(id)
		}
		return time.Now().Add(w.off[id])
	}
}

// daily is a budget that follows Berlin's days.
func daily() fsm.Command {
	return fsm.Command{PutBudget: &fsm.PutBudget{Budget: budget.Budget{Name: "daily",
		Limits: []budget.Limit{{Metric: "tokens", Amount: 10, Align: budget.AlignDay,
			Zone: "Europe/Berlin"}}}}}
}

// shows is what the calendar of a node shows, ahead of right.
func shows(n *Node, right time.Duration) time.Duration {
	_, now, _ := n.calendar.read(context.Background())
	return now.Time.Sub(budget.CalendarOf(time.Now().Add(right)))
}

// TestCalendarFollowsTheMedian: the leader's wall clock is hours off, and steps; calendar time is
// that of the other two, also of the next leader.
func TestCalendarFollowsTheMedian(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		w := &wallClocks{off: map[string]time.Duration{}}
		c := startVirtual(t, 3, w.tune)
		leader := c.leader("")
		w.set(leader.ID(), 5*time.Hour)
		if res := propose(t, leader, daily()); res.Code != fsm.CodeDone {
			t.Fatalf("got %+v", res)
		}
		right := func(n *Node) {
			t.Helper()
			if off := shows(n, 0); off.Abs() > 2*calendarTolerance {
				t.Errorf("the calendar of %s is off by %s", n.ID(), off)
			}
		}
		right(leader)
		for _, step := range []time.Duration{-8 * time.Hour, 48 * time.Hour} {
			w.set(leader.ID(), step)
			time.Sleep(2 * time.Minute) //nolint:forbidigo // virtual time: a synctest bubble
			right(leader)
		}
		c.cut(leader.ID())
		next := c.leader(leader.ID())
		time.Sleep(2 * time.Minute) //nolint:forbidigo // virtual time: a synctest bubble
		right(next)
	})
}

// TestCalendarIgnoresAStepDuringARound: the leader's wall clock stepped while it read the others,
// which had agreed with it, and the calendar followed that one clock by hours.
func TestCalendarIgnoresAStepDuringARound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &wallClocks{off: map[string]time.Duration{}}
		leader := startVirtual(t, 3, w.tune).leader("")
		propose(t, leader, daily())
		w.mu.Lock()
		w.onRead = func(id string) {
			if id != leader.ID() {
				w.off[leader.ID()] = 5 * time.Hour
			}
		}
		w.mu.Unlock()
		time.Sleep(2 * time.Minute) //nolint:forbidigo // virtual time: a synctest bubble
		if off := shows(leader, 0); off.Abs() > 2*calendarTolerance {
			t.Errorf("the calendar is off by %s", off)
		}
	})
}

// TestCalendarLeapsADay: a cluster that was down for a day, as far as its clocks tell, leaps at
// once if no lease is outstanding.
func TestCalendarLeapsADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		w := &wallClocks{off: map[string]time.Duration{}}
		c := startVirtual(t, 3, w.tune)
		leader := c.leader("")
		propose(t, leader, daily())
		for _, id := range []string{"n1", "n2", "n3"} {
			w.set(id, day)
		}
		time.Sleep(2 * calendarEvery) //nolint:forbidigo // virtual time: a synctest bubble
		if off := shows(leader, day); off.Abs() > 2*calendarTolerance {
			t.Errorf("the calendar is off by %s", off)
		}
	})
}

// TestCalendarSlowsDown: two of three clocks are set back by 20 seconds. Calendar time never goes
// back, and is right after 40.
func TestCalendarSlowsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const back = -20 * time.Second
		w := &wallClocks{off: map[string]time.Duration{}}
		c := startVirtual(t, 3, w.tune)
		leader := c.leader("")
		h := openHolder(t, leader, 100)
		propose(t, leader, daily())
		w.set("n1", back)
		w.set("n2", back)
		var shown []budget.Calendar
		for range 100 {
			time.Sleep(time.Second) //nolint:forbidigo // virtual time: a synctest bubble
			propose(t, leader, h.ask(1))
			leader.fsm.View(func(s *fsm.State) { shown = append(shown, s.CalendarAt(0).Time) })
		}
		if !slices.IsSorted(shown) {
			t.Error("calendar time went back")
		}
		if off := shows(leader, back); off.Abs() > 2*calendarTolerance {
			t.Errorf("the calendar is off by %s", off)
		}
	})
}

func TestCalendarIsNotSetWithoutAlignedLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtual(t, 3, nil)
		openHolder(t, c.leader(""), 100)
		time.Sleep(4 * calendarEvery) //nolint:forbidigo // virtual time: a synctest bubble
		old := c.leader("").ID()
		c.cut(old)
		if calendar := c.leader(old).Status().Calendar; calendar.Set {
			t.Errorf("got %+v", calendar)
		}
	})
}

// A leap that is due must be in the log before any command that could be granted from the old day.
func TestLeapPrecedesTheFirstDecision(t *testing.T) {
	for name, failover := range map[string]bool{"new leader": true, "same leader": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &wallClocks{off: map[string]time.Duration{}}
				c := startVirtual(t, 3, w.tune)
				leader := c.leader("")
				propose(t, leader, daily())
				for id := range c.nodes {
					w.set(id, 24*time.Hour)
				}
				if failover {
					c.kill(leader.ID())
					leader = c.leader(leader.ID())
				} else {
					propose(t, leader, fsm.Command{Return: &fsm.Return{}})
				}
				off := shows(leader, 24*time.Hour) + leader.Status().Calendar.LeapBy
				if off.Abs() > calendarTolerance {
					t.Errorf("the calendar is off by %s", off)
				}
			})
		})
	}
}

// dailyQuota is a single node with the budget daily, whose wall clock a test can set.
type dailyQuota struct {
	*testing.T
	clocks *wallClocks
	node   *Node
}

func startDailyQuota(t *testing.T) *dailyQuota {
	q := &dailyQuota{T: t, clocks: &wallClocks{off: map[string]time.Duration{}}}
	q.node = startVirtual(t, 1, q.clocks.tune).leader("")
	q.setClock(0, 0)
	propose(t, q.node, daily())
	return q
}

// in2026 makes the bubble's clock, which starts in 2000, show a morning in 2026.
const in2026 = (26*365*24 + 6) * time.Hour

// setClock sets the wall clock's error, and waits.
func (q *dailyQuota) setClock(off, wait time.Duration) {
	q.clocks.set(q.node.ID(), in2026+off)
	time.Sleep(wait) //nolint:forbidigo // virtual time: a synctest bubble
}

// take asks for the whole quota in a new session, which it leaves open.
func (q *dailyQuota) take() fsm.Result {
	s := propose(q.T, q.node, fsm.Command{OpenSession: &fsm.OpenSession{Budget: "daily"}})
	return propose(q.T, q.node, fsm.Command{Acquire: &lease.Request{Session: s.Session, Seq: 1,
		Revision: s.Revision, Asks: []lease.Ask{{Need: 10, Want: 10}}}})
}

func (q *dailyQuota) wantRight() {
	q.Helper()
	if off := shows(q.node, in2026); off.Abs() > 2*calendarTolerance {
		q.Errorf("the calendar is off by %s", off)
	}
}

// A clock that had been 30 days ahead left the calendar at half speed for 60 days.
func TestCalendarIsRewoundAfterAClockWasFarAhead(t *testing.T) {
	for _, days := range []time.Duration{30, 3650} {
		synctest.Test(t, func(t *testing.T) {
			q := startDailyQuota(t)
			q.setClock(days*24*time.Hour, time.Minute)
			q.take()
			q.setClock(0, rewindDelay-time.Minute)
			if lead := shows(q.node, in2026); lead < minRewind {
				t.Errorf("the calendar is only %s ahead before the delay has passed", lead)
			}
			q.setClock(0, 2*time.Minute)
			q.wantRight()
			if d := q.take().Denial; d == nil || d.RetryAfter > 17*time.Hour {
				t.Errorf("got %+v, want a denial until midnight", d)
			}
		})
	}
}

func TestClockThatWasFarBehindGivesNoSecondQuota(t *testing.T) {
	for _, years := range []time.Duration{1, 56} { // the calendar is never rewound to 1970
		synctest.Test(t, func(t *testing.T) {
			q := startDailyQuota(t)
			q.take()
			q.setClock(-years*365*24*time.Hour, rewindDelay+time.Minute)
			q.setClock(0, time.Minute)
			q.wantRight()
			if res := q.take(); res.Code != fsm.CodeDenied {
				t.Errorf("%d years behind: got %s, want a denial", years, res.Code)
			}
		})
	}
}

// The slow-down that precedes each rewind must not hide that the leap undoes them.
func TestClockThatWentBackTwiceGivesNoSecondQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := startDailyQuota(t)
		q.take()
		q.setClock(-48*time.Hour, rewindDelay+time.Minute)
		q.setClock(-48*time.Hour-20*time.Minute, rewindDelay+time.Minute)
		q.setClock(0, time.Minute)
		q.wantRight()
		if res := q.take(); res.Code != fsm.CodeDenied {
			t.Errorf("got %s, want a denial", res.Code)
		}
	})
}

func TestAnnouncedLeapIsReplaced(t *testing.T) {
	for _, off := range []time.Duration{0, -time.Second, 48 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			q := startDailyQuota(t)
			q.take()
			q.setClock(24*time.Hour, calendarEvery+time.Second)
			q.setClock(off, calendarEvery)
			if by := q.node.Status().Calendar.LeapBy; (by - max(0, off)).Abs() > calendarTolerance {
				t.Errorf("the clock is off by %s: got a leap by %s", off, by)
			}
		})
	}
}
