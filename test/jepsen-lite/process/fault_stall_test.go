//go:build linux

package process

import (
	"testing"
	"time"

	"github.com/leased-io/leased/node"
)

// TestStallBound: one slow failover after a stalled disk is a failure, however few were measured.
func TestStallBound(t *testing.T) {
	for length, want := range map[time.Duration]string{
		stallTarget - time.Second: "", stallTarget + time.Second: judgeFailover,
	} {
		s := stageOf(Options{Kills: 1, Loss: LossStall})
		s.out.kills = []int64{s.out.zero}
		s.checkFailovers([]gap{{open: length / 2, to: length, admitted: 1}})
		if failed(s) != want {
			t.Errorf("a gap of %s: judges %q, want %q", length, failed(s), want)
		}
	}
}

// TestBothLogStores: every campaign has both stores, and two seeds have each at every node.
func TestBothLogStores(t *testing.T) {
	for n := 1; n < 5; n++ {
		one, next := Options{Seed: 1}.logStore(n), Options{Seed: 1}.logStore(n+1)
		if one == next || one == (Options{Seed: 2}).logStore(n) {
			t.Errorf("node %d has %s, as has the next node or the next seed", n, one)
		}
		if got := (Options{Kills: 1}).logStore(n); got != node.LogStoreWAL {
			t.Errorf("failovers are measured with %s, want the default store", got)
		}
	}
}
