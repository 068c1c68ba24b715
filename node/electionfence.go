package node

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/overview"
)

const (
	// fenceTimeout is how long another cluster counts as running after one of its members was heard.
	// It covers a restart of that member.
	fenceTimeout = 30 * time.Second
	// joinTimeouts is for how many heartbeat timeouts a starting node's first gossip round may
	// delay elections. Raft's first election is due at about that time.
	joinTimeouts = 2
)

// sighting is a member of another cluster, and when it was heard.
type sighting struct {
	member
	at time.Time
}

func (s sighting) isRecent() bool { return time.Since(s.at) < fenceTimeout }

// electionFence keeps an old member from starting elections beside a recovered cluster.
type electionFence struct {
	n       *Node
	started time.Time
	joined  atomic.Bool // the first gossip round is over
	fenced  atomic.Bool // the result of active at the latest election
	// ledUntil is when this node last had a leader, in Unix milliseconds. It is math.MaxInt64 while
	// the node has one, and 0 before the first: logEnd applies then.
	ledUntil atomic.Int64
	logEnd   func() time.Time // reads the log only once a recovered cluster was heard
}

func newElectionFence(n *Node) *electionFence {
	return &electionFence{n: n, started: time.Now(), logEnd: sync.OnceValue(n.lastEntryWallTime)}
}

// runJoin runs membership.runJoin, and allows elections after its first round. An earlier election
// could succeed before the node hears of a recovery.
func (f *electionFence) runJoin(ctx context.Context) {
	allow := func() { f.joined.Store(true) }
	defer time.AfterFunc(joinTimeouts*f.n.cfg.HeartbeatTimeout, allow).Stop()
	f.n.members.runJoin(ctx, allow)
}

// noteLeader must be called whenever the node gains or loses a leader.
func (f *electionFence) noteLeader(known bool) {
	if known {
		f.ledUntil.Store(math.MaxInt64)
		f.fenced.Store(false)
	} else {
		f.ledUntil.CompareAndSwap(math.MaxInt64, time.Now().UnixMilli())
	}
}

// suspendsElections reports whether the node must not start an election now.
func (f *electionFence) suspendsElections() bool {
	if !f.joined.Load() {
		return true
	}
	active := f.active()
	f.fenced.Store(active)
	return active
}

// active reports whether a recovered cluster runs, and nothing shows that it is a rehearsal. Each
// of these facts would:
//   - This node's cluster has had a leader after the recovery, or may have: a log has no wall
//     times before cluster version 7.
//   - The survivor's original data directory is in use, so the recovery was made from a copy. If
//     the survivor is unknown, all members must be running.
func (f *electionFence) active() bool {
	successor, _ := f.n.identity.sightings()
	if !successor.isRecent() || successor.RecoveredAt == 0 {
		return false
	}
	ledUntil := f.ledUntil.Load()
	if ledUntil == 0 {
		ledUntil = f.logEnd().UnixMilli()
	}
	return ledUntil > 0 && ledUntil <= successor.RecoveredAt &&
		slices.ContainsFunc(f.n.members.configuration(), func(s raft.Server) bool {
			id := string(s.ID)
			mayBeSurvivor := successor.Survivor == "" || successor.Survivor == id
			return mayBeSurvivor && id != f.n.id && !f.n.members.isAlive(id)
		})
}

// conditions reports a predecessor or successor of this cluster that is running.
func (f *electionFence) conditions() (all []overview.Condition) {
	successor, predecessor := f.n.identity.sightings()
	const replace = "stop the old cluster's nodes, and let them join with empty data directories"
	conflict := func(other sighting, relation string) {
		all = append(all, overview.NewCondition(overview.ClusterConflict, fmt.Sprintf(
			"two clusters may serve and grant the same budgets, because node %s at %s belongs to %s",
			other.id, other.API, relation),
			"if the new cluster is a rehearsal, stop it; otherwise "+replace))
	}
	switch {
	case successor.isRecent() && f.fenced.Load():
		all = append(all, overview.NewCondition(overview.ElectionsSuspended, fmt.Sprintf(
			"a recovery has replaced this node's cluster while it had no leader, so this node starts no "+
				"election while the recovered cluster runs (node %s at %s)", successor.id, successor.API),
			"if the recovery was a rehearsal, stop the rehearsal, or start the node whose data "+
				"directory was copied; otherwise "+replace+", because the old nodes elect a leader "+
				"once they have not heard the recovered cluster for "+fenceTimeout.String()))
	case successor.isRecent():
		conflict(successor, "a new cluster that was recovered from this one")
	}
	if predecessor.isRecent() {
		conflict(predecessor, "the old cluster that this one was recovered or restored from")
	}
	return all
}

// lastEntryWallTime returns the leader's wall time for the last entry of the log, which need not be
// applied yet. It returns a time in the distant past if the log has no wall time.
func (n *Node) lastEntryWallTime() (wall time.Time) {
	var last budget.Instant
	logs := n.data.Logs
	var stored raft.Log
	for index, err := logs.LastIndex(); err == nil && logs.GetLog(index, &stored) == nil; index-- {
		if !isStamped(&stored) {
			continue
		}
		entry, err := fsm.DecodeEntry(stored.Data)
		if err != nil {
			break
		}
		if last = max(last, entry.Stamp); entry.Wall != 0 {
			return entry.Wall.UTC().Add(last.Sub(entry.Stamp))
		}
	}
	n.fsm.View(func(s *fsm.State) { wall = s.WallTime().Add(max(0, last.Sub(s.T()))) })
	return wall
}
