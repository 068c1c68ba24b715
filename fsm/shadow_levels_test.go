package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/internal/shadow"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/lease"
)

func inShadow(c Command) Command {
	c.PutBudget.Budget.Mode = budget.ModeShadow
	return c
}

// Sessions that were open before the upgrade learn the modes from a new revision. Older clients
// still see the mode of their own budget.
func TestLevelModesStartWithTheUpgrade(t *testing.T) {
	r := replicasAt(t, version8)
	parent := put("p", hourly(5))
	parent.PutBudget.Budget.Degraded = budget.DegradedOpen
	r.at(t, 0, parent, inShadow(under("p", keyed(put("b", hourly(2))))))
	before := r.at(t, 0, sessionOn("b", "k"))[0]
	after := r.at(t, 0, upgradeTo(version9), sessionOn("b", "k"))[1]
	if before.Levels[0].Shadow || !after.Levels[0].Shadow || after.Levels[1].Shadow ||
		after.Revision == before.Revision || after.Rules.Mode != budget.ModeShadow ||
		after.Rules.Degraded != budget.DegradedOpen {
		t.Errorf("got %+v, and then %+v with %+v", before, after, after.Rules)
	}
}

func TestHoldWaivesAShadowParent(t *testing.T) {
	trial := budget.Limit{Metric: spend.Cost, Amount: 10, Per: 24 * time.Hour}
	r := newSpendRun(t, inShadow(keyed(put("p", trial))), under("p", putMoney(perMonth, 30)))
	r.hold(8)
	r.ask(spend.Ask{Amount: 5, Prefetch: 5}, spend.Undecided)
	r.hold(8)  // exceeds the rest of the parent
	r.hold(11) // exceeds all of it
	r.wantLeft(3)
	if d := r.ask(spend.Ask{Amount: 4}, spend.Denied).Decisions[0]; d.Balances[d.Limit].Budget != "b" {
		t.Errorf("got %+v, want a denial by the enforced budget", d)
	}
	r.must(blockKeys("p", true, "k"))
	d := r.ask(spend.Ask{Amount: 1}, spend.Denied).Decisions[0]
	if !d.Balances[d.Limit].Limit.KeyBlocked {
		t.Errorf("got %+v, want a denial by the block", d)
	}
}

func TestReservationWaivesAShadowParent(t *testing.T) {
	w := newUsageWorld(t, inShadow(keyed(put("b", hourly(10)))),
		under("b", keyed(put("child", hourly(20)))))
	for id, shadowed := range []bool{false, true} {
		for range 2 { // a retry counts once
			got := w.do(withKey("ann", reserveOf(byte(id), "child", 8))).Reservation
			if got.Shadowed != shadowed {
				t.Errorf("reservation %d: got %+v", id, got)
			}
		}
	}
	got := w.at(t, w.now, withKey("ann", reserveOf(2, "child", 8)))[0]
	if got.Code != CodeDenied || got.Detail != "child" {
		t.Errorf("got %s, want a denial by the child", show(got))
	}
	w.want(UsageQuery{Shadow: true, Metric: shadow.Requests, By: ByHour}, "14T22 ann 2")
	w.want(UsageQuery{Shadow: true, Metric: shadow.Denied, By: ByHour}, "14T22 ann 1")
}

// The reservation and the session must find their accounts again, also after a snapshot.
func TestSessionWithoutTheLabelOfAShadowChild(t *testing.T) {
	child := func() Command { return under("p", keyed(put("b", hourly(2)))) }
	r := replicasAt(t, version8)
	if got := r.at(t, 0, put("p", hourly(5)), inShadow(child()), sessionOn("b", ""))[2]; got.Code !=
		CodeKeyNotAllowed {
		t.Errorf("version 8: got %s", show(got))
	}
	got := r.at(t, 0, upgradeTo(version9), sessionOn("b", ""), reserveOf(1, "b", 2),
		reserveOf(1, "b", 2), reserveOf(2, "b", 3), reserveOf(3, "b", 1))
	for i, want := range []Code{CodeDone, CodeDone, CodeDone, CodeDone, CodeDenied} {
		if got[i+1].Code != want {
			t.Errorf("command %d: got %s, want %s", i+1, show(got[i+1]), want)
		}
	}
	request := Command{Acquire: &lease.Request{Session: got[1].Session, Seq: 1, Revision: 4}}
	if got := r.at(t, 0, child(), request)[1]; got.Code != CodeUnknownSession {
		t.Errorf("under enforcement: got %s, want the end of the session", show(got))
	}
}

func TestRetryWithoutALabelFindsItsReservationAfterEnforcement(t *testing.T) {
	child := func() Command { return under("p", keyed(put("b", hourly(2)))) }
	w := newUsageWorld(t, put("p", hourly(5)), inShadow(child()), reserveOf(1, "b", 2), child())
	w.do(reserveOf(1, "b", 2))
	got := w.at(t, w.now, withKey("ann", reserveOf(1, "b", 2)), reserveOf(2, "b", 1))
	if got[0].Code != CodeInvalid || got[1].Code != CodeKeyNotAllowed {
		t.Errorf("got %s for another key, and %s for another ID", show(got[0]), show(got[1]))
	}
}

func TestLateShadowReportOmitsThePlaceholder(t *testing.T) {
	w := newUsageWorld(t, put("p", hourly(5)), under("p", keyed(put("b", hourly(2)))))
	report := &shadow.Report{Reporter: 1, Seq: 1}
	for _, key := range []string{shadow.Placeholder, "ann" + shadow.Placeholder} {
		report.Entries = append(report.Entries,
			shadow.Entry{Account: shadow.Account{Budget: "b", Key: key}, Requests: 1})
	}
	w.do(Command{Shadow: report})
	w.want(UsageQuery{Shadow: true, Metric: shadow.Requests, By: ByHour}, "14T22 ann(missing) 1")
}

// A limiter waives every shadow limit after a denial by one, so a block must be named first.
func TestDirectDenialNamesABlockBeforeAShadowLimit(t *testing.T) {
	s := newState(upgradeTo(LatestVersion), inShadow(keyed(put("p", hourly(5)))),
		inShadow(under("p", keyed(put("b", hourly(1))))), blockKeys("p", true, "k"))
	opened := s.applyAt(0, parentOn("b"))[0]
	b := &direct.Batch{Sessions: []direct.Session{{ID: opened.Session, Revision: opened.Revision}},
		Serial: 1, TTL: time.Second,
		Items: direct.AppendItem(nil, direct.Part{Key: "k", Cost: []budget.Credits{2, 2}})}
	if a := s.decideAt(t, 0, b)[0]; a.Verdict != direct.Denied || !a.Balances[a.Limit].KeyBlocked {
		t.Errorf("got %+v, want a denial by the block", a)
	}
}
