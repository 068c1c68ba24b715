package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/node/internal/raftio"
)

// The members of a recovered cluster gossip which cluster it replaces. An empty node that was
// waiting to join that cluster joins the new one.
//
// A majority of old members that came back would grant the whole budget a second time. But the
// recovery may be a rehearsal on a copy, and the old cluster the one in production. So gossip never
// stops a node or deposes a leader. An old member only starts no election, and only while all that
// it knows fits a real recovery: see electionfence.go.
//
// The recovered node also does not start for the first time while the old cluster has a quorum.

const (
	// supersededFile is how release 0.4.0 marked the data directory of a member of a cluster that a
	// recovery had replaced. It holds the reason.
	supersededFile = "superseded"
	// followDelay is how long an empty node waits for its cluster to add it, before it joins a
	// recovered one instead. A cluster with a leader adds it much sooner.
	followDelay = 5 * time.Second
	// noClusterID stands for a cluster without an id in meta.Replaces.
	noClusterID = "none"
	// oldVotersFile has the Raft addresses of the old cluster's voters, from a recovery until the node
	// first starts.
	oldVotersFile = "old-voters"
	// oldVoterTimeout bounds the connection to an old voter, and then its answer.
	oldVoterTimeout = 3 * time.Second
)

// writeOldVoters writes oldVotersFile.
func writeOldVoters(dir string, servers []raft.Server) error {
	var voters []string
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			voters = append(voters, string(s.Address))
		}
	}
	return writeDurably(filepath.Join(dir, oldVotersFile), strings.Join(voters, "\n"))
}

// checkQuorumLost fails the first start after a recovery if a majority of the old voters runs with
// its data. Later starts do not ask: the recovered cluster has served by then, and prevails.
func (n *Node) checkQuorumLost(context.Context) error {
	if n.data.path == "" || n.cfg.RaftTransport != nil {
		return nil
	}
	path := filepath.Join(n.data.path, oldVotersFile)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	voters := strings.Fields(string(data))
	if running := n.runningVoters(voters); len(running) > len(voters)/2 {
		return fmt.Errorf("data directory %s was recovered, but the old cluster has not lost its "+
			"quorum: %d of its %d voters run, at %s. To keep that cluster, discard this directory. To "+
			"replace it, stop those nodes first. To rehearse a recovery, start this node on a network "+
			"that cannot reach them", n.data.path, len(running), len(voters),
			strings.Join(running, ", "))
	}
	return removeDurably(path)
}

// runningVoters returns the host and port of each Raft address at which that address's disk is in
// use. An address of the first release names no disk, so an empty node would answer for it.
func (n *Node) runningVoters(addresses []string) []string {
	running := make([]string, len(addresses))
	var asking sync.WaitGroup
	for i, text := range addresses {
		if address := raftio.ParseAddress(text); address.Disk != "" {
			asking.Go(func() {
				if _, err := raftio.AskLife(n.gate, address, oldVoterTimeout); err == nil {
					running[i] = address.HostPort
				}
			})
		}
	}
	asking.Wait()
	return slices.DeleteFunc(running, func(at string) bool { return at == "" })
}

// replacesValue returns meta.Replaces for the successor of a cluster.
func replacesValue(cluster string) string { return cmp.Or(shortID(cluster), noClusterID) }

// lastRecovery returns meta's Replaces, Survivor and RecoveredAt, as far as this node has applied
// the log. Release 0.4.0 did not record a recovery's time, so this node's start stands in for it.
func (n *Node) lastRecovery() (replaces, survivor string, at int64) {
	n.fsm.View(func(s *fsm.State) {
		if point, ok := s.RecoveryPoint(); ok {
			replaces, survivor = replacesValue(point.From), point.Survivor
			at = cmp.Or(point.WallMS, n.fence.started.UnixMilli())
		}
	})
	return replaces, survivor, at
}

// learnReplaced notes which cluster this one replaces, unless that is empty.
func (i *identity) learnReplaced(replaces string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.replaces = cmp.Or(replaces, i.replaces)
}

// judgeClusterLocked returns an error if a server's cluster keeps it from taking part.
func (i *identity) judgeClusterLocked(m member) error {
	if m.Cluster == i.cluster {
		if !i.hasState {
			i.replaces = cmp.Or(i.replaces, m.Replaces)
		}
		return nil
	}
	if m.Cluster != "" && m.Replaces == replacesValue(i.cluster) {
		disk, in := i.members[m.id]
		switch {
		case !i.hasState && (i.cluster == "" || time.Since(i.joining) >= followDelay):
			i.cluster, i.replaces = m.Cluster, m.Replaces
			i.log.Info("this node joins a recovered cluster", "cluster", i.cluster, "told_by", m.id)
			return nil
		case i.hasState && (i.cluster != "" || in && disk != raftio.ParseAddress(m.Raft).Disk):
			i.noteSuccessorLocked(m)
		}
	}
	if m.HasState && m.Cluster != "" && m.Cluster == i.before {
		i.predecessor = sighting{m, time.Now()} // also after a restore
	}
	if i.replaces != replacesValue(m.Cluster) {
		return i.clustersDiffer(m.Cluster)
	}
	disk, in := i.members[m.id]
	switch {
	case !m.HasState || in && disk == raftio.ParseAddress(m.Raft).Disk:
		return nil // it is about to learn the new id
	case in && m.id == i.id || !i.hasState:
		return errStale // this may be the survivor, as it was before the recovery
	}
	i.predecessor = sighting{m, time.Now()}
	return fmt.Errorf("it is a member of the cluster that a recovery has replaced with cluster %s: "+
		"stop it, and let it join with an empty data directory; or, if the recovery was a rehearsal, "+
		"stop the recovered cluster", shortID(i.cluster))
}

// noteSuccessorLocked records a member of a cluster that has replaced this one, with the earliest
// reported recovery time. A time in the future comes from a wrong clock, and fences no node.
func (i *identity) noteSuccessorLocked(m member) {
	if m.RecoveredAt > time.Now().UnixMilli() {
		m.RecoveredAt = 0
	}
	if m.Cluster == i.successor.Cluster {
		m.RecoveredAt = min(m.RecoveredAt, i.successor.RecoveredAt)
	}
	i.successor = sighting{m, time.Now()}
}

// sightings returns the fields successor and predecessor.
func (i *identity) sightings() (successor, predecessor sighting) {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.successor, i.predecessor
}

// checkSuperseded returns an error if a data directory has supersededFile.
func checkSuperseded(dir string) error {
	path := filepath.Join(dir, supersededFile)
	if _, err := os.Stat(path); err != nil {
		return nil // opening the directory reports any other problem
	}
	reason, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return fmt.Errorf("%s: let this node join with an empty data directory; or, if the recovered "+
		"cluster is stopped permanently, delete %s", strings.TrimSpace(string(reason)), path)
}
