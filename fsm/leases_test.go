package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// TestLeasesThatAreOverMakeRoom: a session may return a lease of a long window, however many leases
// of short windows it has had since.
func TestLeasesThatAreOverMakeRoom(t *testing.T) {
	s := newState(put("b", budget.Limit{Metric: "day", Amount: 1000, Per: 24 * time.Hour},
		budget.Limit{Metric: "second", Amount: 1000, Per: time.Second}), sessionOn("b", ""))
	ask := func(seq uint64, limit int) lease.Grant {
		t.Helper()
		r := s.applyAt(sec(int64(seq)), Command{Acquire: &lease.Request{Session: 1, Seq: seq,
			Revision: 1, Asks: []lease.Ask{{Limit: limit, Need: 1, Want: 10}}}})[0]
		if len(r.Grants) != 1 {
			t.Fatalf("request %d: got %+v", seq, r)
		}
		return r.Grants[0]
	}
	first := ask(1, 0)
	for seq := uint64(2); seq < 2*MaxSessionLeases; seq++ {
		ask(seq, 1)
	}
	if held := s.sessions[1].Leases; len(held) != 2 {
		t.Errorf("the session has %d leases, want the daily one and the latest", len(held))
	}
	r := s.applyAt(sec(2*MaxSessionLeases), Command{Return: &Return{Session: 1,
		Returns: []lease.Return{{Lease: first.Lease, Window: first.Window, Amount: first.Amount}}}})[0]
	if len(r.Taken) != 1 || r.Taken[0] != first.Amount {
		t.Errorf("got %+v, want %d credits taken back", r, first.Amount)
	}
}

// TestFullSessionWithRetiredAlignedLimit: a replica that was restored from a snapshot finds a lease
// to write off although the session holds one of a retired aligned limit, which has no calendar.
func TestFullSessionWithRetiredAlignedLimit(t *testing.T) {
	r, session := onCalendarOf(t, "2026-03-01T12:00:00Z", aligned("day", "Toy", 1000))
	r.at(t, 1, upgradeTo(LatestVersion), ask(session, 1, 1, 1))
	edit := r.at(t, 2, put("b", budget.Limit{Metric: "requests", Amount: 1000, Per: time.Hour}))[0]
	var asks []Command
	for i := range uint64(MaxSessionLeases) {
		asks = append(asks, ask(session, 2+i, edit.Revision, 1))
	}
	r.at(t, 3, asks...)
	if held := r.b.sessions[session].Leases; len(held) != MaxSessionLeases || held[0].ID != 2 {
		t.Errorf("got %+v, want all leases but the first", held)
	}
}

// TestHolderOfRetiredAlignedLimit: on a replica that was restored from a snapshot, Holder panicked
// for a lease of a retired aligned limit, because it asked that limit's calendar for the end.
func TestHolderOfRetiredAlignedLimit(t *testing.T) {
	r, session := onCalendarOf(t, "2026-03-01T12:00:00Z", aligned("minute", "Toy", 1000))
	r.at(t, 1, upgradeTo(LatestVersion), ask(session, 1, 1, 1))
	want, _ := r.a.Holder(session, r.a.t)
	r.at(t, 2, put("b", budget.Limit{Metric: "requests", Amount: 1000, Per: time.Hour}))
	r.at(t, 3)
	for _, s := range []*State{r.a, r.b} {
		got, _ := s.Holder(session, s.t)
		if len(got.Holdings) != 1 || got.Holdings[0].Until != want.Holdings[0].Until {
			t.Errorf("got %+v, want %+v", got.Holdings, want.Holdings)
		}
	}
}
