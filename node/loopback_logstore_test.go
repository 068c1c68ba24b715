//go:build integration

package node

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leased-io/leased/transport/leasedv1"
)

// TestSwitchLogStore follows docs/operations/deployment.md: each node in turn is removed, and joins
// again with an empty directory and the other store. A client acquires credits all the time, and
// none of them is lost or charged twice. Snapshots are frequent, so that a new store begins after
// one.
func TestSwitchLogStore(t *testing.T) {
	for from, to := range map[string]string{LogStoreBolt: LogStoreWAL, LogStoreWAL: LogStoreBolt} {
		t.Run(from+" to "+to, func(t *testing.T) {
			c := startLoopback(t, func(cfg *Config) {
				cfg.LogStore, cfg.TrailingLogs = from, MinTrailingLogs
				cfg.SnapshotInterval, cfg.SnapshotThreshold = 100*time.Millisecond, 64
			})
			ids := c.Running()
			var clients []client // a node keeps its addresses
			for _, id := range ids {
				clients = append(clients, clientOf(t, c.Node(id)))
			}
			clients[0].put("b", 1<<40)
			granted, stop := acquireContinuously(t, clients)
			defer stop()
			for _, id := range ids {
				goal := granted.Load() + MinTrailingLogs
				eventually(t, realPatience, "grants", func() bool { return granted.Load() >= goal })
				retry(t, func() (bool, error) {
					return service{c.Node(c.Leader())}.RemoveMember(t.Context(), id)
				})
				c.Stop(id)
				if err := os.Rename(c.DataDir(id), c.DataDir(id)+".old"); err != nil {
					t.Fatal(err)
				}
				c.startWith(id, func(cfg *Config) { cfg.LogStore, cfg.BootstrapExpect = to, 0 })
				c.WaitReady()
			}
			stop()
			for _, id := range ids {
				c.Kill(id)
			}
			for _, id := range ids {
				c.startWith(id, func(cfg *Config) { cfg.LogStore = "" })
				if _, err := os.Stat(filepath.Join(c.DataDir(id), "wal")); (err == nil) != (to == LogStoreWAL) {
					t.Errorf("%s does not have its log in %s", id, to)
				}
			}
			if got := clientOf(t, c.Node(c.Leader())).used("b"); got != granted.Load() {
				t.Errorf("used: got %d, want the %d credits that were granted", got, granted.Load())
			}
		})
	}
}

// acquireContinuously acquires one credit after another, and repeats a failed request at the next
// node. stop returns once the last request has been answered.
func acquireContinuously(t *testing.T, clients []client) (granted *atomic.Int64, stop func()) {
	t.Helper()
	session, granted := clients[0].open("b"), &atomic.Int64{}
	var stopping atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		tick := time.NewTicker(2 * time.Millisecond)
		defer tick.Stop()
		for at, answered := 0, time.Now(); time.Since(answered) < realPatience; <-tick.C {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			got, err := clients[at].leases.Acquire(ctx, &leasedv1.AcquireRequest{
				Session: session.GetSession(), Revision: session.GetRevision(),
				Seq: uint64(granted.Load()) + 1, Asks: []*leasedv1.Ask{{Need: 1, Want: 1}},
			})
			cancel()
			if err != nil {
				at = (at + 1) % len(clients)
				continue
			}
			if got.GetOutcome() != leasedv1.Outcome_OUTCOME_GRANTED {
				t.Errorf("request %d: got %v", granted.Load()+1, got)
				return
			}
			granted.Add(1)
			if answered = time.Now(); stopping.Load() {
				return
			}
		}
		t.Errorf("no node answered request %d", granted.Load()+1)
	})
	return granted, func() {
		stopping.Store(true)
		running.Wait()
	}
}
