package fsm

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// heir returns the state of a cluster that took the place of another one. One of its limits grants,
// and another one does not yet.
func heir(t fataler) *State {
	t.Helper()
	r := openReplicas(t)
	r.at(t, 10e9, Command{TakeOver: &TakeOver{Backup: backupID('a'), Last: Counters{1, 2, 3, 4}}})
	r.at(t, 21e9, put("chat", budget.Limit{Metric: "m", Amount: 10, Per: 10 * time.Second},
		budget.Limit{Metric: "n", Amount: 10, Per: time.Minute}),
		sessionOn("chat", ""))
	r.at(t, 21e9, put("kinds", slidingLimit(10), bucketLimit(10)))
	last := r.a.Last()
	last.Revision--
	got := r.at(t, 21e9, Command{Acquire: &lease.Request{Session: last.Session, Seq: 1,
		Revision: last.Revision, Asks: []lease.Ask{{Limit: 0, Need: 1, Want: 1}}}})
	if got[0].Code != CodeDone {
		t.Fatalf("got %+v, want a grant", got[0])
	}
	return r.a
}

// TestTakenOverCanBreak plants each way in which a new cluster could use what belongs to the old
// one.
func TestTakenOverCanBreak(t *testing.T) {
	session := func(s *State) *session { return s.lru.oldest }
	for name, tt := range map[string]struct {
		fault func(s *State)
		want  string
	}{
		"no backup":    {func(s *State) { s.origin.Backup = "" }, `backup "" was taken over`},
		"the future":   {func(s *State) { s.origin.At = s.t + 1 }, "was taken over at 21000000001"},
		"before time":  {func(s *State) { s.origin.At = -1 }, "was taken over at -1"},
		"a short jump": {func(s *State) { s.origin.Floor.Lease = SerialJump - 1 }, "the last lease is"},
		"a long jump":  {func(s *State) { s.origin.Floor.Limit = MaxSerial + 1 }, "the last limit is"},
		"number again": {func(s *State) { s.origin.Floor.Session = s.last.Session + 1 },
			"the last session"},
		"old revision": {func(s *State) { s.origin.Floor.Revision = s.last.Revision },
			"has a revision up to"},
		"old limit":   {func(s *State) { s.origin.Floor.Limit = s.last.Limit }, "limit 175"},
		"old session": {func(s *State) { s.origin.Floor.Session = session(s).ID }, "session 175"},
		"old lease":   {func(s *State) { s.origin.Floor.Lease = s.last.Lease }, "lease 175"},
		"grants early": {func(s *State) { *closure(s.budgets["chat"].states[1]) = 0 },
			"is closed until 0"},
		"empty briefly": {func(s *State) { *closure(s.budgets["chat"].states[1])-- }, "must be until"},
		"granted early": {func(s *State) { s.origin.At = 11e9 }, "must be until"},
		"a slot forgotten": {func(s *State) {
			l := s.budgets["kinds"].states[1]
			*closure(l) = s.origin.At.Add(l.Spec().Memory())
		}, "must be until"},
		"longer leases forgotten": {func(s *State) {
			l := s.budgets["kinds"].states[0]
			*closure(l) = s.origin.At.Add(l.Spec().Span() + l.Spec().Memory())
		}, "must be until"},
		"removed limits forgotten": {func(s *State) {
			s.origin.Removed = []Removed{{Out: time.Hour}}
		}, "must be until"},
		"removed limits without end": {func(s *State) { s.origin.Removed = []Removed{{}} },
			"removed[0].out: is 0"},
	} {
		s := heir(t)
		if err := Check(s); err != nil {
			t.Fatal(err)
		}
		tt.fault(s)
		err := Check(s)
		if err == nil || !strings.HasPrefix(err.Error(), "invariant TakenOver is broken: ") ||
			!strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want TakenOver broken: %s", name, err, tt.want)
		}
	}
}

// TestTakeOverCoversTheOldLeases: whatever the period, and whenever in it the cluster is restored,
// no window grants that begins less than a period later, and the first one that begins after that
// does.
func TestTakeOverCoversTheOldLeases(t *testing.T) {
	for _, per := range []time.Duration{time.Second, 7 * time.Second, time.Minute} {
		for _, at := range []budget.Instant{0, 1, budget.Instant(per) - 1, budget.Instant(per),
			budget.Instant(per) + 1, budget.Instant(3*per) / 2} {
			limit := budget.Limit{Metric: "m", Amount: 1, Per: per}
			l := begin(at, true)
			l.do(at, put("b", limit))
			denied := l.all(at)
			if denied.Code != CodeDenied {
				t.Fatalf("per %v, restored at %d: got %+v, want a denial", per, at, denied)
			}
			opens := at.Add(denied.Denial.RetryAfter)
			if begins := limit.End(limit.WindowAt(opens) - 1); begins != opens ||
				opens < at.Add(per) || opens >= at.Add(2*per) {
				t.Errorf("per %v, restored at %d: opens at %d", per, at, opens)
			}
			if got := l.all(opens - 1); got.Code != CodeDenied {
				t.Errorf("per %v, restored at %d: at %d got %+v, want a denial", per, at, opens-1, got)
			}
			if got := l.all(opens); got.Code != CodeDone {
				t.Errorf("per %v, restored at %d: at %d got %+v, want a grant", per, at, opens, got)
			}
		}
	}
}

func slidingLimit(amount budget.Credits) budget.Limit {
	return budget.Limit{Metric: "slides", Kind: budget.KindSliding, Amount: amount,
		Per: time.Minute, Slots: 6}
}

func bucketLimit(amount budget.Credits) budget.Limit {
	return budget.Limit{Metric: "runs", Kind: budget.KindBucket, Amount: amount, Per: time.Minute,
		Burst: amount}
}

func slotsLimit(amount budget.Credits) budget.Limit {
	return budget.Limit{Metric: "jobs", Kind: budget.KindSlots, Amount: amount, Per: time.Minute}
}

// life is the state of a cluster with one budget of one limit.
type life struct {
	*State
	session lease.SessionID
	seq     uint64
}

func (l *life) do(t budget.Instant, c Command) Result { return l.applyAt(t, c)[0] }

// begin returns a cluster that starts at t. If heir is true, it takes the place of another one.
func begin(t budget.Instant, heir bool) *life {
	l := &life{State: newState()}
	if heir {
		l.do(t, Command{TakeOver: &TakeOver{Backup: backupID('a')}})
	}
	return l
}

// all asks for as much as the limit can ever grant at once.
func (l *life) all(t budget.Instant) Result {
	if l.session == 0 {
		l.session = l.do(t, sessionOn("b", "")).Session
	}
	l.seq++
	st, _ := l.Budget("b", "")
	n := st.Budget.Limits[0].Bound()
	return l.do(t, ask(l.session, l.seq, st.Revision, n))
}

// TestTakeOverKeepsEveryInterval: a cluster is lost just after it granted all that a limit had, and
// its holder spends that at the last instant of the lease. The new cluster grants as much again
// only when no interval can have both: for a sliding limit a period later, and for a bucket when it
// is full again. That also holds if the old bucket was made smaller, and so had leases four times
// as long as those of a new bucket.
func TestTakeOverKeepsEveryInterval(t *testing.T) {
	smaller := bucketLimit(40)
	smaller.Burst = 10
	for name, tt := range map[string]struct {
		was, limit budget.Limit
		clear      time.Duration // from the old cluster's last admission to the new one's first
		leases     time.Duration // the length of the old cluster's leases
	}{
		"sliding": {slidingLimit(40), slidingLimit(40), time.Minute, slidingLimit(40).Span()},
		"one slot": {budget.Limit{Kind: budget.KindSliding, Metric: "m", Amount: 3, Per: time.Second,
			Slots: 1}, budget.Limit{Kind: budget.KindSliding, Metric: "m", Amount: 3, Per: time.Second,
			Slots: 1}, time.Second, 1005 * time.Millisecond},
		"bucket":         {bucketLimit(40), bucketLimit(40), time.Minute, time.Minute * 1005 / 16000},
		"slots":          {slotsLimit(3), slotsLimit(3), 0, time.Minute},
		"smaller bucket": {bucketLimit(40), smaller, time.Minute / 4, time.Minute * 1005 / 16000},
	} {
		for _, at := range []budget.Instant{0, 1, 20e9, 60_299_999_999, 60_300_000_000, 77e9} {
			old := begin(at, false)
			old.do(at, put("b", tt.was))
			old.do(at, put("b", tt.limit))
			st, _ := old.Budget("b", "")
			start := st.Limits[0].Limit.End(st.Limits[0].Window) // so that the lease is as long as it can be
			granted := old.all(start)
			if granted.Code != CodeDone || granted.Grants[0].TTL.Round(time.Microsecond) !=
				tt.leases.Round(time.Microsecond) {
				t.Fatalf("%s: got %+v, want a lease of %v", name, granted, tt.leases)
			}
			fresh := begin(at, true)
			fresh.do(at, put("b", tt.limit))
			denied := fresh.all(at)
			if denied.Code != CodeDenied {
				t.Fatalf("%s, restored at %d: got %+v, want a denial", name, at, denied)
			}
			opens := denied.Denial.RetryAfter
			if got := opens - granted.Grants[0].TTL; got < tt.clear {
				t.Errorf("%s, restored at %d: grants %v after the last old lease, want %v",
					name, at, got, tt.clear)
			}
			if got := fresh.all(at.Add(opens) - 1); got.Code != CodeDenied {
				t.Errorf("%s, restored at %d: a nanosecond before it opens: got %+v", name, at, got)
			}
			if got := fresh.all(at.Add(opens)); got.Code != CodeDone {
				t.Errorf("%s, restored at %d: after %v got %+v, want a grant", name, at, opens, got)
			}
			if opens > budget.MaxWait || opens > 4*tt.limit.Per {
				t.Errorf("%s, restored at %d: waits %v", name, at, opens)
			}
		}
	}
}

// TestTakeOverOfASlowerBucket: while a bucket waits for the old cluster's leases, it is changed to
// one that fills more slowly, as it may have been in the old cluster. It waits as long as if it had
// been put so. If it is changed after it has opened, it stays open, and its state stays valid.
func TestTakeOverOfASlowerBucket(t *testing.T) {
	was := budget.Limit{Metric: "m", Kind: budget.KindBucket, Amount: 54, Burst: 108,
		Per: 4500 * time.Millisecond}
	slower := was
	slower.Amount, slower.Burst = 32, 109
	opens := func(puts ...budget.Instant) budget.Instant {
		l := begin(0, true)
		for i, at := range puts {
			l.do(at, put("b", []budget.Limit{was, slower}[i+2-len(puts)]))
		}
		last := puts[len(puts)-1]
		denied := l.all(last)
		if denied.Code != CodeDenied {
			t.Fatalf("put at %d: got %+v, want a denial", puts, denied)
		}
		at := last.Add(denied.Denial.RetryAfter)
		if got := l.all(at); got.Code != CodeDone || got.Grants[0].Amount > slower.Burst {
			t.Fatalf("put at %d, opens at %d: got %+v, want a grant", puts, at, got)
		}
		for range 200 {
			if at = at.Add(was.Per / 10); l.all(at).Code == 0 {
				t.Fatal("no answer")
			}
			if err := Check(l.State); err != nil {
				t.Fatalf("put at %d, at %d: %v", puts, at, err)
			}
		}
		return l.origin.At.Add(denied.Denial.RetryAfter + time.Duration(last))
	}
	const changed = budget.Instant(1_495_000_000)
	memory := slower.Adopt(budget.Limit{}).LongestLease() + slower.Memory()
	if got := opens(0, changed); got < budget.Instant(memory) {
		t.Errorf("opens at %v, want not before %v", time.Duration(got), memory)
	}
	late := begin(0, true)
	late.do(0, put("b", was))
	for at := budget.Instant(0); at < 300e9; at += 500e6 {
		if late.all(at).Code == CodeDone && at < 60e9 {
			late.do(at, put("b", slower))
		}
		if err := Check(late.State); err != nil {
			t.Fatalf("at %d: %v", at, err)
		}
	}
}
