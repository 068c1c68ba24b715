package node

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/node/internal/raftio"
)

// damagedBudget is a name that tests find in the log's files.
const damagedBudget = "to-be-damaged"

// flipBudgetName changes a bit of damagedBudget in place, and returns the file that holds it.
func flipBudgetName(t *testing.T, cfg Config) string {
	t.Helper()
	path := filepath.Join(cfg.DataDir, "raft.db")
	if cfg.LogStore == LogStoreWAL {
		path = filepath.Join(cfg.DataDir, "wal", "00000000000000000001-0000000000000000.wal")
	}
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, 1<<20))
	for at := range data {
		if bytes.HasPrefix(data[at:], []byte(damagedBudget)) && err == nil {
			_, err = file.WriteAt([]byte{data[at] ^ 1}, int64(at))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func wantError(t *testing.T, what string, err error, words ...string) {
	t.Helper()
	for _, want := range words {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", what, err, want)
		}
	}
}

func startError(t *testing.T, cfg Config) error {
	t.Helper()
	n, err := Start(t.Context(), cfg)
	if err == nil {
		n.Kill()
	}
	return err
}

// TestDamagedLogStopsTheNode: a flipped bit changed a committed command unnoticed.
func TestDamagedLogStopsTheNode(t *testing.T) {
	for _, store := range logStores {
		t.Run(store, func(t *testing.T) {
			cfg := localConfig(t, "n1")
			cfg.LogStore = store
			n := startLocal(t, cfg)
			clientOf(t, n).put(damagedBudget, 100)
			last := n.raft.LastIndex()
			n.Kill()

			n = startLocal(t, cfg)
			clientOf(t, n).used(damagedBudget) // the log is replayed, and not cached
			path := flipBudgetName(t, cfg)
			var err error
			for i := uint64(1); i <= last && err == nil; i++ { // as for a follower that is behind
				err = n.data.Logs.GetLog(i, &raft.Log{})
			}
			if _, is := errors.AsType[*raftio.DamageError](err); !is {
				t.Fatalf("got %v from reading the log, want damage", err)
			}
			<-n.Done()
			wantError(t, "running", n.Err(), path, "checksum", standaloneRemedy)
			wantError(t, "restart", startError(t, cfg), path, standaloneRemedy)
			_, err = SalvageState(cfg.DataDir, io.Discard)
			wantError(t, "backup", err, path, "earlier backup")
		})
	}
}

// TestNodeWithoutItsLog: a member whose raft.db was deleted started with an empty log, and voted
// for a member that lacked committed entries.
func TestNodeWithoutItsLog(t *testing.T) { eachLogStore(t, testNodeWithoutItsLog) }

func testNodeWithoutItsLog(t *testing.T, store string) {
	cfg := localConfig(t, "n1")
	cfg.LogStore = store
	n := startLocal(t, cfg)
	clientOf(t, n).put("b", 100)
	n.Kill()
	path := filepath.Join(cfg.DataDir, "raft.db")
	starts, err := os.ReadFile(filepath.Join(cfg.DataDir, startsFile))
	if err = errors.Join(err, os.Remove(path)); err != nil {
		t.Fatal(err)
	}
	wantError(t, "without replicas", startError(t, cfg), path+" is missing", standaloneRemedy)
	if err := os.WriteFile(filepath.Join(cfg.DataDir, knownFile), []byte("[]"), 0o600); err != nil {
		t.Fatal(err)
	}
	wantError(t, "first node of a cluster", startError(t, cfg), raftio.ClusterRemedy, "--join")
	cfg.BootstrapExpect, cfg.ListenGossip, cfg.Join = 0, "127.0.0.1:0", []string{n.APIAddr()}
	wantError(t, "member", startError(t, cfg), path+" is missing", raftio.ClusterRemedy)
	if after, _ := os.ReadFile(filepath.Join(cfg.DataDir, startsFile)); !bytes.Equal(after, starts) {
		t.Errorf("refused starts were counted: got %q, want %q", after, starts)
	}
}

// TestYoungNodeWithoutItsWAL: a node that had not saved its cluster id yet, and had lost its WAL
// and log-state, started with BoltDB and never served.
func TestYoungNodeWithoutItsWAL(t *testing.T) {
	cfg := localConfig(t, "n1")
	cfg.LogStore = LogStoreWAL
	n := startLocal(t, cfg)
	clientOf(t, n).put("b", 100)
	n.Kill()
	for _, name := range []string{"wal", "log-state", clusterFile} {
		if err := os.RemoveAll(filepath.Join(cfg.DataDir, name)); err != nil {
			t.Fatal(err)
		}
	}
	for _, cfg.LogStore = range []string{LogStoreWAL, LogStoreBolt, ""} {
		wantError(t, "log store "+cfg.LogStore, startError(t, cfg),
			filepath.Join(cfg.DataDir, "wal")+" is missing", standaloneRemedy, "--resume-usage")
	}
}
