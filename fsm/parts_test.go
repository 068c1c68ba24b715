package fsm

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/lease/parts"
)

// partsTTL is the duration of a lease of parts in a budget of putRegional.
const partsTTL = 210 * time.Second

// putRegional puts budget "b", of which half may be held as parts.
func putRegional(limits ...budget.Limit) Command {
	c := put("b", limits...)
	c.PutBudget.Budget.Regional = budget.Regional{Survive: 2 * time.Minute}
	return c
}

// partsWorld has a regional budget "b" with the sessions 1 to 3.
type partsWorld struct{ *usageWorld }

func newPartsWorld(t *testing.T, limits ...budget.Limit) partsWorld {
	open := sessionOn("b", "")
	return partsWorld{newUsageWorld(t, putRegional(limits...), open, open, open)}
}

// forShortLimits runs a test with a sliding window and with a token bucket of 100 per second.
func forShortLimits(t *testing.T, test func(t *testing.T, w partsWorld)) {
	for _, kind := range []budget.Kind{budget.KindSliding, budget.KindBucket} {
		t.Run(string(kind), func(t *testing.T) { test(t, newPartsWorld(t, perSecond(kind, 100))) })
	}
}

// send completes a request as the next one of a session, and applies it.
func (w partsWorld) send(id lease.SessionID, r *lease.Request) Result {
	r.Session, r.Seq, r.Revision = id, w.a.sessions[id].Seq+1, stateView{w.a}.Revision("b")
	return w.at(w.t, w.now, Command{Acquire: r})[0]
}

// ask asks for parts of limit 1, and checks how many the session then holds.
func (w partsWorld) ask(id lease.SessionID, keep, need, want budget.Credits) lease.PartsGrant {
	w.t.Helper()
	res := w.send(id, &lease.Request{
		Parts: []lease.PartsAsk{{Limit: 1, Keep: keep, Need: need, Want: need}}})
	if len(res.Parts) != 1 || res.Parts[0].Size != want {
		w.t.Fatalf("at %v: got %v %+v, want %d parts", time.Duration(w.now), res.Code, res.Parts, want)
	}
	return res.Parts[0]
}

// acquire asks for n credits of the first limit, in a short lease of session 3.
func (w partsWorld) acquire(n budget.Credits) Result {
	return w.send(3, &lease.Request{Asks: []lease.Ask{{Need: n, Want: n, TTL: time.Millisecond}}})
}

func (w partsWorld) wantLeft(want budget.Credits) {
	w.t.Helper()
	if st, _ := w.a.Budget("b", ""); st.Limits[0].Left != want {
		w.t.Fatalf("at %v: got %d left, want %d", time.Duration(w.now), st.Limits[0].Left, want)
	}
}

func TestPartsCountUntilAPeriodAfterTheirLease(t *testing.T) {
	for name, end := range map[string]func(partsWorld){
		"expiry":  func(w partsWorld) { w.pass(partsTTL - 1) },
		"release": func(w partsWorld) { w.ask(1, 0, 0, 0) },
		"close":   func(w partsWorld) { w.do(Command{Return: &Return{Session: 1, Close: true}}) },
	} {
		t.Run(name, func(t *testing.T) {
			forShortLimits(t, func(_ *testing.T, w partsWorld) {
				g := w.ask(1, 0, 80, 50)
				w.wantLeft(50)
				end(w)
				w.pass(g.Period)
				w.wantLeft(50)
				w.ask(2, 0, 50, 0)
				w.pass(1)
				w.ask(2, 0, 50, 50)
				w.pass(2 * partsTTL)
				w.wantLeft(100)
			})
		})
	}
}

func TestPartsAreReplayed(t *testing.T) {
	w := newPartsWorld(t, perSecond(budget.KindSliding, 100))
	r := &lease.Request{Parts: []lease.PartsAsk{{Limit: 1, Want: 20}, {Limit: 9, Want: 20}}}
	want := w.send(1, r).Parts[0]
	for range 2 {
		w.pass(time.Second)
		want.TTL -= time.Second
		if got := w.do(Command{Acquire: r}).Parts; got[0] != want || got[1].Size != 0 {
			t.Fatalf("got %+v, want %+v and nothing", got, want)
		}
		w.wantLeft(80)
	}
	w.do(put("b", hourly(10)))
	if w.do(Command{Acquire: r}).Parts[0].TTL != 0 || w.ask(1, 20, 20, 20).TTL != 0 {
		t.Error("parts of a retired limit got a new deadline")
	}
}

func TestPartsAreReservedInABusyAccount(t *testing.T) {
	forShortLimits(t, func(_ *testing.T, w partsWorld) {
		w.acquire(100)
		w.ask(1, 0, 30, 0)
		w.ask(2, 0, 10, 0)
		w.pass(2 * time.Second)
		w.wantLeft(60)
		w.acquire(60)
		w.ask(1, 0, 30, 30)
		w.pass(2 * time.Second)
		w.wantLeft(70)
	})
}

// TestPartsAreNotGrantedAheadOfADebt: a request used 180 of 100, so the next period has only 20.
func TestPartsAreNotGrantedAheadOfADebt(t *testing.T) {
	forShortLimits(t, func(_ *testing.T, w partsWorld) {
		reserve := reserveOf(1, "b", 100)
		reserve.Reserve.TTL = time.Millisecond
		w.do(reserve)
		w.do(settleOf(1, 180))
		w.pass(1200 * time.Millisecond)
		if w.a.budgets["b"].states[0].Spec().Refills() {
			w.ask(1, 0, 50, 39) // it has refilled 119, of which 80 paid the debt
		} else {
			w.ask(1, 0, 50, 20)
		}
	})
}

func TestANeedThatPartsBlockIsRetriedSoon(t *testing.T) {
	forShortLimits(t, func(t *testing.T, w partsWorld) {
		w.ask(1, 0, 50, 50)
		if d := w.acquire(51).Denial; !d.Guess || d.RetryAfter != time.Second {
			t.Errorf("got %+v, want a guess of 1s", d)
		}
		w.acquire(50)
		res := w.acquire(50)
		if res.Denial.Guess || res.Balances[0].Reset != res.Denial.RetryAfter {
			t.Errorf("got %+v and %+v, want the same exact time", res.Denial, res.Balances)
		}
		w.pass(res.Denial.RetryAfter)
		w.wantLeft(50)
	})
}

func TestOverridesAndResetsAddNoParts(t *testing.T) {
	forShortLimits(t, func(t *testing.T, w partsWorld) {
		w.do(Command{SetLimit: &SetLimit{Budget: "b", Metric: "m", Amount: 200, For: time.Second}})
		w.ask(1, 0, 200, 50)
		w.pass(2 * time.Second)
		w.do(Command{Credit: &Credit{ID: "1", Budget: "b", Reset: true}})
		w.wantLeft(50)
		res := w.do(Command{SetLimit: &SetLimit{Budget: "b", Metric: "m", Block: true}})
		left := partsTTL - 2*time.Second
		if g := w.ask(1, 50, 50, 50); g.Target != 0 || g.TTL != left || res.Complies != left {
			t.Errorf("got %+v and compliance in %v, want no target and %v", g, res.Complies, left)
		}
	})
}

func TestOnlyPlainSessionsOfTheBudgetGetParts(t *testing.T) {
	w := newPartsWorld(t, perSecond(budget.KindSliding, 100))
	w.ask(w.do(Command{OpenSession: &OpenSession{Budget: "b", Amount: 5}}).Session, 0, 9, 0)
	child := put("child", hourly(1000))
	child.PutBudget.Budget.Parent = "b"
	w.do(child)
	ss := w.do(sessionOn("child", ""))
	w.ask(ss.Session, 0, 9, 0)
	w.ask(1, 0, 50, 50)
	res := w.do(Command{Acquire: &lease.Request{Session: ss.Session, Seq: 9, Revision: ss.Revision}})
	if res.Balances[1].Left != 50 {
		t.Errorf("got %+v, want 50 left of the parent", res.Balances)
	}
}

// An idle bucket is forgotten after its fill time, but parts may have taken its whole rate.
func TestAnIdleBucketDoesNotRefillWhatPartsTake(t *testing.T) {
	for _, per := range []time.Duration{time.Second, 2 * time.Second} { // the latter replaces it
		w := newPartsWorld(t, perSecond(budget.KindBucket, 100))
		w.ask(1, 0, 50, 50)
		w.do(putRegional(budget.Limit{Metric: "m", Kind: budget.KindBucket, Amount: 50, Burst: 150,
			Per: per}))
		w.do(Command{Credit: &Credit{ID: "1", Budget: "b", Reset: true}})
		w.ask(2, 0, 10, 0) // the bucket has tokens, but no rate for further parts
		w.acquire(w.a.budgets["b"].states[0].Available("", w.now))
		for range 10 {
			w.pass(partsTTL / 10)
			w.wantLeft(0)
		}
		w.pass(time.Minute)
		w.wantLeft(150)
	}
}

func TestSuccessorsCountParts(t *testing.T) {
	for _, c := range []struct {
		kind           budget.Kind
		held, released budget.Credits
	}{
		{budget.KindSliding, 600, 17}, {budget.KindBucket, 10, 10},
		{budget.KindWindow, 2100, 17}, {budget.KindSlots, 2100, 17},
	} {
		t.Run(string(c.kind), func(t *testing.T) {
			w := newPartsWorld(t, perSecond(budget.KindSliding, 100))
			w.ask(1, 0, 10, 10)
			if res := w.do(Command{DeleteBudget: &DeleteBudget{Name: "b"}}); res.Complies != partsTTL {
				t.Errorf("got compliance in %v, want %v", res.Complies, partsTTL)
			}
			w.pass(time.Minute)
			w.do(put("b", budget.Limit{Metric: "m", Kind: c.kind, Amount: 3000, Per: time.Minute}))
			w.ask(1, 5, 5, 5)
			w.wantLeft(3000 - c.held)
			w.send(1, &lease.Request{Parts: []lease.PartsAsk{{Limit: 1, Spent: 7}}})
			w.wantLeft(3000 - c.released)
			w.pass(partsTTL)
			w.wantLeft(3000)
			if n := w.a.Counts().Graves; n != 0 {
				t.Errorf("got %d retired limits, want none", n)
			}
		})
	}
}

func TestUsageOfParts(t *testing.T) {
	minute := budget.Limit{Metric: "m", Kind: budget.KindBucket, Amount: 600, Per: time.Minute}
	w := newPartsWorld(t, perSecond(budget.KindSliding, 100), minute)
	spent := func(n budget.Credits) []lease.Correction {
		return []lease.Correction{{Life: 1, Amount: n}, {Life: 2, Amount: n}}
	}
	w.send(1, &lease.Request{Parts: []lease.PartsAsk{{Limit: 1, Want: 9}, {Limit: 2, Want: 9}}})
	w.send(1, &lease.Request{Corrections: spent(7)})
	w.send(1, &lease.Request{Corrections: spent(-2)})
	w.send(2, &lease.Request{Corrections: spent(100)}) // it has had no parts
	w.setWall(usageStart.Add(time.Hour))
	w.do(Command{Return: &Return{Session: 1, Close: true, Corrections: spent(3)}})
	w.want(UsageQuery{By: ByHour}, "14T22  5", "14T23  3")
}

func TestARestoredClusterWaitsForParts(t *testing.T) {
	limit := perSecond(budget.KindSliding, 100)
	for _, regional := range []bool{true, false} {
		old := newPartsWorld(t, limit)
		old.ask(1, 0, 10, 10)
		left := budget.Credits(0) // the lost cluster may have leased all parts after the backup
		if !regional {
			old.do(put("b", limit))
			left = 90
		}
		c := newSite(t, "1", old.a.WallTime())
		c.must(uploadOf(snapshotOf(t, old.a), 'a', false)...)
		c.wait(partsTTL)
		c.wantLeft("b", "", left)
		c.wait(3 * time.Second)
		c.wantLeft("b", "", 100)
	}
}

func TestARecoveredClusterCountsAllParts(t *testing.T) {
	forShortLimits(t, func(t *testing.T, w partsWorld) {
		w.ask(1, 0, 10, 10)
		w.pass(time.Minute)
		if err := fsmOf(w.a).Recover(Recover{Cluster: strings.Repeat("e", ClusterIDLen),
			Member: ClusterMember{ID: "n1"}, LastIndex: w.index, LastTerm: w.term}); err != nil {
			t.Fatal(err)
		}
		w.index = w.a.index
		w.wantLeft(50)
		w.pass(partsTTL + time.Second)
		w.wantLeft(50)
		w.pass(time.Second)
		w.wantLeft(100)
	})
}

func TestPartsAndWaiters(t *testing.T) {
	l := newLeaderTest(t, putRegional(budget.Limit{Metric: "m", Kind: budget.KindSliding, Amount: 100,
		Per: 10 * time.Second}))
	region, large, small := l.open(""), l.open(""), l.open("")
	withParts := func(r *lease.Request, keep, need budget.Credits) *lease.Request {
		r.Parts = []lease.PartsAsk{{Limit: 1, Keep: keep, Need: need, Want: need}}
		return r
	}
	l.want(CodeDone, l.next(small, 0, 30))
	l.want(CodeDenied, l.next(large, time.Minute, 80))
	l.want(CodeDone, withParts(l.next(region, 0), 0, 50))
	l.await(0, large) // its need no longer fits, so it must not hold up the others
	l.want(CodeDenied, l.next(large, time.Minute, 80))
	l.want(CodeDone, l.next(small, 0, 10))

	l.want(CodeDenied, l.next(region, time.Minute, 50))
	ask := withParts(l.next(region, time.Minute, 50), 50, 50)
	if res := l.want(CodeDenied, ask); res.Parts == nil {
		t.Error("an ask for parts was answered without the log")
	}
	l.want(CodeDone, withParts(l.next(region, time.Minute), 0, 0)) // it stays in the queue
	l.await(9 * time.Second)
	l.await(2*time.Second, region)
}

func TestMalformedPartsAreRejected(t *testing.T) {
	w := newPartsWorld(t, perSecond(budget.KindSliding, 100))
	for want, asks := range map[string][]lease.PartsAsk{
		"parts: 33, at most 32": make([]lease.PartsAsk, 33),
		"parts[1].limit":        {{Limit: 1}, {Limit: 1}},
		"parts[0].keep":         {{Keep: -1}},
		"parts[0].cooldown":     {{Cooldown: parts.Cooldown{3: -1}}},
		"parts[0].want":         {{Need: 2, Want: 1}},
		"parts[0].spent":        {{Spent: budget.MaxAmount + 1}},
	} {
		if res := w.send(1, &lease.Request{Parts: asks}); !strings.Contains(res.Detail, want) {
			t.Errorf("got %v %q, want %q", res.Code, res.Detail, want)
		}
	}
}

// A released part used to count for a whole period, even if its holder had never spent it.
func TestReleasedPartsCountFromTheirLastUse(t *testing.T) {
	release := []lease.PartsAsk{{Limit: 1, Cooldown: parts.Cooldown{0: 30, 16: 15}}}
	for name, send := range map[string]func(partsWorld){
		"ask": func(w partsWorld) { w.send(1, &lease.Request{Parts: release}) },
		"close": func(w partsWorld) {
			w.at(w.t, w.now, Command{Return: &Return{Session: 1, Close: true, Parts: release}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			forShortLimits(t, func(t *testing.T, w partsWorld) {
				w.ask(1, 0, 50, 50)
				w.now = w.now.Add(time.Second)
				send(w)
				for _, c := range []struct {
					after   time.Duration
					counted budget.Credits
				}{{0, 20}, {500 * time.Millisecond, 20}, {540 * time.Millisecond, 5}, {time.Second, 5}} {
					if got := w.a.Parts("b", w.now.Add(c.after))[0].Counted; got != c.counted {
						t.Errorf("%v after the release, %d parts count, want %d", c.after, got, c.counted)
					}
				}
				w.wantLeft(80)
			})
		})
	}
}
