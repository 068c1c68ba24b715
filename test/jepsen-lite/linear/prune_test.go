package linear

import "testing"

// overlapping makes the last n operations concurrent, and keeps the order of their calls and of
// their responses, as in a batch.
func (s *script) overlapping(n int) *script {
	for i := range n {
		s.tick += 2
		s.ops[len(s.ops)-n+i].Return = s.tick
	}
	return s
}

// TestReadDuringShutdown: the read was called last but took effect before the grant. The search
// must discover that without trying every subset of the closes.
func TestReadDuringShutdown(t *testing.T) {
	for used, want := range map[int64]Result{100: Valid, 99: Invalid} {
		s := leased(100).did(ask(1, 2, 1, 1), granted(101, 1, 200))
		for session := uint64(2); session <= 100; session++ {
			s.did(end(session), taken())
		}
		s.did(get, read(1, 1000, used, 200)).overlapping(101)
		if v := Check(s.ops, patience); v.Result != want {
			t.Errorf("%d used: got %s, want %s", used, v, want)
		}
	}
}

// TestDeadlinePrunesSearch: the late return was called first, but must follow an operation of the
// previous window.
func TestDeadlinePrunesSearch(t *testing.T) {
	for name, last := range map[string]func(*script) *script{
		"grant":  func(s *script) *script { return s.did(ask(1, 2, 1, 1), granted(101, 1, 900)) },
		"read":   func(s *script) *script { return s.did(get, read(1, 1000, 100, 900)) },
		"refund": func(s *script) *script { return s.did(give(1, 1, 0, 1), taken(1)) },
	} {
		s := leased(100)
		for session := uint64(2); session <= 100; session++ {
			s.did(give(session, session, 0, 1), taken(0))
		}
		if v := Check(last(s).overlapping(100).ops, patience); v.Result != Valid {
			t.Errorf("%s: got %s", name, v)
		}
	}
}

// TestUnansweredGrantNeedsALeaseID: a read of window 1 shows a credit that only the unanswered
// request explains.
func TestUnansweredGrantNeedsALeaseID(t *testing.T) {
	for name, c := range map[string]struct {
		leases [4]uint64 // of windows 0 to 3
		want   Result
	}{
		"no gap":                   {[4]uint64{1, 2, 3, 4}, Invalid},
		"gap before the window":    {[4]uint64{1, 3, 4, 5}, Valid},
		"gap after the window":     {[4]uint64{1, 2, 4, 5}, Valid},
		"gap between later leases": {[4]uint64{1, 2, 3, 5}, Invalid},
	} {
		s := begun().lost(ask(2, 1, 1, 1)).
			did(ask(1, 1, 1, 1), granted(c.leases[0], 1, 100)).
			did(ask(1, 2, 1, 1), granted(c.leases[1], 1, 1100)).
			did(get, read(1, 10, 2, 1200)).
			did(ask(1, 3, 1, 1), granted(c.leases[2], 1, 2100)).
			did(ask(1, 4, 1, 1), granted(c.leases[3], 1, 3100))
		if v := Check(s.ops, patience); v.Result != c.want {
			t.Errorf("%s: got %s, want %s", name, v, c.want)
		}
	}
}

// TestWithheldCreditsNeedNoLeaseID: a replayed denial counts a waiter's credits as used.
func TestWithheldCreditsNeedNoLeaseID(t *testing.T) {
	waiter, parked := ask(2, 1, 5, 5), denied(2, 1150)
	waiter.Waits, parked.Balances = true, true
	retried := ask(3, 1, 3, 3)
	next, grant := ask(1, 3, 1, 1), granted(3, 1, 2100)
	next.Revision, grant.Revision = 2, 2
	s := begun().did(ask(1, 1, 1, 1), granted(1, 1, 100)).did(ask(1, 2, 8, 8), granted(2, 8, 1100)).
		did(waiter, parked).did(give(1, 2, 1, 4), taken(4)).
		lost(retried).did(put(11), raised).did(retried, denied(1, 1500)).did(next, grant)
	if v := Check(s.ops, patience); v.Result != Valid {
		t.Errorf("got %s", v)
	}
}

// TestReadWithPendingRequest: the read was called first but took effect after the grant. The search
// must not explain it by the unanswered request, and then try every subset of the returns.
func TestReadWithPendingRequest(t *testing.T) {
	s := leased(100).lost(ask(2, 2, 1, 1)).did(ask(1, 2, 1, 1), granted(101, 1, 1100)).
		did(get, read(1, 1000, 2, 1300)).did(ask(1, 3, 1, 1), granted(102, 1, 1200))
	for session := uint64(3); session <= 100; session++ {
		s.did(give(session, session, 0, 1), taken(0))
	}
	s.overlapping(100).did(get, read(1, 1000, 2, 1400)).did(ask(1, 4, 1, 1), granted(103, 1, 2100))
	if v := Check(s.ops, patience); v.Result != Valid {
		t.Errorf("got %s", v)
	}
}

func TestCloseIsVisibleBeforeItsResponse(t *testing.T) {
	s := begun().did(end(1), taken()).did(ask(1, 1, 1, 1), Output{Answer: NoSession}).
		did(ask(2, 1, 1, 1), granted(1, 1, 100))
	s.ops[len(s.ops)-3].Return = s.tick + 10
	if v := Check(s.ops, patience); v.Result != Valid {
		t.Errorf("got %s", v)
	}
}

// leased opens n sessions, each with a lease of one credit that has the session's number.
func leased(n uint64) *script {
	s := (&script{}).did(put(1000), Output{Answer: Done, Revision: 1, Created: true, Changed: true})
	for id := uint64(1); id <= n; id++ {
		s.did(Input{Kind: OpenSession, Budget: "b"},
			Output{Answer: Done, Session: id, Revision: 1, Limits: limited(1000)}).
			did(ask(id, 1, 1, 1), granted(id, 1, 100))
	}
	return s
}
