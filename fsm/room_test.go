package fsm

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// TestSessionsLeaveRoom: a program that opened sessions in a loop once had all of them, and no
// other could open one until they expired.
func TestSessionsLeaveRoom(t *testing.T) {
	s := newState(put("b", hourly(1)))
	s.bounds.sessions = 100
	open := func(at budget.Instant, client uint64) Result {
		return s.applyAt(at, Command{OpenSession: &OpenSession{Budget: "b", Client: client}})[0]
	}
	s.applyAt(0, upgradeTo(version4))

	fill := func(client uint64, at budget.Instant) (n int, last Result) {
		for last = open(at, client); last.Code == CodeDone; last = open(at, client) {
			n++
		}
		return n, last
	}
	if n, last := fill(7, 0); n != 50 || last.Code != CodeFull ||
		!strings.Contains(last.Detail, "this client has 50") {
		t.Errorf("one client has %d sessions: %+v", n, last)
	}
	if n, _ := fill(8, 0); n != 25 {
		t.Errorf("the next one has %d sessions, want 25", n)
	}
	if r := open(0, 0); r.Code != CodeDone {
		t.Errorf("one that is not known: got %+v", r)
	}
	if clients := restored(t, s, nil).clients; clients[7] != 50 || clients[8] != 25 {
		t.Errorf("restored: %v", clients)
	}
	later := budget.Instant(SessionTTL)
	if n, _ := fill(7, later); n != 50 || len(s.clients) != 1 {
		t.Errorf("after the sessions have expired: %d sessions, %v", n, s.clients)
	}
	if err := Check(s); err != nil {
		t.Error(err)
	}
}

// TestOneThatReturnsNothing: a program that asks for all there is, again and again, once left the
// others a quarter of what they need. In a budget that programs share, they have all of it once
// their demand is known.
func TestOneThatReturnsNothing(t *testing.T) {
	s := newState(upgradeTo(version4), Command{PutBudget: &PutBudget{Budget: budget.Budget{
		Name:    "b",
		Limits:  []budget.Limit{{Metric: "requests", Amount: 100, Per: 10 * time.Second}},
		Sharing: &budget.Sharing{By: clientLabel}}}})
	var sessions [2]lease.SessionID
	for i := range sessions {
		open := OpenSession{Budget: "b", Client: uint64(7 + i)}
		sessions[i] = s.applyAt(0, Command{OpenSession: &open})[0].Session
	}
	broken, other, seq := sessions[0], sessions[1], uint64(0)
	ask := func(at time.Duration, of lease.SessionID, need, want budget.Credits) (got budget.Credits) {
		seq++
		for _, g := range s.applyAt(budget.Instant(at), askFor(of, seq, 1, need, want))[0].Grants {
			got += g.Amount
		}
		return got
	}
	const windows = 5
	var had [windows]budget.Credits
	for second := range 10 * windows {
		at := time.Duration(second) * time.Second
		had[second/10] += ask(at, other, 5, 5)
		for range 20 {
			ask(at, broken, 1, 100)
		}
	}
	if had[windows-2] != 50 || had[windows-1] != 50 {
		t.Errorf("the other one has %v of 50 in each window", had)
	}
	if err := Check(s); err != nil {
		t.Error(err)
	}
}
