package node

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/memnet"
)

// TestStartErrors: each says in one line what is wrong and what to change, and leaves nothing
// running or locked.
func TestStartErrors(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	busy := taken.Addr().String()
	running := localConfig(t, "running")
	startLocal(t, running)
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	other := localConfig(t, "other")
	startLocal(t, other).Kill()

	for _, tc := range []struct {
		name   string
		change func(*Config)
		want   []string
	}{
		{"API port", func(c *Config) { c.ListenAPI = busy }, []string{busy, "in use", "--listen"}},
		{"raft port", func(c *Config) { c.ListenRaft = busy },
			[]string{busy, "in use", "--raft-listen"}},
		{"gossip port", func(c *Config) { c.ListenGossip = busy },
			[]string{busy, "in use", "--gossip-listen"}},
		{"no such host", func(c *Config) { c.ListenAPI, c.Insecure = "192.0.2.1:0", true },
			[]string{"192.0.2.1:0", "--listen"}},
		{"no authentication", func(c *Config) { c.ListenHTTP = ":0" },
			[]string{`ListenHTTP is ":0"`, "set TLSDir", "set Insecure"}},
		{"directory in use", func(c *Config) { c.DataDir = running.DataDir },
			[]string{running.DataDir, "in use", "--data-dir"}},
		{"no directory", func(c *Config) { c.DataDir = filepath.Join(file, "below") },
			[]string{file, "--data-dir"}},
		{"another's directory", func(c *Config) { c.DataDir = other.DataDir },
			[]string{other.DataDir, `"other"`, `"n1"`, "--data-dir", "--id"}},
		{"trace directory", func(c *Config) { c.TraceDir = file }, []string{file, "trace directory"}},
		{"bad config", func(c *Config) { c.DataDir, c.DriftPPM = "", -1 },
			[]string{"DataDir", "DriftPPM"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			cfg := localConfig(t, "n1")
			tc.change(&cfg)
			n, err := Start(t.Context(), cfg)
			if err == nil {
				n.Kill()
				t.Fatal("started")
			}
			for _, part := range tc.want {
				if !strings.Contains(err.Error(), part) {
					t.Errorf("%q does not say %q", err, part)
				}
			}
			if tc.name != "bad config" && strings.Contains(err.Error(), "\n") {
				t.Errorf("%q takes several lines", err)
			}
		})
	}
}

func TestStartIsCancelled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if n, err := Start(ctx, localConfig(t, "n1")); err == nil {
		n.Kill()
		t.Fatal("started")
	}
}

// slowContext delays Start, which checks its context before each step.
type slowContext struct{ context.Context }

func (c slowContext) Err() error {
	time.Sleep(time.Minute) //nolint:forbidigo // virtual time in a synctest bubble
	return c.Context.Err()
}

// TestElectedDuringStart: Raft can elect a node before Start has initialized the components that an
// epoch needs. The node then opens its epoch when they are ready.
func TestElectedDuringStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		cfg.ID, cfg.BootstrapExpect = "n1", 1
		cfg.Logger = slog.New(slog.NewTextHandler(t.Output(), nil))
		store := raft.NewInmemStore()
		_, network := raft.NewInmemTransport("n1:raft")
		cfg.Seams = Seams{
			Stores:        &Stores{Logs: store, Stable: store, Snapshots: raft.NewInmemSnapshotStore()},
			RaftTransport: network,
			APIListener:   memnet.Listen(1 << 16),
		}
		n, err := Start(slowContext{t.Context()}, cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer n.Kill()
		synctest.Wait()
		if _, epoch := n.leadership.now(); epoch == 0 || n.rules() != fsm.LatestVersion {
			t.Errorf("got epoch %d at cluster version %d, want an open epoch at version %d",
				epoch, n.rules(), fsm.LatestVersion)
		}
	})
}

// TestListenerFails: a node that can no longer serve ends by itself, and says why.
func TestListenerFails(t *testing.T) {
	n := startLocal(t, localConfig(t, "n1"))
	if n.Err() != nil {
		t.Errorf("a running node has failed: %v", n.Err())
	}
	if err := n.apiListener.Close(); err != nil {
		t.Fatal(err)
	}
	<-n.Done()
	if n.Err() == nil || !strings.Contains(n.Err().Error(), n.APIAddr()) {
		t.Errorf("got %v, want an error that names %s", n.Err(), n.APIAddr())
	}
}
