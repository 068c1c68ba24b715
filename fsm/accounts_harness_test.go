package fsm

import (
	"bytes"
	"strconv"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// newAccountsState returns a state of version 10 with a first budget. Its time starts at midnight.
func newAccountsState(t *testing.T, first Command) *State {
	t.Helper()
	s := newState(upgradeTo(LatestVersion))
	midnight := time.Date(2026, 3, 2, 0, 0, 0, 0, time.UTC)
	leap := calendarCommand(SetCalendar{Leap: time.Duration(midnight.UnixNano())})
	for _, res := range s.applyAt(0, leap, first) {
		if res.Code != CodeDone {
			t.Fatalf("got %s, want done", show(res))
		}
	}
	return s
}

// accountsRun drives the account of one key in budget "b". It checks the invariants after every
// entry. Whenever a test reads a balance, a replica is restored from a snapshot, and must then
// agree with the state on all entries up to the next such read.
type accountsRun struct {
	*testing.T
	s, replica *State
	now        budget.Instant
	key        string
	lastID     byte
}

func newAccountsRun(t *testing.T, first Command) *accountsRun {
	t.Helper()
	r := &accountsRun{T: t, s: newAccountsState(t, first), now: sec(1)}
	if b := first.PutBudget.Budget; b.Keyed || b.Template != "" {
		r.key = "k"
	}
	return r
}

// apply applies an entry one microsecond after the previous one.
func (r *accountsRun) apply(commands ...Command) []Result {
	r.Helper()
	r.now = r.now.Add(time.Microsecond)
	got := r.s.applyAt(r.now, commands...)
	if err := Check(r.s); err != nil {
		r.Fatal(err)
	}
	if r.replica != nil {
		again := r.replica.applyAt(r.now, commands...)
		if !bytes.Equal(encoded(r, got), encoded(r, again)) {
			r.Fatalf("the replica answers %+v, want %+v", again, got)
		}
	}
	return got
}

// restoreReplica compares the replica with the state, and replaces it with a restored one.
func (r *accountsRun) restoreReplica() {
	r.Helper()
	if r.replica != nil && r.replica.Hash() != r.s.Hash() {
		r.Fatalf("the replica has the hash %s, want %s", r.replica.Hash(), r.s.Hash())
	}
	r.replica = restored(r, r.s, nil)
}

// must applies commands that have to succeed, and returns the last result.
func (r *accountsRun) must(commands ...Command) (last Result) {
	r.Helper()
	for _, last = range r.apply(commands...) {
		if last.Code != CodeDone {
			r.Fatalf("got %s, want done", show(last))
		}
	}
	return last
}

func (r *accountsRun) wait(d time.Duration) {
	r.Helper()
	r.now = r.now.Add(d)
	r.apply()
}

func (r *accountsRun) statusAt(at budget.Instant) []LimitStatus {
	st, _ := r.s.BudgetAt("b", r.key, at)
	return st.Limits
}

func (r *accountsRun) status() LimitStatus { return r.statusAt(r.now)[0] }

// wantLeft checks what the key has left in each limit.
func (r *accountsRun) wantLeft(want ...budget.Credits) {
	r.Helper()
	for i, st := range r.statusAt(r.now) {
		if st.Left != want[i] {
			r.Fatalf("limit %d has %d left, want %d: %+v", i, st.Left, want[i], st)
		}
	}
	r.restoreReplica()
}

func (r *accountsRun) nextID() byte {
	r.lastID++
	return r.lastID
}

// credit returns a command that credits n to the key, or resets it if n is 0.
func (r *accountsRun) credit(n budget.Credits) Command {
	return creditB(strconv.Itoa(int(r.nextID())), r.key, n)
}

// acquire asks for n credits of each limit in a new session, and sets the session in the result.
func (r *accountsRun) acquire(n budget.Credits, ttl time.Duration) Result {
	r.Helper()
	opened := r.must(sessionOn("b", r.key))
	request := &lease.Request{Session: opened.Session, Seq: 1, Revision: opened.Revision}
	for i := range opened.Limits {
		request.Asks = append(request.Asks, lease.Ask{Limit: i, Need: n, Want: n, TTL: ttl})
	}
	res := r.apply(Command{Acquire: request})[0]
	res.Session = opened.Session
	return res
}

// batch returns the first batch of a new session, which costs each key n credits of each limit.
func (r *accountsRun) batch(n budget.Credits, keys ...string) *direct.Batch {
	r.Helper()
	opened := r.must(Command{OpenSession: &OpenSession{Budget: "b", Parent: r.key != ""}})
	b := &direct.Batch{Sessions: []direct.Session{{ID: opened.Session, Revision: opened.Revision}},
		Serial: 1, TTL: time.Second}
	var cost []budget.Credits
	for range opened.Limits {
		cost = append(cost, n)
	}
	for _, key := range keys {
		b.Items = direct.AppendItem(b.Items, direct.Part{Key: key, Cost: cost})
	}
	return b
}

// decide decides a request of each key, and confirms the batch.
func (r *accountsRun) decide(n budget.Credits, keys ...string) []direct.Answer {
	r.Helper()
	b := r.batch(n, keys...)
	res := r.must(Command{Decide: b})
	r.must(Command{Decide: &direct.Batch{Sessions: b.Sessions, Floor: 2}})
	return answersIn(&res)
}

// reserve returns the ID of a new reservation of n credits.
func (r *accountsRun) reserve(n budget.Credits) byte {
	r.Helper()
	id := r.nextID()
	r.must(withKey(r.key, reserveOf(id, "b", n)))
	return id
}

// spend spends n credits by a direct decision.
func (r *accountsRun) spend(n budget.Credits) {
	r.Helper()
	if granted, retry := spendDirectly(r, n); !granted {
		r.Fatalf("%d credits are denied for %v", n, retry)
	}
}

// spendFunc tries to spend n credits. It returns the retry time of a denial.
type spendFunc func(r *accountsRun, n budget.Credits) (granted bool, retry time.Duration)

var spendFuncs = map[string]spendFunc{
	"lease": spendByLease, "decision": spendDirectly, "reservation": spendByReservation}

func spendByLease(r *accountsRun, n budget.Credits) (bool, time.Duration) {
	r.Helper()
	return r.verdict(r.acquire(n, time.Second))
}

func spendDirectly(r *accountsRun, n budget.Credits) (bool, time.Duration) {
	r.Helper()
	a := r.decide(n, r.key)[0]
	return a.Verdict == direct.Granted, a.Duration
}

func spendByReservation(r *accountsRun, n budget.Credits) (bool, time.Duration) {
	r.Helper()
	id := r.nextID()
	granted, retry := r.verdict(r.apply(withKey(r.key, reserveOf(id, "b", n)))[0])
	if granted {
		r.must(settleOf(id, n))
	}
	return granted, retry
}

func (r *accountsRun) verdict(res Result) (granted bool, retry time.Duration) {
	r.Helper()
	if res.Code == CodeDenied {
		return false, res.Denial.RetryAfter
	}
	if res.Code != CodeDone {
		r.Fatalf("got %s, want done or denied", show(res))
	}
	return true, 0
}

// limitKind is a kind of limit as a user chooses it, so aligned and first-hit windows have one.
type limitKind string

var limitKinds = []limitKind{"window", "aligned", "first-hit", "sliding", "bucket"}

// limit returns a limit of metric "m". An aligned one needs a period that the calendar has.
func (k limitKind) limit(amount budget.Credits, per time.Duration) budget.Limit {
	l := budget.Limit{Metric: "m", Kind: budget.KindWindow, Amount: amount, Per: per}
	switch k {
	case "aligned":
		l.Per, l.Align = 0, map[time.Duration]budget.Align{time.Minute: budget.AlignMinute,
			time.Hour: budget.AlignHour, oneDay: budget.AlignDay, 30 * oneDay: budget.AlignMonth}[per]
	case "first-hit":
		l.FirstHit = true
	case "bucket":
		l.Kind, l.Burst = budget.KindBucket, amount
	default:
		l.Kind = budget.Kind(k)
	}
	return l
}

// put returns the command that puts the keyed budget "b" with one limit.
func (k limitKind) put(amount budget.Credits, per time.Duration) Command {
	return keyed(put("b", k.limit(amount, per)))
}

func eachLimitKind(t *testing.T, test func(t *testing.T, kind limitKind)) {
	for _, kind := range limitKinds {
		t.Run(string(kind), func(t *testing.T) { test(t, kind) })
	}
}

func eachKindPair(t *testing.T, test func(t *testing.T, from, to limitKind)) {
	eachLimitKind(t, func(t *testing.T, from limitKind) {
		eachLimitKind(t, func(t *testing.T, to limitKind) { test(t, from, to) })
	})
}

func eachSpendFunc(t *testing.T, test func(t *testing.T, spend spendFunc)) {
	for name, spend := range spendFuncs {
		t.Run(name, func(t *testing.T) { test(t, spend) })
	}
}
