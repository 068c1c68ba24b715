package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"flag"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/codec"
	"github.com/leased-io/leased/trace"
)

// sampleDivisor shortens the randomized tests. Builds with the tag nightly run them in full. The
// race detector, which has nothing to find in a single goroutine, gets a smaller sample.
var sampleDivisor = 4

// sample returns how many of a full run's n cases to run.
func sample(n int) int { return max(1, n/sampleDivisor) }

func TestMain(m *testing.M) {
	if err := flag.Set("rapid.checks", strconv.Itoa(max(20, sample(100)))); err != nil {
		panic(err)
	}
	m.Run() // parses the command line, which takes precedence
}

// newState returns a state whose epoch 1 is open, after an entry with some commands.
func newState(commands ...Command) *State {
	s := New(nil)
	s.Apply(1, 1, Entry{Open: true})
	if len(commands) > 0 {
		s.applyAt(0, commands...)
	}
	return s
}

// forBothLedgers runs a test with the accounts of version 9, and with those of the latest version.
func forBothLedgers(t *testing.T, test func(t *testing.T, v Version)) {
	for _, v := range []Version{version9, LatestVersion} {
		t.Run(fmt.Sprint("version ", v), func(t *testing.T) { test(t, v) })
	}
}

// applyAt applies the next entry of the open epoch.
func (s *State) applyAt(stamp budget.Instant, commands ...Command) []Result {
	return s.Apply(s.index+1, s.term, Entry{Epoch: s.epoch, Stamp: stamp, Commands: commands})
}

// fsmOf returns an FSM that continues from a state.
func fsmOf(s *State) *FSM {
	f := NewFSM(nil)
	f.state = s
	f.publishLocked()
	return f
}

// fataler has the methods that *testing.T and *rapid.T share.
type fataler interface {
	Helper()
	Fatalf(format string, args ...any)
}

// replicas are two States that apply the same log. Before every entry, the second one is restored
// from a snapshot of the first. After every entry, both must agree in all that can be observed and
// hold every invariant, and the events must account for all grants and returns.
type replicas struct {
	a, b   *State
	events []trace.Event // of a, for the last entry
	ledger traceLedger
	index  uint64
	term   uint64
	log    strings.Builder // what TestOldLogsAreReplayed reads
}

func newReplicas() *replicas {
	r := &replicas{term: 1,
		ledger: traceLedger{map[uint64]map[string]budget.Credits{}, map[uint64]bool{},
			map[string]bool{}, map[string]bool{}}}
	r.a = New(func(e trace.Event) { r.events = append(r.events, e) })
	r.b = New(nil)
	return r
}

// openReplicas returns replicas with an open epoch.
func openReplicas(t fataler) *replicas {
	r := newReplicas()
	r.open(t)
	return r
}

// open opens an epoch in a new term.
func (r *replicas) open(t fataler) {
	t.Helper()
	r.term++
	r.apply(t, Entry{Open: true})
}

// at applies commands under the open epoch at an instant.
func (r *replicas) at(t fataler, stamp budget.Instant, commands ...Command) []Result {
	t.Helper()
	return r.apply(t, Entry{Epoch: r.a.Epoch(), Stamp: stamp, Commands: commands})
}

func (r *replicas) apply(t fataler, e Entry) []Result {
	t.Helper()
	r.b = restored(t, r.a, nil)
	r.index++
	r.events = r.events[:0]
	before := r.a.T()
	got := r.a.Apply(r.index, r.term, recoded(t, e))
	again := r.b.Apply(r.index, r.term, recoded(t, e))
	if g, w := encoded(t, got), encoded(t, again); !bytes.Equal(g, w) {
		t.Fatalf("replicas answer differently:\n%+v\n%+v", got, again)
	}
	if r.a.Digest() != r.b.Digest() || r.a.Hash() != r.b.Hash() {
		t.Fatalf("replicas differ after %+v: digests %s, %s; hashes %s, %s",
			e, r.a.Digest(), r.b.Digest(), r.a.Hash(), r.b.Hash())
	}
	if err := Check(r.a); err != nil {
		t.Fatalf("after %+v: %v", e, err)
	}
	if r.a.T() < before {
		t.Fatalf("T went back from %d to %d", before, r.a.T())
	}
	if first := r.events[0]; first.Kind != trace.KindEntry || first.Hash != r.a.Digest() {
		t.Fatalf("the first event is %+v, want the entry's, with the digest after it", first)
	}
	fmt.Fprintf(&r.log, "%d %d %x %s %s\n", r.index, r.term, encoded(t, e), r.a.Digest(), r.a.Hash())
	r.ledger.record(t, r.a, r.events)
	r.ledger.compare(t, r.a)
	return got
}

// restored returns the state that is restored from a snapshot of s.
func restored(t fataler, s *State, sink trace.Sink) *State {
	t.Helper()
	data := snapshotOf(t, s)
	back, err := Restore(bytes.NewReader(data), sink)
	if err != nil {
		t.Fatalf("restore: %v", err)
	}
	back.bounds, back.compaction = s.bounds, s.compaction
	if err := Check(back); err != nil {
		t.Fatalf("restore: %v", err)
	}
	if again := snapshotOf(t, back); !bytes.Equal(data, again) {
		t.Fatalf("a restored state has another snapshot:\n%x\n%x", data, again)
	}
	return back
}

func snapshotOf(t fataler, s *State) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := s.Snapshot(&b); err != nil {
		t.Fatalf("snapshot: %v", err)
	}
	return b.Bytes()
}

// recoded encodes and decodes e, as the log does.
func recoded(t fataler, e Entry) Entry {
	t.Helper()
	data, err := EncodeEntry(e)
	if err != nil {
		t.Fatalf("encode %+v: %v", e, err)
	}
	back, err := DecodeEntry(data)
	if err != nil {
		t.Fatalf("decode %+v: %v", e, err)
	}
	if again := encoded(t, back); !bytes.Equal(again, data) {
		t.Fatalf("%+v is encoded as %x, and decoded as %+v", e, data, back)
	}
	return back
}

func encoded(t fataler, v any) []byte {
	t.Helper()
	data, err := codec.Marshal(v)
	if err != nil {
		t.Fatalf("encode %+v: %v", v, err)
	}
	return data
}

// traceLedger keeps the accounts of current windows from events alone: what was granted less what
// was returned. Unlike the sessions, it never forgets a lease. It leaves out timed leases, which
// belong to no window: see TestTimedLeasesAgainstLedger.
type traceLedger struct {
	used  map[uint64]map[string]budget.Credits // limit -> key
	timed map[uint64]bool                      // by lease
	// owed has the keys with an overrun. They may use more, because no event tells of a repayment.
	owed map[string]bool
	// credited has the keys that an operator has credited.
	credited map[string]bool
}

func (g traceLedger) record(t fataler, s *State, events []trace.Event) {
	t.Helper()
	for _, e := range events {
		switch e.Kind {
		case trace.KindLimit:
			if e.Amount == 0 && e.Key == "" {
				delete(g.used, e.Limit)
			} else if g.used[e.Limit] == nil {
				g.used[e.Limit] = map[string]budget.Credits{}
			}
		case trace.KindOverrun:
			g.owed[e.Key] = true
		case trace.KindCredit:
			g.credited[e.Key] = true
		case trace.KindRoll:
			g.used[e.Limit] = map[string]budget.Credits{}
		case trace.KindGrant:
			if g.timed[e.Lease] = e.Timed; !e.Timed {
				g.used[e.Limit][e.Key] += budget.Credits(e.Amount)
			}
		case trace.KindCharge:
			if !e.Timed && e.Amount > 0 {
				g.used[e.Limit][e.Key] += budget.Credits(e.Amount)
			}
		case trace.KindUnused:
			if e.OK && g.used[e.Limit] != nil && !s.ledger.Limit(e.Limit).Spec().Timed() {
				g.used[e.Limit][e.Key] -= budget.Credits(e.Amount)
			}
		case trace.KindReturn:
			l := s.ledger.Limit(e.Limit)
			late := l != nil && l.Spec().TrailingWindows() > 0 && l.Window() > budget.Window(e.Window)
			if e.OK && g.used[e.Limit] != nil && !late && !g.timed[e.Lease] { // nor of a retired limit
				g.used[e.Limit][e.Key] -= budget.Credits(e.Amount)
			}
		}
	}
}

func (g traceLedger) compare(t fataler, s *State) {
	t.Helper()
	if len(g.used) != s.Counts().Limits {
		t.Fatalf("events tell of %d limits, there are %d", len(g.used), s.Counts().Limits)
	}
	for serial, keys := range g.used {
		if s.ledger.Limit(serial).Spec().Lasts() { // time frees its credits, and no event tells
			continue
		}
		if l := s.ledger.Limit(serial); !s.version.before10() && !s.Restoring() {
			// The account also counts debts, and the leases of the limits that it has replaced.
			for key, want := range keys {
				if got := l.Status(key, s.t).Used; got < want && !g.credited[key] && l.Spec().Independent() {
					t.Fatalf("limit %d key %q: events tell of %d used, the account of %d",
						serial, key, want, got)
				}
			}
			continue
		}
		accounts := tablesOf(s.ledger.Limit(serial))[0].accounts
		for key, want := range keys {
			if a := accounts[key]; a == nil || a.Used < want || a.Used > want && !g.owed[key] {
				t.Fatalf("limit %d key %q: events tell of %d used, the account is %+v",
					serial, key, want, a)
			}
		}
		for key, a := range accounts {
			if _, told := keys[key]; !told && a.Used != 0 && !g.owed[key] {
				t.Fatalf("limit %d key %q: %+v, and no event tells", serial, key, *a)
			}
		}
	}
}

// put returns the command that puts a budget without keys.
func put(name string, limits ...budget.Limit) Command {
	return Command{PutBudget: &PutBudget{Budget: budget.Budget{Name: name, Limits: limits}}}
}

// sessionOn returns the command that opens a session on a budget. The key may be empty.
func sessionOn(name, key string) Command {
	return Command{OpenSession: &OpenSession{Budget: name, Key: key}}
}

// backupID returns the name of a backup that has one digit throughout.
func backupID(digit byte) string { return strings.Repeat(string(digit), BackupIDLen) }

// hashBytes returns the Hash of the state that a snapshot is of.
func hashBytes(snapshot []byte) string {
	sum := sha256.Sum256(snapshot)
	return hex.EncodeToString(sum[:digestSize])
}
