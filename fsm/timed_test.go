package fsm

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/lease"
)

// askTimed returns a request for exactly n credits of the first limit, under revision 1.
func askTimed(session lease.SessionID, seq uint64, n budget.Credits, ttl time.Duration) Command {
	return Command{Acquire: &lease.Request{Session: session, Seq: seq, Revision: 1,
		Asks: []lease.Ask{{Need: n, Want: n, TTL: ttl}}}}
}

// timedState returns a state in which session 1 has a timed lease of 60 of a limit of 100 a minute.
func timedState(t *testing.T, v Version, kind budget.Kind) *State {
	t.Helper()
	s := newState(upgradeTo(v), put("b", limitOfKind(kind, 100, time.Minute)),
		sessionOn("b", ""))
	if got := s.applyAt(0, askTimed(1, 1, 60, time.Hour))[0]; got.Code != CodeDone {
		t.Fatalf("got %+v", got)
	}
	return s
}

// TestTimedInvariantsCanBreak plants each way in which timed charges can be wrong.
func TestTimedInvariantsCanBreak(t *testing.T) {
	timed := func(s *State) *budget.Charges { return &accountOf(s.ledger.Limit(1), "").Timed }
	held := func(s *State) *ledger.Lease { return &s.sessions[1].Leases[0] }
	for name, tt := range map[string]struct {
		fault func(*State)
		want  string
	}{
		"before its version":  {func(s *State) { s.setVersion(version6) }, "TimedCharges"},
		"too much is charged": {func(s *State) { timed(s).Add(1, 41) }, "TimedCharges"},
		"an empty charge":     {func(s *State) { timed(s).Add(1, 0) }, "TimedCharges"},
		"charged too briefly": {func(s *State) { timed(s).Move(held(s).Expires, 1, 1) }, "TimedBooks"},
		"more is held":        {func(s *State) { held(s).Unreturned++ }, "TimedBooks"},
		"granted too late":    {func(s *State) { held(s).Granted = never }, "TimedBooks"},
	} {
		s := timedState(t, version9, budget.KindSliding)
		if err := Check(s); err != nil {
			t.Fatal(err)
		}
		tt.fault(s)
		if err := Check(s); err == nil || !strings.HasPrefix(err.Error(), "invariant "+tt.want+" ") {
			t.Errorf("%s: got %v, want %s broken", name, err, tt.want)
		}
	}
}

// TestRestoreWaitsForTimedLeases: a lease that the old cluster granted at its last instant can be
// spent for a period, and counts for another one. If a bucket was made faster, its earlier leases
// stay charged.
func TestRestoreWaitsForTimedLeases(t *testing.T) {
	faster := limitOfKind(budget.KindBucket, 300, time.Minute)
	faster.Burst = 100
	for _, next := range []budget.Limit{limitOfKind(budget.KindSliding, 100, time.Minute),
		limitOfKind(budget.KindBucket, 100, time.Minute), faster} {
		old := timedState(t, LatestVersion, next.Kind)
		old.applyAt(0, put("b", next))
		lost := old.sessions[1].Leases[0]

		c := newSite(t, "1", disasterDate)
		c.must(uploadOf(snapshotOf(t, old), 'a', false)...)
		c.wait(lost.Expires.Sub(c.now) - 1)
		if st, _ := c.state().BudgetAt("b", "", c.now); st.Limits[0].Left > 100-lost.Amount {
			t.Errorf("%+v has %d left beside a lease of %d", next, st.Limits[0].Left, lost.Amount)
		}
	}
}

// TestTimedAccountsAreForgotten: a key has one account however many windows it asks in, and none
// soon after its last charge stops counting.
func TestTimedAccountsAreForgotten(t *testing.T) {
	forBothLedgers(t, testTimedAccountsAreForgotten)
}

func testTimedAccountsAreForgotten(t *testing.T, v Version) {
	delay := 61 * time.Second // the sweep runs once in a period
	if v == version9 {
		delay = 9 * time.Second
	}
	for _, kind := range []budget.Kind{budget.KindSliding, budget.KindBucket} {
		for _, ttl := range []time.Duration{time.Millisecond, time.Minute} {
			s := newState(upgradeTo(v), put("b", limitOfKind(kind, 100, time.Minute)),
				sessionOn("b", ""))
			for seq := range uint64(20) {
				s.applyAt(s.t.Add(7*time.Second), askTimed(1, seq+1, 1, ttl))
			}
			counts := s.t.Add(ttl + time.Minute)
			s.applyAt(counts)
			before := s.Counts().Accounts
			if s.applyAt(counts.Add(delay)); before != 1 || s.Counts().Accounts != 0 {
				t.Errorf("%s for %v: got %d and %d accounts, want 1 and 0",
					kind, ttl, before, s.Counts().Accounts)
			}
		}
	}
}

// TestImagesKeepTimedCharges: a snapshot that is being written does not see later reports, returns
// and grants, whether the account has moved to another window or not.
func TestImagesKeepTimedCharges(t *testing.T) {
	for _, kind := range []budget.Kind{budget.KindSliding, budget.KindBucket} {
		for _, at := range []budget.Instant{1, 20e9} {
			s := timedState(t, LatestVersion, kind)
			s.applyAt(0, askTimed(1, 2, 5, 30*time.Second))
			want, image := snapshotOf(t, s), s.Freeze()
			c := askTimed(1, 3, 1, time.Hour)
			c.Acquire.Spent = []lease.Spent{{Lease: 1, Amount: 9, Early: time.Second}}
			c.Acquire.Returns = []lease.Return{{Lease: 2, Amount: 5}}
			s.applyAt(at, c)
			var got bytes.Buffer
			if err := image.Write(&got); err != nil || !bytes.Equal(got.Bytes(), want) {
				t.Errorf("%s at %v: the image has changed: %v", kind, clock(at), err)
			}
		}
	}
}

// TestSpentReportsAreTakenOnce: a request that is refused for lack of accounts is decided anew, so
// it must not take its reports. Returning a key's last timed charge must not make it need one.
func TestSpentReportsAreTakenOnce(t *testing.T) {
	s := timedState(t, LatestVersion, budget.KindSliding)
	s.bounds.accounts = 1
	c := askTimed(1, 2, 1, time.Second)
	c.Acquire.Returns = []lease.Return{{Lease: 1, Amount: 60}}
	if got := s.applyAt(20e9, c)[0]; got.Code != CodeDone || s.Counts().Accounts != 1 {
		t.Errorf("got %+v and %d accounts, want a grant from the only one", got, s.Counts().Accounts)
	}
}

// TestTallyOfTimedLeases: a timed lease is out beyond its window, also on a restored replica.
func TestTallyOfTimedLeases(t *testing.T) {
	for _, kind := range []budget.Kind{budget.KindSliding, budget.KindBucket} {
		s := timedState(t, LatestVersion, kind)
		check := func(s *State, at budget.Instant, want Tally) {
			t.Helper()
			if got := s.Tallies("b", at)[0]; got != want {
				t.Errorf("%s at %v: got %+v, want %+v", kind, clock(at), got, want)
			}
		}
		s.applyAt(20e9, Command{Return: &Return{Session: 1,
			Returns: []lease.Return{{Lease: 1, Amount: 10, Keep: 30}}}})
		check(s, 50e9, Tally{Granted: 60, Returned: 10, Spent: 20, Out: 30})
		check(restored(t, s, nil), 50e9, Tally{Granted: 50, Spent: 20, Out: 30})
		check(s, 200e9, Tally{Granted: 60, Returned: 10, Spent: 20, Expired: 30})
	}
}

// TestTimedLeasesOfTwoReplacedLimits: of limits that retire together, the one whose leases end
// first stands in for the other only where it has all charges.
func TestTimedLeasesOfTwoReplacedLimits(t *testing.T) {
	left := func(s *State) budget.Credits { return s.budgets["b"].states[0].Available("", s.t) }
	both := func(seq uint64, n budget.Credits) Command {
		c := askTimed(1, seq, n, time.Millisecond)
		c.Acquire.Asks = append(c.Acquire.Asks, lease.Ask{Limit: 1, Need: n, Want: n})
		return c
	}
	short := limitOfKind(budget.KindSliding, 100, 10*time.Second)
	short.Slots = 1
	s := newState(upgradeTo(LatestVersion),
		put("b", short, limitOfKind(budget.KindWindow, 150, oneDay)), sessionOn("b", ""), both(1, 100))
	s.applyAt(12e9, both(2, 1), put("b", limitOfKind(budget.KindSliding, 150, oneDay)))
	if got := left(s); got != 49 {
		t.Errorf("got %d left, want 49: the short limit has dropped the first 100", got)
	}

	s = timedState(t, LatestVersion, budget.KindSliding)
	s.applyAt(1e9, put("b", s.ledger.Limit(1).Spec(),
		limitOfKind(budget.KindWindow, 100, time.Second)))
	s.applyAt(20e9, put("b", limitOfKind(budget.KindWindow, 100, 2*time.Second)))
	if got := left(s); got != 40 {
		t.Errorf("got %d left, want 40: the lease of 60 is older than the short limit", got)
	}
}
