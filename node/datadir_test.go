package node

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leased-io/leased/node/internal/raftio"
)

func TestDiskName(t *testing.T) {
	path := filepath.Join(t.TempDir(), "disk-id")
	name, err := keepDiskName(path)
	if err != nil || len(name) != raftio.DiskLen {
		t.Fatalf("got %q, %v", name, err)
	}
	if again, err := keepDiskName(path); err != nil || again != name {
		t.Errorf("again: got %q, %v, want %q", again, err, name)
	}
	if err := os.WriteFile(path, []byte("a@b\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := keepDiskName(path); err == nil || !strings.Contains(err.Error(), "is not a disk id") {
		t.Errorf("damaged: got %v", err)
	}
}

// TestAdviceKeepsTheDirectory: whatever was wrong with a member's directory, its operator was told
// to choose another one, with which it was refused.
func TestAdviceKeepsTheDirectory(t *testing.T) {
	dir := t.TempDir()
	if advice := adviceFor(dir, os.ErrInvalid); !strings.Contains(advice, flagDataDir) {
		t.Errorf("of a new directory: got %q", advice)
	}
	if err := os.WriteFile(filepath.Join(dir, idFile), []byte("n1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for err, want := range map[error]string{os.ErrInvalid: "", syscall.EACCES: "chown",
		syscall.EROFS: "read-only", syscall.ENOSPC: "free some space"} {
		advice := adviceFor(dir, &os.PathError{Op: "open", Path: dir, Err: err})
		if !strings.Contains(advice, want) || strings.Contains(advice, flagDataDir) {
			t.Errorf("%v: got %q", err, advice)
		}
	}
}

// TestEmptiedDiskTakesNoPart: a member that comes back on an empty data directory under its id is
// no member: it would vote without knowing what it has acknowledged. Removed, it may join anew.
func TestEmptiedDiskTakesNoPart(t *testing.T) {
	warned := make(chan string, 16)
	configs, nodes := map[string]Config{}, map[string]*Node{}
	var join []string
	for _, id := range []string{"n1", "n2", "n3"} {
		cfg := localConfig(t, id)
		cfg.ListenGossip, cfg.BootstrapExpect, cfg.Join = "127.0.0.1:0", 3, join
		cfg.Logger = slog.New(slog.NewTextHandler(noPartWriter(warned), nil))
		configs[id], nodes[id] = cfg, startLocal(t, cfg)
		join = append(join, nodes[id].GossipAddr())
	}
	var leader *Node
	eventually(t, realPatience, "a leader", func() bool {
		for _, n := range nodes {
			if n.IsLeader() {
				leader = n
			}
		}
		return leader != nil
	})
	for id, n := range nodes {
		if n != leader {
			n.Kill()
			if err := os.RemoveAll(configs[id].DataDir); err != nil {
				t.Fatal(err)
			}
			cfg := configs[id]
			cfg.BootstrapExpect, cfg.Join = 0, join
			nodes[id] = startLocal(t, cfg)
			break
		}
	}
	select {
	case <-warned:
	case <-time.After(realPatience):
		t.Fatal("nobody says that the member lost its disk")
	}
	ctx, cancel := context.WithTimeout(t.Context(), realPatience)
	defer cancel()
	for id, n := range nodes {
		if n.raft.LastIndex() > 0 {
			continue
		}
		if n.raft.Stats()["num_peers"] != "0" {
			t.Errorf("%s, on an empty disk, has heard of the cluster: %v", id, n.raft.Stats())
		}
		for err := errors.New(""); err != nil && ctx.Err() == nil; {
			_, err = service{leader}.RemoveMember(ctx, id)
		}
	}
	if ctx.Err() != nil {
		t.Error("it cannot be removed")
	}
}

// noPartWriter passes on the warnings of members that lost their disks.
type noPartWriter chan<- string

func (w noPartWriter) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "has another data directory") {
		select {
		case w <- string(line):
		default: // one is enough
		}
	}
	return len(line), nil
}
