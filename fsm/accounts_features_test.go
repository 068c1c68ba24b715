package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

func TestAccountsRollWithTheCalendar(t *testing.T) {
	eachSpendFunc(t, func(t *testing.T, spend spendFunc) {
		r := newAccountsRun(t, limitKind("aligned").put(100, 30*oneDay))
		for _, days := range []time.Duration{30, 30, 31} { // from 2 March
			spend(r, 60)
			r.wait(days*oneDay - time.Minute)
			r.wantLeft(40)
			r.wait(time.Minute)
			r.wantLeft(100)
		}
	})
}

func (r *accountsRun) leap(by time.Duration) {
	r.Helper()
	r.must(calendarCommand(SetCalendar{Revision: r.s.CalendarAt(r.now).Revision, Leap: by}))
}

func TestAccountsFollowACalendarLeap(t *testing.T) {
	for by, left := range map[time.Duration]budget.Credits{time.Hour: 40, 25 * time.Hour: 100} {
		eachSpendFunc(t, func(t *testing.T, spend spendFunc) {
			r := newAccountsRun(t, limitKind("aligned").put(100, oneDay))
			spend(r, 60)
			r.leap(by)
			r.wait(2 * time.Hour)
			r.wantLeft(left)
			spend(r, left)
			r.wantLeft(0)
		})
	}
}

func TestUnusedDecisionIsRefundedAfterAnEdit(t *testing.T) {
	eachKindPair(t, func(t *testing.T, from, to limitKind) {
		r := newAccountsRun(t, from.put(100, oneDay))
		b := r.batch(30, r.key, r.key)
		r.must(Command{Decide: b}, to.put(100, time.Hour))
		r.wantLeft(40)
		r.apply(Command{Decide: &direct.Batch{Sessions: b.Sessions, Floor: 2,
			Unused: []direct.ItemID{{Serial: 1, Item: 1}}}})
		r.wantLeft(70)
	})
}

func TestReportedCreditsCountFromWhenTheyWereSpent(t *testing.T) {
	r := newAccountsRun(t, limitKind("sliding").put(100, time.Hour))
	held := r.acquire(60, time.Minute)
	g := held.Grants[0]
	r.wait(time.Second)
	r.must(Command{Acquire: &lease.Request{Session: held.Session, Seq: 2, Revision: held.Revision,
		Spent: []lease.Spent{{Lease: g.Lease, Window: g.Window, Amount: 40, Early: 59 * time.Second}}}})
	r.wait(time.Hour + 30*time.Second)
	r.wantLeft(80)
}

func TestLowerConcurrencyLimitRevokesNoSlot(t *testing.T) {
	const kind = limitKind("slots")
	r := newAccountsRun(t, kind.put(5, time.Minute))
	held := r.acquire(4, 0)
	revision := r.must(kind.put(2, time.Minute)).Revision
	if granted, _ := spendByLease(r, 1); granted {
		t.Error("a slot is granted above the limit")
	}
	r.wait(30 * time.Second)
	r.must(Command{Acquire: &lease.Request{Session: held.Session, Seq: 2, Revision: revision,
		Asks: []lease.Ask{{Lease: held.Grants[0].Lease, Keep: 3}}}})
	r.must(kind.put(5, time.Minute))
	r.wait(45 * time.Second)
	r.wantLeft(2)
	r.wait(time.Minute)
	r.wantLeft(5)
}

func TestDeniedReplacementLeavesTheAccountUnchanged(t *testing.T) {
	eachKindPair(t, func(t *testing.T, from, to limitKind) {
		r := newAccountsRun(t, from.put(100, oneDay))
		r.spend(30)
		old := r.reserve(50)
		r.must(to.put(100, oneDay))
		replace := func(n budget.Credits) Command {
			return replacing(old, withKey(r.key, reserveOf(r.nextID(), "b", n)))
		}
		if res := r.apply(replace(71))[0]; res.Code != CodeDenied {
			t.Fatalf("got %s, want a denial", show(res))
		}
		r.wantLeft(20)
		r.must(replace(65))
		r.wantLeft(5)
	})
}

func TestSharedAccountKeepsATenantsShare(t *testing.T) {
	for _, kind := range []limitKind{"window", "sliding", "bucket"} {
		t.Run(string(kind), func(t *testing.T) {
			c := put("b", kind.limit(100, time.Minute))
			c.PutBudget.Budget.Sharing = &budget.Sharing{By: "team"}
			r := newAccountsRun(t, c)
			take := func(team string, want budget.Credits) (lease.SessionID, Result) {
				opened := r.must(Command{OpenSession: &OpenSession{Budget: "b",
					Labels: budget.Labels{{Name: "team", Value: team}}}})
				return opened.Session, r.apply(askFor(opened.Session, 1, opened.Revision, 1, want))[0]
			}
			take("quiet", 20)
			take("greedy", 1)
			r.wait(r.status().Ends.Sub(r.now))
			for range 100 {
				if _, res := take("greedy", 100); res.Code == CodeDenied {
					break
				}
			}
			left := r.status().Left
			session, res := take("quiet", 1)
			if res.Code != CodeDone {
				t.Fatalf("the quiet tenant got %s, want a lease", show(res))
			}
			r.wantLeft(left - 1)
			r.must(returning(session, res.Grants[0], 1), closeOf(session))
			r.wantLeft(left)
			r.wait(time.Hour)
			r.wantLeft(100)
		})
	}
}

func TestPartsCountInTheAccount(t *testing.T) {
	for _, kind := range []limitKind{"sliding", "bucket"} {
		t.Run(string(kind), func(t *testing.T) {
			r := newAccountsRun(t, putRegional(kind.limit(100, time.Second)))
			region := r.must(sessionOn("b", ""))
			r.must(Command{Acquire: &lease.Request{Session: region.Session, Seq: 1,
				Revision: region.Revision, Parts: []lease.PartsAsk{{Limit: 1, Need: 40, Want: 40}}}})
			r.wait(10 * time.Second)
			r.wantLeft(60)
			r.spend(60)
			granted, retry := spendByLease(r, 30)
			if granted {
				t.Fatal("the parts are granted again")
			}
			r.wait(retry)
			r.spend(30)
			r.must(putRegional(kind.limit(200, time.Second)))
			r.wait(10 * time.Second)
			r.wantLeft(160)
			r.wait(partsTTL)
			r.wantLeft(200)
		})
	}
}

func TestLeapWaitsForAnOpenLease(t *testing.T) {
	r := newAccountsRun(t, limitKind("aligned").put(100, oneDay))
	held := r.acquire(60, 0)
	r.leap(25 * time.Hour)
	r.wait(time.Second)
	granted, retry := spendByLease(r, 50)
	if granted {
		t.Fatal("110 credits can be spent in one window")
	}
	r.must(returning(held.Session, held.Grants[0], 60))
	r.wait(retry)
	r.wantLeft(100)
}

func TestBlockKeepsUsage(t *testing.T) {
	eachLimitKind(t, func(t *testing.T, kind limitKind) {
		r := newAccountsRun(t, kind.put(100, oneDay))
		r.spend(30)
		r.must(blockWholeKey(r.key, time.Minute))
		for name, spend := range spendFuncs {
			if granted, retry := spend(r, 1); granted || retry.Round(time.Second) != time.Minute {
				t.Errorf("%s: got %t and %v, want a denial until the block ends", name, granted, retry)
			}
		}
		r.wait(time.Minute)
		r.wantLeft(70)
	})
}
