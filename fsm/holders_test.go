package fsm

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// TestHolders: a session holds what it was leased and has not returned, until the window ends.
func TestHolders(t *testing.T) {
	r := openReplicas(t)
	c := keyed(put("b", budget.Limit{Metric: "m", Amount: 100, Per: time.Minute}))
	ask := func(session lease.SessionID, seq uint64, returns ...lease.Return) Command {
		return Command{Acquire: &lease.Request{Session: session, Seq: seq, Revision: 1,
			Asks: []lease.Ask{{Need: 10, Want: 10}}, Returns: returns}}
	}
	got := r.at(t, 1, c, sessionOn("b", "acme"), sessionOn("b", "idle"), ask(1, 1), ask(1, 2))
	first := got[3].Grants[0]
	r.at(t, 2, ask(1, 3, lease.Return{Lease: first.Lease, Window: first.Window, Amount: 10}))
	s := r.a
	if got := s.RecentSessions(10); !slices.Equal(got, []lease.SessionID{1, 2}) {
		t.Errorf("got %v", got)
	}
	for from, want := range [][]lease.SessionID{{2}, {2}, nil} {
		got := s.SessionsAmong(from, 2, func(of string, labels budget.Labels) bool {
			key, _ := labels.Key()
			return of == "b" && key == "idle"
		})
		if !slices.Equal(got, want) {
			t.Errorf("idle sessions from place %d on: got %v", from, got)
		}
	}
	h, ok := s.Holder(1, s.T())
	if !ok || h.Labels[0].Value != "acme" || len(h.Accounts) != 1 || len(h.Holdings) != 1 ||
		h.Holdings[0].Amount != 20 || h.Holdings[0].Key != "acme" {
		t.Errorf("got %+v", h)
	}
	if h, ok := s.Holder(1, budget.Instant(time.Minute)); !ok || len(h.Holdings) != 0 {
		t.Errorf("after the window: got %+v", h)
	}
	if h, ok := s.Holder(2, s.T()); !ok || len(h.Holdings) != 0 {
		t.Errorf("of a session without leases: got %+v", h)
	}
	if h, ok := s.Holder(3, s.T()); ok {
		t.Errorf("of no session: got %+v", h)
	}
}
