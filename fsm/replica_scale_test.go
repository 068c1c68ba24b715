package fsm

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// manyAccounts is the size that is promised, and fewAccounts the one that it is compared with.
const (
	manyAccounts  = 1_000_000
	fewAccounts   = 1000
	scaleSessions = 10_000
	scaleGrants   = 64 // in one entry
)

// scaleKinds has a limit of each kind whose accounts are measured.
var scaleKinds = []budget.Limit{
	{Metric: "m", Kind: budget.KindWindow, Amount: 100, Per: time.Hour},
	{Metric: "m", Kind: budget.KindSliding, Amount: 100, Per: 10 * time.Hour, Slots: 10},
	{Metric: "m", Kind: budget.KindBucket, Amount: 100, Per: 16 * time.Hour, Burst: 100},
	{Metric: "m", Kind: budget.KindSlots, Amount: 100, Per: 5 * time.Minute},
}

// tenants returns a state with n accounts in current windows, of which all sessions are closed.
func tenants(tb testing.TB, n int, limit budget.Limit) *State {
	tb.Helper()
	s := newState(upgradeTo(LatestVersion), keyed(put("b", limit)))
	for i := range n {
		s.visit(tb, fmt.Sprintf("tenant-%08d", i*7919%n)) // in a mixed order
	}
	if got := s.Counts(); got.Accounts != n || got.Sessions != 0 {
		tb.Fatalf("got %+v, want %d accounts", got, n)
	}
	return s
}

// visit charges one credit to key, by a session that it opens and closes.
func (s *State) visit(tb testing.TB, key string) {
	session := s.last.Session + 1
	c := ask(session, 1, 1, 1)
	c.Acquire.Asks[0].TTL = time.Second
	got := s.applyAt(s.t, Command{OpenSession: &OpenSession{Budget: "b", Key: key, Client: 1}},
		c, Command{Return: &Return{Session: session, Close: true}})
	if got[1].Code != CodeDone || got[2].Code != CodeDone {
		tb.Fatalf("key %s: got %+v", key, got)
	}
}

// scaled is a state with n accounts, and 10,000 sessions that are spread over them.
type scaled struct {
	s        *State
	r        *rand.Rand
	requests []*lease.Request // the next request of each session
}

func newScaled(tb testing.TB, n int) *scaled {
	limit := scaleKinds[0]
	limit.Amount = budget.MaxAmount
	w := &scaled{s: tenants(tb, n, limit), r: rand.New(rand.NewPCG(1, 2))}
	for i := range scaleSessions {
		key := fmt.Sprintf("tenant-%08d", i*(n/1000)%n+i/1000%n)
		got := w.s.applyAt(w.s.t, sessionOn("b", key))
		w.requests = append(w.requests, &lease.Request{Session: got[0].Session, Revision: 1,
			Asks: []lease.Ask{{Need: 1, Want: 1}}})
	}
	return w
}

// grants lets 64 sessions renew their leases, as most entries do. It returns how long the entry
// took to apply.
func (w *scaled) grants(tb testing.TB, f *FSM, commands []Command) time.Duration {
	for i := range commands {
		request := w.requests[w.r.IntN(len(w.requests))]
		request.Seq++
		commands[i].Acquire = request
	}
	index, term, data := logOf(tb, w.s.index+1, 1, Entry{Epoch: 1, Stamp: w.s.t, Commands: commands})
	start := time.Now()
	applied := f.Apply(index, term, data)
	took := time.Since(start)
	for i, r := range applied.Results {
		if r.Code != CodeDone {
			tb.Fatalf("got %+v", r)
		}
		g := r.Grants[0]
		commands[i].Acquire.Returns = []lease.Return{
			{Lease: g.Lease, Window: g.Window, Amount: g.Amount}}
	}
	return took
}

// BenchmarkScale measures the time of raft's goroutine with a thousand and with a million accounts,
// and 10,000 sessions: for entries of 64 grants to these sessions, and for visits, which are three
// commands on any account.
func BenchmarkScale(b *testing.B) {
	for _, n := range []int{fewAccounts, manyAccounts} {
		w := newScaled(b, n)
		b.Run(fmt.Sprintf("accounts=%d/grant", n), func(b *testing.B) {
			commands, f := make([]Command, scaleGrants), fsmOf(w.s)
			took := time.Duration(0)
			for b.Loop() {
				took += w.grants(b, f, commands)
			}
			b.ReportMetric(float64(took.Nanoseconds())/float64(b.N*scaleGrants), "ns/grant")
		})
		b.Run(fmt.Sprintf("accounts=%d/visit", n), func(b *testing.B) {
			for b.Loop() {
				w.s.visit(b, fmt.Sprintf("tenant-%08d", w.r.IntN(n)))
			}
		})
	}
}

// BenchmarkScalePause applies entries of 64 visits to any of a million accounts, while snapshots
// are written one after the other. It reports how long an entry waits at most, and how long one in
// a hundred waits, and the same without snapshots.
func BenchmarkScalePause(b *testing.B) {
	w := newScaled(b, manyAccounts)
	f := fsmOf(w.s)
	for _, snapshots := range []bool{false, true} {
		b.Run(fmt.Sprintf("snapshot=%t", snapshots), func(b *testing.B) {
			var took []time.Duration
			for b.Loop() {
				took = append(took, pauses(b, f, w, snapshots)...)
			}
			slices.Sort(took)
			b.ReportMetric(float64(took[len(took)-1].Nanoseconds()), "max-pause-ns")
			b.ReportMetric(float64(took[len(took)*99/100].Nanoseconds()), "p99-ns")
			b.ReportMetric(float64(took[len(took)/2].Nanoseconds()), "p50-ns")
		})
	}
}

// pauses returns how long each call of the state machine kept raft's goroutine, during one second
// of entries and until a snapshot that was begun in it is written.
func pauses(b *testing.B, f *FSM, w *scaled, snapshot bool) (took []time.Duration) {
	var written sync.WaitGroup
	done := make(chan struct{})
	timed := func(call func()) {
		start := time.Now()
		call()
		took = append(took, time.Since(start))
	}
	if snapshot {
		timed(func() {
			image, err := f.Snapshot()
			if err != nil {
				b.Fatal(err)
			}
			written.Go(func() {
				defer close(done)
				start := time.Now()
				if err := image.Write(io.Discard); err != nil {
					b.Error(err)
				}
				b.ReportMetric(time.Since(start).Seconds(), "write-s")
			})
		})
	} else {
		close(done)
	}
	for begin := time.Now(); ; {
		select {
		case <-done:
			if time.Since(begin) > time.Second {
				written.Wait()
				return took
			}
		default:
		}
		index, term, data := logOf(b, w.s.index+1, 1, w.visits())
		timed(func() { f.Apply(index, term, data) })
	}
}

// visits returns an entry of 64 visits to any accounts.
func (w *scaled) visits() Entry {
	e := Entry{Epoch: 1, Stamp: w.s.t}
	for i := range scaleGrants {
		id := w.s.last.Session + 1 + lease.SessionID(i)
		key := fmt.Sprintf("tenant-%08d", w.r.IntN(manyAccounts))
		e.Commands = append(e.Commands, sessionOn("b", key),
			ask(id, 1, 1, 1), Command{Return: &Return{Session: id, Close: true}})
	}
	return e
}

// BenchmarkScaleRestore reads a million accounts and 10,000 sessions.
func BenchmarkScaleRestore(b *testing.B) {
	data := snapshotOf(b, newScaled(b, manyAccounts).s)
	b.SetBytes(int64(len(data)))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := Restore(bytes.NewReader(data), nil); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(b.Elapsed().Seconds()/float64(b.N), "s/restore")
}

// BenchmarkScaleSteps measures the entries whose time could grow with a million accounts or 10,000
// sessions, once each, and the time to freeze the state.
func BenchmarkScaleSteps(b *testing.B) {
	data := snapshotOf(b, newScaled(b, manyAccounts).s)
	took := map[string]time.Duration{}
	for b.Loop() {
		s, err := Restore(bytes.NewReader(data), nil)
		if err != nil {
			b.Fatal(err)
		}
		timed := func(what string, step func()) {
			start := time.Now()
			step()
			took[what] = max(took[what], time.Since(start))
		}
		entry := func(what string, t budget.Instant, c Command) {
			timed(what, func() {
				if got := s.applyAt(t, c)[0]; got.Code != CodeDone {
					b.Fatalf("%s: got %+v", what, got)
				}
			})
		}
		timed("freeze-ns", func() { s.Freeze() })
		timed("status-ns", func() { s.Budgets(s.t) })
		entry("set-limit-ns", s.t, Command{SetLimit: &SetLimit{Budget: "b", Metric: "m", Amount: 9}})
		smaller := scaleKinds[0]
		smaller.Amount = 10
		entry("put-budget-ns", s.t, keyed(put("b", smaller)))
		open := sessionOn("b", "k")
		for range (s.Counts().Sessions + maxExpired - 1) / maxExpired {
			entry("expire-ns", s.t.Add(SessionTTL), open)
		}
		entry("roll-ns", s.t.Add(time.Hour), open)
		entry("delete-ns", s.t, Command{DeleteBudget: &DeleteBudget{Name: "b"}})
	}
	for what, d := range took {
		b.ReportMetric(float64(d.Nanoseconds()), what)
	}
}
