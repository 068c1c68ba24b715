package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// logOf returns the arguments of FSM.Apply for an entry.
func logOf(t testing.TB, index, term uint64, e Entry) (uint64, uint64, []byte) {
	t.Helper()
	data, err := EncodeEntry(e)
	if err != nil {
		t.Fatal(err)
	}
	return index, term, data
}

func TestFSMApply(t *testing.T) {
	f := NewFSM(nil)
	got := f.Apply(logOf(t, 3, 2, Entry{Open: true}))
	if got.Epoch != 2 || got.Index != 3 || got.T != 0 || len(got.Results) != 0 {
		t.Errorf("got %+v, want epoch 2 at index 3", got)
	}
	got = f.Apply(logOf(t, 4, 2, Entry{Epoch: 2, Stamp: 7, Commands: []Command{{}}}))
	if got.T != 7 || got.Index != 4 || len(got.Results) != 1 || got.Results[0].Code != CodeInvalid {
		t.Errorf("got %+v, want T 7 at index 4 and one invalid command", got)
	}
	f.View(func(s *State) {
		if s.T() != 7 || s.Index() != 4 {
			t.Errorf("View: got T %d index %d, want 7, 4", s.T(), s.Index())
		}
	})
}

func TestFSMStopsAtWhatItCannotDecode(t *testing.T) {
	f := NewFSM(nil)
	got := f.Apply(9, 4, []byte{0xff})
	want := "fsm: log entry 9 of term 4 cannot be read"
	if got.Err == nil || !strings.HasPrefix(got.Err.Error(), want) {
		t.Errorf("got %+v", got)
	}
	stopped(t, f, got.Err)
}

func TestFSMSnapshotAndRestore(t *testing.T) {
	var events []trace.Event
	sink := func(e trace.Event) { events = append(events, e) }
	f := NewFSM(sink)
	f.Apply(logOf(t, 1, 2, Entry{Open: true}))
	f.Apply(logOf(t, 2, 2, Entry{Epoch: 2, Stamp: 5, Commands: []Command{
		put("b", budget.Limit{Metric: "m", Amount: 1, Per: budget.MinPer})}}))
	snap, err := f.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	var hash string
	f.View(func(s *State) { hash = s.Hash() })
	want := trace.Event{Kind: trace.KindState, Index: 2, Hash: hash}
	if got := events[len(events)-1]; got != want {
		t.Errorf("Snapshot: got event %+v, want %+v", got, want)
	}
	// What Write encodes does not have an entry that came after Snapshot.
	f.Apply(logOf(t, 3, 2, Entry{Epoch: 2, Stamp: 9}))
	var b bytes.Buffer
	if err := snap.Write(&b); err != nil {
		t.Fatal(err)
	}

	events = nil
	g := NewFSM(sink)
	if err := g.Restore(bytes.NewReader(b.Bytes())); err != nil {
		t.Fatal(err)
	}
	want = trace.Event{Kind: trace.KindRestore, Index: 2, Hash: hash, T: 5, Epoch: 2}
	if len(events) != 1 || events[0] != want {
		t.Errorf("Restore: got events %+v, want %+v", events, want)
	}
	if err := g.Restore(bytes.NewReader(b.Bytes()[1:])); !errors.Is(err, ErrSnapshot) {
		t.Errorf("Restore of garbage: got %v, want ErrSnapshot", err)
	}
	g.View(func(s *State) {
		if s.Hash() != hash {
			t.Errorf("the state is not as it was: got %s, want %s", s.Hash(), hash)
		}
	})
	g.Apply(logOf(t, 3, 2, Entry{Epoch: 2, Stamp: 9}))
	f.View(func(s *State) {
		g.View(func(r *State) {
			if s.Hash() != r.Hash() || s.Digest() != r.Digest() {
				t.Errorf("the restored state goes on differently")
			}
		})
	})

	if err := snap.Write(&errWriter{n: 3}); !errors.Is(err, errDisk) {
		t.Errorf("Write to a full disk: got %v, want %v", err, errDisk)
	}
}

// TestFSMViewsConcurrently lets the race detector watch views, entries and snapshots at the same
// time.
func TestFSMViewsConcurrently(t *testing.T) {
	f := NewFSM(nil)
	f.Apply(logOf(t, 1, 1, Entry{Open: true}))
	stop := make(chan struct{})
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() {
			var last uint64
			for {
				select {
				case <-stop:
					return
				default:
				}
				f.View(func(s *State) {
					if s.Index() < last {
						t.Errorf("the index went back from %d to %d", last, s.Index())
					}
					last = s.Index()
					s.Budgets(s.T())
				})
			}
		})
	}
	for i := uint64(2); i < 300; i++ {
		f.Apply(logOf(t, i, 1, Entry{Epoch: 1, Stamp: budget.Instant(i), Commands: []Command{
			put("b", budget.Limit{Metric: "m", Amount: budget.Credits(i), Per: budget.MinPer}),
			{OpenSession: &OpenSession{Budget: "b"}},
			{Acquire: &lease.Request{Session: 1 + lease.SessionID(i/2), Seq: i, Revision: i - 1,
				Asks: []lease.Ask{{Want: 1}}}}}}))
		if i%100 == 0 {
			var hash string
			f.View(func(s *State) { hash = s.Hash() })
			snap, err := f.Snapshot()
			if err != nil {
				t.Fatal(err)
			}
			wg.Go(func() {
				var b bytes.Buffer
				if err := snap.Write(&b); err != nil {
					t.Error(err)
				}
				if got := hashBytes(b.Bytes()); got != hash {
					t.Errorf("a snapshot hashes to %s, and the state did to %s", got, hash)
				}
			})
		}
	}
	close(stop)
	wg.Wait()
}

func TestSnapshotWithoutEntries(t *testing.T) {
	f := NewFSM(nil)
	digest := func() (all string) {
		f.View(func(s *State) { all = s.Hash() + s.Digest() })
		return all
	}
	before := digest()
	snap, err := f.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := snap.Write(&b); err != nil {
		t.Fatal(err)
	}
	if err := f.Restore(&b); err != nil || digest() != before {
		t.Errorf("restored from a state without entries: %v", err)
	}
}

// stopped fails the test unless f has stopped with err, and stays as it is whatever raft calls
// next.
func stopped(t *testing.T, f *FSM, err error) {
	t.Helper()
	select {
	case <-f.Stopped():
	default:
		t.Error("Stopped is still open")
	}
	before := f.state.Hash()
	got := f.Apply(logOf(t, 1000, 1000, Entry{Open: true}))
	if !errors.Is(got.Err, err) || got.Results != nil || got.Index != 0 {
		t.Errorf("a later entry: got %+v, want %v alone", got, err)
	}
	if _, got := f.Snapshot(); !errors.Is(got, err) {
		t.Errorf("Snapshot: got %v, want %v", got, err)
	}
	good := snapshotOf(t, New(nil))
	if got := f.Restore(bytes.NewReader(good)); !errors.Is(got, err) {
		t.Errorf("Restore: got %v, want %v", got, err)
	}
	if !errors.Is(f.Err(), err) || f.state.Hash() != before {
		t.Errorf("got %v and hash %s, want %v and %s", f.Err(), f.state.Hash(), err, before)
	}
}

// TestNewerLogStops: an entry that raises the version beyond what this binary knows has no effect,
// and neither has any entry after it. The error names both versions and says what to do.
func TestNewerLogStops(t *testing.T) {
	var events []trace.Event
	f := NewFSM(func(e trace.Event) { events = append(events, e) })
	f.Apply(logOf(t, 1, 1, Entry{Open: true}))
	stale := f.Apply(logOf(t, 2, 1, Entry{Epoch: 9, Commands: []Command{upgradeTo(7)}}))
	if stale.Err != nil || stale.Results[0].Code != CodeStaleEpoch {
		t.Fatalf("got %+v of another epoch, want stale_epoch", stale)
	}
	f.Apply(logOf(t, 3, 1, Entry{Epoch: 1, Commands: []Command{upgradeTo(LatestVersion)}}))
	told := len(events)
	got := f.Apply(logOf(t, 4, 1, Entry{Epoch: 1, Stamp: 5, Commands: []Command{
		put("b"), upgradeTo(LatestVersion + 1)}}))
	want := fmt.Sprintf("fsm: written by a newer release: log entry 4 needs version %d of the state "+
		"machine's rules, and this binary knows versions up to %d; start this node with the release "+
		"that the other members run", LatestVersion+1, LatestVersion)
	if !errors.Is(got.Err, ErrNewer) || got.Err.Error() != want {
		t.Errorf("got %v, want %s", got.Err, want)
	}
	if f.state.Index() != 3 || f.state.T() != 0 {
		t.Errorf("the state is at index %d, T %d: the entry had an effect", f.state.Index(), f.state.T())
	}
	stopped(t, f, got.Err)
	if len(events) != told {
		t.Errorf("got events %+v of entries without effect", events[told:])
	}
}

// TestNewerSnapshotStops: a snapshot of a later version stops the state machine as well, whatever
// else is new in it.
func TestNewerSnapshotStops(t *testing.T) {
	head := header{Form: snapshotFormat, Version: SnapshotVersion, Index: 77, Rules: LatestVersion + 1}
	type later struct {
		header
		More string `cbor:"99,keyasint"`
	}
	for name, data := range map[string][]byte{
		"with known fields": encoded(t, head),
		"with a new field":  append(encoded(t, later{head, "new"}), 0xff),
	} {
		f := NewFSM(nil)
		err := f.Restore(bytes.NewReader(data))
		want := "the snapshot of log entry 77 needs"
		if !errors.Is(err, ErrNewer) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want ErrNewer", name, err)
		}
		stopped(t, f, err)
	}
}
