package fsm

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/testseed"
)

func (l *leaderTest) openParentSession() lease.SessionID {
	return l.commit(Command{OpenSession: &OpenSession{Budget: "b", Parent: true}})[0].Session
}

func keyCost(key string, cost ...budget.Credits) direct.Part {
	return direct.Part{Key: key, Cost: cost}
}

// nextBatch returns a session's next batch, with an item for each part. It confirms the others.
func (l *leaderTest) nextBatch(id lease.SessionID, parts ...direct.Part) *direct.Batch {
	l.seq[id]++
	b := &direct.Batch{Serial: l.seq[id], Floor: l.seq[id], TTL: 100 * time.Millisecond,
		Sessions: []direct.Session{{ID: id, Revision: l.state.budgets["b"].hierarchy.revision}}}
	for _, p := range parts {
		b.Items = direct.AppendItem(b.Items, p)
	}
	return b
}

func answersIn(res *Result) (all []direct.Answer) {
	if res.Decided == nil {
		return nil
	}
	for r := direct.NewAnswerReader(res.Decided.Answers); ; {
		var a direct.Answer
		if !r.Next(&a) {
			return all
		}
		all = append(all, a)
	}
}

// wantBatch serves a batch as a server does, and checks its verdicts.
func (l *leaderTest) wantBatch(b *direct.Batch, want ...direct.Verdict) []direct.Answer {
	l.t.Helper()
	res := l.propose(Command{Decide: b})
	answers := answersIn(&res)
	if res.Code != CodeDone || !slices.EqualFunc(answers, want,
		func(a direct.Answer, v direct.Verdict) bool { return a.Verdict == v }) {
		l.t.Fatalf("got %v with %+v, want the verdicts %v", res.Code, answers, want)
	}
	l.Waitlist().RecordBatch(b, &res)
	l.Waitlist().AnsweredBatch(l.client, b, res.Decided.Answers)
	return answers
}

// Direct decisions leave what a waiter needs, in a key's account and in its parent's. A refund
// wakes the waiter.
func TestDirectDecisionsDoNotOvertakeWaiters(t *testing.T) {
	l := newLeaderTest(t, keyedBelow(hourly(10), hourly(14))...)
	parent, waiter := l.openParentSession(), l.open("k")
	first := l.nextBatch(parent, keyCost("k", 7, 7), keyCost("k", 3, 3))
	l.wantBatch(first, direct.Granted, direct.Granted)
	l.want(CodeDenied, l.next(waiter, 2*time.Hour, 5, 5))
	l.await(time.Second)
	refund := l.nextBatch(parent)
	refund.Serial, refund.Unused = 0, []direct.ItemID{{Serial: first.Serial}}
	l.wantBatch(refund)
	l.await(0, waiter)

	// Key k has 7 credits left and the parent 11, of which 5 are the waiter's.
	b := l.nextBatch(parent, keyCost("k", 2, 2), keyCost("k", 1, 1), keyCost("l", 5, 5))
	b.Items = direct.AppendItem(b.Items, keyCost("l", 1, 1), keyCost("k", 1, 0))
	b.Items = direct.AppendItem(b.Items, keyCost("l", 4, 4))
	got := l.wantBatch(b, direct.Granted, direct.Denied, direct.Denied, direct.Denied, direct.Granted)
	if got[1].Limit != 0 || got[2].Limit != 1 || got[3].Limit != 2 || !got[1].Guess || !got[2].Guess {
		t.Errorf("got %+v, want guesses by the limits 0, 1 and 2", got[1:4])
	}
	l.want(CodeDone, l.next(waiter, time.Hour, 5, 5))
}

// With no waiters, Screen takes no lock for a session that has had a grant.
func TestOrdinaryBatchesAreNotScreened(t *testing.T) {
	l := newLeaderTest(t, keyed(put("b", hourly(1))))
	parent := l.openParentSession()
	l.wantBatch(l.nextBatch(parent, keyCost("k", 1), keyCost("k", 1)), direct.Granted, direct.Denied)
	if l.Waitlist().concerns(Command{Decide: l.nextBatch(parent, keyCost("k", 1))}) {
		t.Error("the batch is screened")
	}
}

func TestDeniedBatchesBypassTheLog(t *testing.T) {
	bucket := budget.Limit{Metric: "m", Kind: budget.KindBucket, Amount: 1, Per: 5 * time.Minute}
	for name, c := range map[string]struct {
		change func(l *leaderTest, next, granted *direct.Batch)
		logged int
	}{
		"no effect": {func(*leaderTest, *direct.Batch, *direct.Batch) {}, 0},
		"a grant": {func(_ *leaderTest, b, _ *direct.Batch) {
			b.Items = direct.AppendItem(b.Items, keyCost("new", 1))
		}, 1},
		"a retry":        {func(_ *leaderTest, b, granted *direct.Batch) { *b = *granted }, 1},
		"a confirmation": {func(_ *leaderTest, b, _ *direct.Batch) { b.Floor = b.Serial }, 1},
		"a refund": {func(_ *leaderTest, b, granted *direct.Batch) {
			b.Unused = []direct.ItemID{{Serial: granted.Serial}}
		}, 1},
		"a forbidden key": {func(_ *leaderTest, b, _ *direct.Batch) { b.Forbidden = []int{0} }, 1},
		"an old revision": {func(_ *leaderTest, b, _ *direct.Batch) { b.Sessions[0].Revision = 0 }, 1},
		"an idle session": {func(l *leaderTest, b, _ *direct.Batch) {
			l.now = l.now.Add(maxUnlogged + 1)
			l.Waitlist().queues.RecordDeniedBatch(b.Sessions[0].ID) // as each unlogged denial does
		}, 1},
		"a follower": {func(l *leaderTest, _, _ *direct.Batch) { l.epoch = 0 }, 1},
	} {
		l := newLeaderTest(t, keyed(put("b", bucket)))
		parent := l.openParentSession()
		l.wantBatch(l.nextBatch(parent, keyCost("other", 1)), direct.Granted)
		l.wantBatch(l.nextBatch(parent, keyCost("other", 1)), direct.Denied)
		granted := l.nextBatch(parent, keyCost("k", 1))
		l.wantBatch(granted, direct.Granted)
		next := l.nextBatch(parent, keyCost("k", 1))
		next.Floor, l.logged = granted.Serial, 0
		c.change(l, next, granted)
		if l.propose(Command{Decide: next}); l.logged != c.logged {
			t.Errorf("%s: %d commands were logged, want %d", name, l.logged, c.logged)
		}
	}
}

// The test commits every batch, also those that the leader has answered without the log.
func TestScreenedBatchesAgreeWithTheLog(t *testing.T) {
	screenedBatches := 0
	for seed := range testseed.Range(t, uint64(sample(60))) {
		w := &screenWorld{rng: rand.New(rand.NewPCG(seed, 0))}
		w.leaderTest = newLeaderTest(t, put("up", w.limit("m", 25)), w.child())
		w.sessions = []lease.SessionID{w.open("k"), w.open("l")}
		parent := w.openParentSession()
		w.Waitlist().queues.RecordDeniedBatch(parent)
		for step := range 100 {
			w.now = w.now.Add(time.Duration(w.rng.Int64N(int64(time.Second))))
			w.commit(w.draw())
			lag := time.Duration(w.rng.Int64N(2) * w.rng.Int64N(int64(3*time.Second)))
			w.now = w.now.Add(lag)
			b := w.nextBatch(parent, keyCost(w.key(), w.cost(), w.cost(), w.cost()))
			cmds := []Command{{Decide: b}}
			screened, logged := w.Waitlist().Screen(cmds), w.commit(cmds...)[0]
			if screened == nil {
				continue
			}
			screenedBatches++
			if !reflect.DeepEqual(screened[0], logged) {
				t.Fatalf("seed %d, step %d, lag %s:\nscreen: %+v\nlog:    %s %+v",
					seed, step, lag, answersIn(&screened[0]), logged.Code, answersIn(&logged))
			}
		}
	}
	if screenedBatches < 100 {
		t.Errorf("only %d batches were screened", screenedBatches)
	}
}

// A session is told once when a denied key can be granted again, and not before.
func TestDirectDenialsAreInvalidated(t *testing.T) {
	for _, epoch := range []uint64{1, 0} { // the leader, and a follower
		l := newLeaderTest(t, keyed(put("b", hourly(10))))
		parent, holder := l.openParentSession(), l.open("k")
		held := l.want(CodeDone, l.next(holder, 0, 10)).Grants[0]
		l.epoch = epoch
		l.wantBatch(l.nextBatch(parent, keyCost("l", 1), keyCost("k", 3)), direct.Granted, direct.Denied)
		for i, want := range [][]lease.SessionID{nil, {parent}, nil} {
			l.notices = Notice{}
			l.commit(Command{Return: &Return{Session: holder, Returns: []lease.Return{
				{Lease: held.Lease, Window: held.Window, Amount: 2, Keep: 8 - 2*budget.Credits(i)}}}})
			if !slices.Equal(l.notices.Again, want) {
				t.Errorf("epoch %d, return %d: notified %v, want %v", epoch, i, l.notices.Again, want)
			}
		}
	}
}

// A confirmation frees credits in the future only, so it invalidates no denial.
func TestConfirmationsSendNoNotice(t *testing.T) {
	l := newLeaderTest(t, keyed(put("b", perSecond(budget.KindBucket, 1))))
	parent := l.openParentSession()
	l.wantBatch(l.nextBatch(parent, keyCost("k", 1), keyCost("k", 1)), direct.Granted, direct.Denied)
	l.wantBatch(l.nextBatch(parent, keyCost("l", 1)), direct.Granted)
	if len(l.notices.Again) > 0 {
		t.Errorf("notified %v", l.notices.Again)
	}
}

// Credits that come back between a denial and its response are not missed.
func TestDirectDenialThatIsAlreadyOutdated(t *testing.T) {
	l := newLeaderTest(t, put("b", hourly(10)))
	strict, holder := l.open(""), l.open("")
	held := l.want(CodeDone, l.next(holder, 0, 10)).Grants[0]
	b := l.nextBatch(strict, keyCost("", 1))
	res := l.propose(Command{Decide: b})
	l.giveBack(holder, held, 1)
	l.Waitlist().AnsweredBatch(l.client, b, res.Decided.Answers)
	if !slices.Equal(l.notices.Again, []lease.SessionID{strict}) {
		t.Errorf("notified %v, want session %d", l.notices.Again, strict)
	}
}

func TestDirectDenialsRecallSpareCredits(t *testing.T) {
	for _, epoch := range []uint64{1, 0} { // the leader, and a follower
		l := newLeaderTest(t, put("b", hourly(10)))
		strict, holder := l.open(""), l.open("")
		spare := l.next(holder, 0, 4)
		spare.Asks[0].Spare = true
		l.want(CodeDone, spare)
		l.epoch = epoch
		b := l.nextBatch(strict, keyCost("", 7))
		if res := l.propose(Command{Decide: b}); epoch != 0 {
			l.Waitlist().RecordBatch(b, &res)
		} else {
			l.Waitlist().AnsweredBatch(l.client, b, res.Decided.Answers)
		}
		if !slices.Equal(l.notices.Wanted, []lease.SessionID{holder}) {
			t.Errorf("epoch %d: recalled from %v, want session %d", epoch, l.notices.Wanted, holder)
		}
	}
}
