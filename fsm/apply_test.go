package fsm

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// TestStateHashIsTracedNowAndThen: the hash of the state is traced after every StateHashEvery
// entries. Replicas count the entries that they applied, so they do it at the same ones.
func TestStateHashIsTracedNowAndThen(t *testing.T) {
	var got []trace.Event
	s := New(func(e trace.Event) {
		if e.Kind == trace.KindState {
			got = append(got, e)
		}
	})
	for i := range uint64(2 * StateHashEvery) {
		s.Apply(10*i+1, 1, Entry{})
	}
	if len(got) != 2 || got[0].Index != 10*(StateHashEvery-1)+1 || got[1].Hash != s.Hash() {
		t.Errorf("got %+v, want the hashes after %d entries and twice that", got, StateHashEvery)
	}
}

// TestALargeStateTellsItsSize: a state that is too large to be hashed while entries wait reports
// its size instead, after an entry and at a snapshot.
func TestALargeStateTellsItsSize(t *testing.T) {
	var got []trace.Event
	f := NewFSM(func(e trace.Event) {
		if e.Kind == trace.KindState {
			got = append(got, e)
		}
	})
	s := f.state
	s.bounds.hashed = 1
	s.Apply(1, 1, Entry{Open: true})
	s.applyAt(0, put("b", hourly(1)), sessionOn("b", ""), sessionOn("b", ""))
	for i := range uint64(StateHashEvery - 2) {
		s.Apply(3+i, 1, Entry{})
	}
	if _, err := f.Snapshot(); err != nil {
		t.Fatal(err)
	}
	want := trace.Event{Kind: trace.KindState, Index: StateHashEvery, N: 2}
	if len(got) != 2 || got[0] != want || got[1] != want {
		t.Errorf("got %+v, want %+v twice", got, want)
	}
}

// TestEventsComeAfterTheirEntry: the events of an entry follow its KindEntry, and none is left for
// the next entry.
func TestEventsComeAfterTheirEntry(t *testing.T) {
	var kinds []trace.Kind
	s := New(func(e trace.Event) { kinds = append(kinds, e.Kind) })
	s.Apply(1, 1, Entry{Open: true})
	s.applyAt(0, put("b", hourly(1)))
	s.applyAt(0)
	want := []trace.Kind{trace.KindEntry, trace.KindEpoch, trace.KindEntry, trace.KindLimit,
		trace.KindEntry}
	if !slices.Equal(kinds, want) {
		t.Errorf("got %v, want %v", kinds, want)
	}
}

// TestResultsAreNotTheState: a caller that writes to a result does not change what a retry is told.
func TestResultsAreNotTheState(t *testing.T) {
	s := busy(t)
	retry := func(id lease.SessionID, seq uint64) Result {
		return s.applyAt(s.t, Command{Acquire: &lease.Request{Session: id, Seq: seq}})[0]
	}
	if g := retry(1, 1); len(g.Grants) == 2 {
		g.Grants[0].Amount = 99
	}
	if g := retry(1, 1); len(g.Grants) != 2 || g.Grants[0].Amount != 10 {
		t.Errorf("got %+v, want the grant of 10 as it was", g)
	}
	if d := retry(5, 1); d.Denial != nil {
		d.Denial.Left = 99
	}
	if d := retry(5, 1); d.Denial == nil || d.Denial.Left != 90 {
		t.Errorf("got %+v, want the denial with 90 left as it was", d)
	}
}

// TestStatusIsOfOneKey reads the status that operators see.
func TestStatusIsOfOneKey(t *testing.T) {
	s := busy(t)
	got, ok := s.Budget("org", "k")
	want := LimitStatus{Limit: got.Budget.Limits[0], Serial: 3, Window: 2,
		Used: 2, Left: 8, Ends: 21e9, Opens: 21e9}
	if !ok || got.Revision != 2 || len(got.Limits) != 1 || got.Limits[0] != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got, _ := s.Budget("org", "nobody"); got.Limits[0].Used != 0 || got.Limits[0].Left != 10 {
		t.Errorf("an account that nothing was asked of: got %+v, want it unused", got.Limits[0])
	}
	if _, ok := s.Budget("nope", ""); ok {
		t.Error("there is a budget that was never put")
	}
	all := s.Budgets(s.T())
	if len(all) != 2 || all[0].Budget.Name != "chat" || all[1].Budget.Name != "org" {
		t.Errorf("got %+v, want chat and org", all)
	}
	all[0].Budget.Limits[0].Amount = 7
	if err := Check(s); err != nil {
		t.Errorf("a caller that writes to a status breaks the state: %v", err)
	}
	wantCounts := Counts{Budgets: 2, Limits: 3, Sessions: 5, Graves: 1, Accounts: 2}
	if got := s.Counts(); got != wantCounts {
		t.Errorf("got %+v, want %+v", got, wantCounts)
	}
}

// TestExpiryIsSpread: if more sessions expire at once than an entry may end, the others are
// answered like unknown ones, here and in a restored replica, and end with the next entries.
func TestExpiryIsSpread(t *testing.T) {
	r := openReplicas(t)
	r.a.bounds.expired = 3
	r.at(t, 0, put("b", budget.Limit{Metric: "m", Amount: 100, Per: time.Hour}))
	var last lease.SessionID
	for range 10 {
		last = r.at(t, 0, sessionOn("b", ""))[0].Session
		if got := r.at(t, 0, ask(last, 1, 1, 1)); got[0].Code != CodeDone {
			t.Fatalf("got %+v", got)
		}
	}
	over := budget.Instant(0).Add(SessionTTL)
	for _, left := range []int{7, 4, 1, 0, 0} {
		got := r.at(t, over, Command{Return: &Return{Session: last}},
			Command{Acquire: &lease.Request{Session: last, Seq: 1, Revision: 1}})
		if got[0].Code != CodeUnknownSession || got[1].Code != CodeUnknownSession {
			t.Errorf("%d are left: got %+v, want unknown sessions", left, got)
		}
		if n := r.a.Counts().Sessions; n != left {
			t.Errorf("got %d sessions, want %d", n, left)
		}
	}
	if l := r.a.ledger.Limit(1); itemOf(l).WrittenOff != 10 {
		t.Errorf("got %d forgotten, want 10", itemOf(l).WrittenOff)
	}
}
