package node

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/node/internal/raftio"
	"github.com/leased-io/leased/transport"
	"github.com/leased-io/leased/transport/wire"
)

// logStores has every value of Config.LogStore that names a store.
var logStores = []string{LogStoreBolt, LogStoreWAL}

// eachLogStore runs a test with each log store.
func eachLogStore(t *testing.T, test func(t *testing.T, store string)) {
	t.Helper()
	for _, store := range logStores {
		t.Run(store, func(t *testing.T) { test(t, store) })
	}
}

// TestADirectoryKeepsItsLogStore: a node that starts again without naming its store finds what it
// had. With the other store it does not start, which its directory survives.
func TestADirectoryKeepsItsLogStore(t *testing.T) {
	for has, other := range map[string]string{
		LogStoreBolt: LogStoreWAL, LogStoreWAL: LogStoreBolt,
	} {
		t.Run(has, func(t *testing.T) {
			cfg := localConfig(t, "") // the directory keeps the generated id
			cfg.LogStore = has
			n := startLocal(t, cfg)
			c := clientOf(t, n)
			c.put("b", 100)
			s := c.open("b")
			before := c.acquire(s, 1, 10)
			n.Kill()

			cfg.LogStore = other
			if n, err := Start(t.Context(), cfg); err == nil {
				n.Kill()
				t.Fatal("started with the other store")
			} else if !strings.Contains(err.Error(), "--log-store="+has) ||
				!strings.Contains(err.Error(), cfg.DataDir) {
				t.Errorf("%q does not name the directory and --log-store=%s", err, has)
			}
			wantError(t, "verify", VerifyDataDir(cfg), cfg.DataDir, "--log-store="+has)
			cfg.LogStore = DefaultConfig().LogStore
			restarted := startLocal(t, cfg)
			c = clientOf(t, restarted)
			again := c.acquire(s, 1, 10)
			if len(again.GetGrants()) != 1 ||
				again.GetGrants()[0].GetLease() != before.GetGrants()[0].GetLease() {
				t.Errorf("got %v after the restart, want what was granted: %v", again, before)
			}
			if used := c.used("b"); used != 10 || restarted.ID() != n.ID() {
				t.Errorf("node %s has used %d, want node %s and 10", restarted.ID(), used, n.ID())
			}
			if err := restarted.Stop(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestALogThatEndsBeforeItsSnapshot: as after a crash while a snapshot took the log's place.
func TestALogThatEndsBeforeItsSnapshot(t *testing.T) {
	dir := t.TempDir()
	open := func() *dataDir {
		s, err := openDataDir(Config{DataDir: dir, ID: "n1", LogStore: LogStoreWAL},
			hclog.NewNullLogger())
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	s := open()
	if err := s.Stable.SetUint64([]byte("CurrentTerm"), 1); err != nil {
		t.Fatal(err)
	}
	for i := range uint64(5) {
		if err := s.Logs.StoreLog(&raft.Log{Index: i + 1, Term: 1}); err != nil {
			t.Fatal(err)
		}
	}
	_, network := raft.NewInmemTransport("")
	sink, err := s.Snapshots.Create(1, 10, 1, raft.Configuration{}, 1, network)
	if err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	for want := range uint64(2) { // also when it was emptied already
		if err := s.close(); err != nil {
			t.Fatal(err)
		}
		s = open()
		if last, err := s.Logs.LastIndex(); err != nil || last != 11*want {
			t.Fatalf("the log ends at %d, %v, want %d", last, err, 11*want)
		}
		if err := s.Logs.StoreLog(&raft.Log{Index: 11 + want, Term: 1}); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.close(); err != nil {
		t.Fatal(err)
	}
	if found, _ := filepath.Glob(filepath.Join(dir, "wal", "*")); len(found) == 0 {
		t.Error("there is no log where it belongs")
	}
}

// TestOversizedEntryIsNotProposed: entries are filled by the number of commands, so many large ones
// could exceed what a write-ahead log reads. Their callers must be told to retry.
func TestOversizedEntryIsNotProposed(t *testing.T) {
	large := fsm.Command{Decide: &direct.Batch{Items: make([]byte, wire.MaxRequest)}}
	entry := fsm.Entry{
		Commands: slices.Repeat([]fsm.Command{large}, raftio.MaxEntryBytes/wire.MaxRequest+1),
	}
	if _, err := (&committer{}).append(entry); !errors.Is(err, transport.ErrOverloaded) {
		t.Errorf("got %v, want %v", err, transport.ErrOverloaded)
	}
}
