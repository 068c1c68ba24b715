package raftio

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// TestElectionTimeoutFollowsTheDisk: lasting slowness extends the timeout, up to a bound. A single
// stall extends it only a little, and one fast write restores it.
func TestElectionTimeoutFollowsTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := raft.DefaultConfig()
		config.LocalID, config.Logger = "a", hclog.NewNullLogger()
		_, network := raft.NewInmemTransport("")
		store := raft.NewInmemStore()
		r, err := NewRaft(config, make(stuckFSM), store, store, raft.NewInmemSnapshotStore(), network)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = r.Shutdown().Error() }()
		for i, tt := range []struct{ write, added time.Duration }{
			{10 * time.Millisecond, 0},
			{time.Minute, 3 * time.Second},
			{time.Millisecond, 0},
			{time.Second, 3 * time.Second},
			{time.Second, 6 * time.Second},
			{time.Minute, 24 * time.Second},
			{time.Minute, maxElectionDelay},
			{time.Millisecond, 0},
		} {
			r.ObserveWrite(tt.write)
			if got := r.ReloadableConfig().ElectionTimeout - config.ElectionTimeout; got != tt.added {
				t.Errorf("write %d took %s: got %s added, want %s", i, tt.write, got, tt.added)
			}
		}
	})
}
