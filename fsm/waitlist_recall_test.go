package fsm

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/unreplicated"
	"github.com/leased-io/leased/lease"
)

// holdAhead leases 4 credits to a new session, which reports them as unspent.
func (l *leaderTest) holdAhead(client *Listener) lease.SessionID {
	id := l.open("")
	res := l.want(CodeDone, l.next(id, 0, 4))
	l.Waitlist().RecordHoldings(client, []Unspent{{Session: id, Revision: res.Revision, Amount: 4}})
	return id
}

// recall serves a request for n credits that does not wait.
func (l *leaderTest) recall(id lease.SessionID, n budget.Credits) (d lease.Denial, needsLog bool) {
	c := Command{Acquire: l.next(id, 0, n)}
	res := l.propose(c)
	needsLog = l.Waitlist().Recall(c, &res)
	return *res.Denial, needsLog
}

func TestOnlyARequestThatWouldFitRecalls(t *testing.T) {
	l := newLeaderTest(t, put("b", hourly(12)))
	holder, other := l.holdAhead(l.client), l.open("")
	l.want(CodeDone, l.next(other, 0, 2))
	if d, _ := l.recall(other, 11); d.RetryAfter != time.Hour || !d.Unspent || d.Recalling ||
		len(l.notices.Recalled) > 0 {
		t.Errorf("too many: got %+v, and recalled %v", d, l.notices.Recalled)
	}
	for range 2 {
		if d, _ := l.recall(other, 10); d.RetryAfter != time.Second || !d.Recalling || !d.Shortened ||
			!slices.Equal(l.notices.Recalled, []unreplicated.Recall{{Session: holder}}) {
			t.Errorf("got %+v, and recalled %v, want session %d once", d, l.notices.Recalled, holder)
		}
	}
	l.client.Close()
	if d, _ := l.recall(other, 10); d.RetryAfter != time.Hour {
		t.Errorf("after the holder's crash: got %+v", d)
	}
}

// The leader cannot notify a follower's client, so the denial must reach the follower by the log.
func TestFollowersRelayRecalls(t *testing.T) {
	leader := newLeaderTest(t, put("b", hourly(10)))
	leader.holdAhead(nil)
	other := leader.open("")
	for _, want := range []bool{true, false} {
		if d, needsLog := leader.recall(other, 10); needsLog != want || d.RetryAfter != time.Second {
			t.Errorf("got %+v, needsLog %v, want %v", d, needsLog, want)
		}
	}

	follower := newLeaderTest(t, put("b", hourly(10)))
	follower.epoch = 0
	holder := follower.holdAhead(follower.client)
	follower.commit(Command{Acquire: follower.next(follower.open(""), 0, 10)})
	if !slices.Equal(follower.notices.Recalled, []unreplicated.Recall{{Session: holder}}) {
		t.Errorf("recalled %v, want session %d", follower.notices.Recalled, holder)
	}
}

func TestHoldersReportToANewLeader(t *testing.T) {
	l := newLeaderTest(t, put("b", hourly(10)))
	holder := l.holdAhead(l.client)
	l.epoch = 0
	l.await(0, holder)
}

// A denial may follow a grant in the log before the grant's response is recorded.
func TestAGrantCountsBeforeItsResponse(t *testing.T) {
	l := newLeaderTest(t, put("b", hourly(100)))
	more := l.next(l.holdAhead(l.client), 0, 1)
	more.Asks[0].Want = 20
	l.commit(Command{Acquire: more})
	if d, _ := l.recall(l.open(""), 99); !d.Recalling {
		t.Errorf("got %+v, want a recall", d)
	}
}

func TestGrantsOfConsecutiveEntriesAllCount(t *testing.T) {
	l := newLeaderTest(t, put("b", hourly(100)))
	for _, id := range []lease.SessionID{l.holdAhead(l.client), l.holdAhead(l.client)} {
		more := l.next(id, 0, 1)
		more.Asks[0].Want = 10
		l.commit(Command{Acquire: more})
	}
	if d, _ := l.recall(l.open(""), 98); !d.Recalling {
		t.Errorf("got %+v, want a recall", d)
	}
}

// The leader may check a denial between a grant's effect on the state and Apply's update of the
// wait list.
func TestAGrantCountsAsSoonAsTheStateShowsIt(t *testing.T) {
	l := newLeaderTest(t, put("b", hourly(100)))
	more := l.next(l.holdAhead(l.client), 0, 1)
	more.Asks[0].Want = 20
	denied := Command{Acquire: l.next(l.open(""), 0, 99)}
	res := l.propose(denied)
	e := Entry{Epoch: 1, Stamp: l.now, Commands: []Command{{Acquire: more}}}
	l.apply(l.state.index+1, 1, e)
	if l.Waitlist().Recall(denied, &res); !res.Denial.Recalling {
		t.Errorf("got %+v, want a recall", *res.Denial)
	}
}

// A holder without credits may prefetch those that were recalled for another request.
func TestAStandbyHoldersGrantCountsBeforeItsResponse(t *testing.T) {
	l := newLeaderTest(t, put("b", hourly(100)))
	id := l.open("")
	res := l.want(CodeDone, l.next(id, 0, 1))
	l.Waitlist().RecordHoldings(l.client, []Unspent{{Session: id, Revision: res.Revision, Standby: 1}})
	if d, _ := l.recall(l.open(""), 100); d.Unspent || d.Recalling {
		t.Errorf("got %+v, want no recall", d)
	}
	more := l.next(id, 0, 1)
	more.Asks[0].Want = 20
	l.commit(Command{Acquire: more})
	if d, _ := l.recall(l.open(""), 98); !d.Recalling {
		t.Errorf("got %+v, want a recall", d)
	}
}

// A return ends the denial of an idle limiter's prefetch, so that limiter competes for the credits
// that a recall has freed.
func TestAWokenPrefetchCountsBeforeItsResponse(t *testing.T) {
	for name, c := range map[string]struct {
		limit                           budget.Limit
		prefetches, returnsFirst, known bool
		delay                           time.Duration // until the prefetch is granted
		recalls                         bool
	}{
		"woken":                   {limit: hourly(10), prefetches: true, recalls: true},
		"no prefetch":             {limit: hourly(10)},
		"return before response":  {hourly(10), true, true, false, 0, true},
		"known holder, slow link": {hourly(10), true, false, true, time.Second / 2, true},
		"too late":                {limit: hourly(10), prefetches: true, delay: 2 * time.Second},
		"slots have no reports":   {limit: slotsLimit(10), prefetches: true},
	} {
		l := newLeaderTest(t, put("b", c.limit))
		idle, holder := l.open(""), l.open("")
		res := l.want(CodeDone, l.next(holder, 0, 10))
		denial := []Reply{{Session: idle, Revision: res.Revision, Denied: true, RetryAfter: time.Hour,
			Prefetches: c.prefetches}}
		if !c.returnsFirst {
			l.client.Answered(denial)
			l.now = l.now.Add(2 * time.Second) // longer than the registration lasts
		}
		if c.known {
			l.Waitlist().RecordHoldings(l.client, []Unspent{{Session: idle, Revision: res.Revision}})
		}
		back, grant := l.next(holder, 0), res.Grants[0]
		back.Returns = []lease.Return{{Lease: grant.Lease, Window: grant.Window, Amount: 4}}
		if l.want(CodeDone, back); c.returnsFirst {
			l.client.Answered(denial)
		}
		l.now = l.now.Add(c.delay)
		prefetch := l.next(idle, 0, 1)
		prefetch.Asks[0].Need = 0
		l.commit(Command{Acquire: prefetch})
		if d, _ := l.recall(l.open(""), 4); d.Recalling != c.recalls {
			t.Errorf("%s: got %+v, want a recall: %v", name, d, c.recalls)
		}
	}
}

// A holder that has responded to a recall shortens denials only briefly, even if it is woken.
func TestAWakeUpDoesNotProlongARecall(t *testing.T) {
	l := newLeaderTest(t, put("b", hourly(10)))
	holder, other := l.holdAhead(l.client), l.open("")
	if d, _ := l.recall(other, 10); !d.Recalling {
		t.Fatalf("got %+v, want a recall", d)
	}
	revision := l.next(holder, 0).Revision
	l.Waitlist().RecordHoldings(l.client, []Unspent{{Session: holder, Revision: revision}})
	l.client.Answered([]Reply{{Session: holder, Revision: revision, Denied: true, Prefetches: true}})
	l.now = l.now.Add(time.Second / 2)
	// Only a recent response to a recall shortens a denial whose need fits by now.
	denial := *l.propose(Command{Acquire: l.next(other, 0, 10)}).Denial
	c, res := Command{Acquire: l.next(other, 0, 6)}, Result{Denial: &denial, Revision: revision}
	if l.Waitlist().Recall(c, &res); res.Denial.Recalling {
		t.Errorf("got %+v, want no recall", *res.Denial)
	}
}

// The need of a non-blocking caller outlives that caller, so its grant may stay unspent too.
func TestAStandbyNeedCountsBeforeItsResponse(t *testing.T) {
	for standby, want := range []bool{false, true} {
		l := newLeaderTest(t, put("b", hourly(100)))
		id := l.open("")
		res := l.want(CodeDone, l.next(id, 0, 1))
		l.Waitlist().RecordHoldings(l.client,
			[]Unspent{{Session: id, Revision: res.Revision, Standby: budget.Credits(standby)}})
		l.commit(Command{Acquire: l.next(id, 0, 1)})
		if d, _ := l.recall(l.open(""), 99); d.Recalling != want {
			t.Errorf("standby %d: got %+v", standby, d)
		}
	}
}

func TestARecalledHoldersStandbyNeedCountsBeforeItsResponse(t *testing.T) {
	l := newLeaderTest(t, put("b", hourly(100)))
	id := l.holdAhead(l.client)
	if d, _ := l.recall(l.open(""), 100); !d.Recalling {
		t.Fatalf("got %+v, want a recall", d)
	}
	res := l.want(CodeDone, l.next(id, 0, 1))
	l.Waitlist().RecordHoldings(l.client, []Unspent{{Session: id, Revision: res.Revision, Standby: 1}})
	l.commit(Command{Acquire: l.next(id, 0, 1)})
	if d, _ := l.recall(l.open(""), 95); !d.Unspent || !d.Recalling {
		t.Errorf("got %+v, want a recall", d)
	}
}

// A prefetch for the next non-blocking caller recalls as that caller would. A follower must relay
// that, although the log does not have Ask.Standby.
func TestOnlyAStandbyPrefetchRecalls(t *testing.T) {
	for _, leads := range []bool{true, false} {
		for due := range budget.Credits(2) {
			l := newLeaderTest(t, put("b", hourly(4)))
			if !leads {
				l.epoch = 0
			}
			l.holdAhead(l.client)
			c := Command{Acquire: l.next(l.open(""), 0, 1)}
			c.Acquire.Asks[0] = lease.Ask{Want: 2, TTL: time.Hour, Due: due, Standby: leads && due > 0}
			if leads {
				l.Waitlist().Recall(c, new(l.propose(c)))
			} else {
				l.commit(c)
			}
			if len(l.notices.Recalled) != int(due) {
				t.Errorf("leader %v, due %d: recalled %v", leads, due, l.notices.Recalled)
			}
		}
	}
}

// A holder that has returned its spare credits on request may lease them again at once, before the
// leader has its next report.
func TestReturnedSpareCreditsCountALittleLonger(t *testing.T) {
	l := newLeaderTest(t, put("b", hourly(100)))
	spare := l.next(l.open(""), 0, 4)
	spare.Asks[0].Spare = true
	held := Unspent{Session: spare.Session, Revision: l.want(CodeDone, spare).Revision, Amount: 4}
	l.Waitlist().RecordHoldings(l.client, []Unspent{held})
	l.want(CodeDone, l.next(l.open(""), 0, 80))
	held.Amount = 0
	l.Waitlist().RecordHoldings(l.client, []Unspent{held})
	if d, _ := l.recall(l.open(""), 20); !d.Recalling {
		t.Errorf("got %+v, want a recall", d)
	}
	l.Waitlist().RecordHoldings(l.client, []Unspent{held})
	if d, _ := l.recall(l.open(""), 20); d.Recalling || d.RetryAfter != time.Hour {
		t.Errorf("after the holder's response, got %+v, want a denial for 1h", d)
	}
}

// Credits that were returned after a denial are a reason for a recall only if another session may
// lease them again as spare credits.
func TestADenialThatAReturnOvertakes(t *testing.T) {
	for _, fromSpareHolder := range []bool{false, true} {
		l := newLeaderTest(t, put("b", hourly(100)))
		spare := l.next(l.open(""), 0, 4)
		spare.Asks[0].Spare = true
		held := Unspent{Session: spare.Session, Revision: l.want(CodeDone, spare).Revision, Amount: 4}
		l.Waitlist().RecordHoldings(l.client, []Unspent{held})
		l.holdAhead(l.client)
		large := l.open("")
		grant := l.want(CodeDone, l.next(large, 0, 80)).Grants[0]

		requester := spare.Session
		if !fromSpareHolder {
			requester = l.open("")
		}
		c := Command{Acquire: l.next(requester, 0, 21)} // more than is free or unspent
		res := l.propose(c)
		back := l.next(large, 0)
		back.Returns = []lease.Return{{Lease: grant.Lease, Window: grant.Window, Amount: 40}}
		l.want(CodeDone, back)
		l.Waitlist().Recall(c, &res)
		if got := len(l.notices.Recalled) > 0; got == fromSpareHolder {
			t.Errorf("denial of the spare holder: %v; recalled %v", fromSpareHolder, l.notices.Recalled)
		}
	}
}

// A holder of all 10 credits reports some as unspent, before or after a denial is sent.
func TestALateReportIsRecalledForEarlierDenials(t *testing.T) {
	for name, c := range map[string]struct {
		report   Unspent
		denial   Reply
		recalled bool
	}{
		"the need fits":         {Unspent{Amount: 4}, Reply{Need: 4}, true},
		"the need is too large": {Unspent{Amount: 4}, Reply{Need: 5}, false},
		"a denied prefetch":     {Unspent{Amount: 4}, Reply{}, false},
		"a new grant":           {Unspent{Amount: 4, Granted: 10}, Reply{Need: 4}, false},
		"standby credits":       {Unspent{Amount: 4, Standby: 4}, Reply{Need: 4, Standby: true}, false},
	} {
		for _, overtakes := range []bool{false, true} {
			l := newLeaderTest(t, put("b", hourly(10)))
			holder, report, denial := l.open(""), c.report, c.denial
			report.Session, report.Revision = holder, l.want(CodeDone, l.next(holder, 0, 10)).Revision
			denial.Session, denial.Revision, denial.Denied = l.open(""), report.Revision, true
			if denial.RetryAfter = time.Hour; !overtakes {
				l.client.Answered([]Reply{denial})
			}
			if l.Waitlist().RecordHoldings(l.client, []Unspent{report}); overtakes {
				l.client.Answered([]Reply{denial})
			}
			got := slices.Equal(l.notices.Recalled, []unreplicated.Recall{{Session: holder}})
			if got != c.recalled || len(l.notices.Again) > 0 {
				t.Errorf("%s, overtakes %v: got %+v, want a recall: %v", name, overtakes, l.notices, c.recalled)
			}
		}
	}
}

// denyThenReport grants n credits to a holder, and registers a denial for each need. After a pause,
// the holder reports the credits as unspent. The result says whether they were recalled.
func (l *leaderTest) denyThenReport(
	n budget.Credits, retry, pause time.Duration, needs ...budget.Credits,
) bool {
	holder := l.open("")
	revision := l.want(CodeDone, l.next(holder, 0, n)).Revision
	for _, need := range needs {
		l.client.Answered([]Reply{
			{Session: l.open(""), Revision: revision, Denied: true, Need: need, RetryAfter: retry}})
	}
	l.now = l.now.Add(pause)
	l.Waitlist().RecordHoldings(l.client, []Unspent{{Session: holder, Revision: revision, Amount: n}})
	return slices.Equal(l.notices.Recalled, []unreplicated.Recall{{Session: holder}})
}

func TestALateReportIgnoresExpiredDenials(t *testing.T) {
	if newLeaderTest(t, put("b", hourly(10))).denyThenReport(10, time.Second, time.Second, 5) {
		t.Error("credits were recalled after the denial's retry time")
	}
}

func TestALateReportFindsTheNeedThatFits(t *testing.T) {
	l := newLeaderTest(t, put("b", hourly(10)))
	l.want(CodeDone, l.next(l.open(""), 0, 6))
	if !l.denyThenReport(4, time.Hour, 0, append(slices.Repeat([]budget.Credits{0, 9}, 100), 4)...) {
		t.Error("prefetches and large needs hide the need that fits")
	}
}

// A recheck cannot reach a follower's client, so the next denial must still go into the log.
func TestALateReportLeavesRemoteRecallsToTheNextDenial(t *testing.T) {
	for need, want := range map[budget.Credits]bool{6: true, 7: false} {
		l := newLeaderTest(t, put("b", hourly(10)))
		l.holdAhead(nil)
		if got := l.denyThenReport(6, time.Hour, 0, need); got != want {
			t.Errorf("need %d: recalled the 6 local credits: %v, want %v", need, got, want)
		}
		if _, needsLog := l.recall(l.open(""), 10); !needsLog {
			t.Errorf("need %d: the follower does not learn of the recall", need)
		}
	}
}

// The smallest need is refilled too soon to be worth a recall.
func TestALateReportIsRecalledForALargeNeed(t *testing.T) {
	limit := hourly(100_000)
	limit.Kind = budget.KindBucket
	if !newLeaderTest(t, put("b", limit)).denyThenReport(100_000, time.Hour, 0, 1, 50_000) {
		t.Error("a small need hides the large one")
	}
}

func TestALateReportIgnoresTheHoldersOwnDenial(t *testing.T) {
	l := newLeaderTest(t, put("b", hourly(10)))
	holder := l.open("")
	revision := l.want(CodeDone, l.next(holder, 0, 10)).Revision
	for id, need := range map[lease.SessionID]budget.Credits{holder: 1, l.open(""): 4, l.open(""): 9} {
		l.client.Answered([]Reply{
			{Session: id, Revision: revision, Denied: true, Need: need, RetryAfter: time.Hour}})
	}
	l.Waitlist().RecordHoldings(l.client, []Unspent{{Session: holder, Revision: revision, Amount: 4}})
	if len(l.notices.Recalled) != 1 {
		t.Errorf("recalled %v, want session %d", l.notices.Recalled, holder)
	}
}

func TestADeniedHolderRecallsALateReportOfItsBatch(t *testing.T) {
	l := newLeaderTest(t, put("b", hourly(10)))
	holder, denied := l.open(""), l.open("")
	revision := l.want(CodeDone, l.next(holder, 0, 9)).Revision
	l.want(CodeDone, l.next(denied, 0, 1))
	l.client.Answered([]Reply{
		{Session: denied, Revision: revision, Denied: true, Need: 4, RetryAfter: time.Hour}})
	l.Waitlist().RecordHoldings(l.client, []Unspent{{Session: holder, Revision: revision, Amount: 4},
		{Session: denied, Revision: revision, Amount: 1}})
	if !slices.Equal(l.notices.Recalled, []unreplicated.Recall{{Session: holder}}) {
		t.Errorf("recalled %v, want session %d", l.notices.Recalled, holder)
	}
}
