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
// waiting to join that cluster joins the new one. An old member that hears of it stops and does not
// start again, because a majority of old members would grant the whole budget a second time.
//
// So that a needless recovery, such as that of a copy, cannot stop a healthy cluster in this way,
// the recovered node does not start for the first time while the old cluster has a quorum.

const (
	// supersededFile marks the data directory of a member of a cluster that a recovery has replaced.
	// It holds the reason.
	supersededFile = "superseded"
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
			"replace it, stop those nodes first", n.data.path, len(running), len(voters),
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

// replacedCluster returns meta.Replaces, as far as this node has applied the log.
func (n *Node) replacedCluster() (replaces string) {
	n.fsm.View(func(s *fsm.State) {
		if point, ok := s.RecoveryPoint(); ok {
			replaces = replacesValue(point.From)
		}
	})
	return replaces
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
		case !i.hasState:
			i.cluster, i.replaces = m.Cluster, m.Replaces
			i.log.Info("this node joins a recovered cluster", "cluster", i.cluster, "told_by", m.id)
			return nil
		case i.cluster != "" || in && disk != raftio.ParseAddress(m.Raft).Disk:
			select {
			case i.superseded <- fmt.Sprintf("node %s reports that a recovery has replaced this "+
				"node's cluster with cluster %s", m.id, shortID(m.Cluster)):
			default:
			}
		}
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
	return fmt.Errorf("it is a member of the cluster that a recovery has replaced with cluster %s: "+
		"stop it, and let it join with an empty data directory", shortID(i.cluster))
}

// fence marks the data directory as superseded, and returns the error that ends the node.
func (d *dataDir) fence(reason string) error {
	if d.path == "" {
		return errors.New(reason)
	}
	err := writeDurably(filepath.Join(d.path, supersededFile), reason)
	return errors.Join(supersededError(d.path, reason), err)
}

// checkSuperseded returns an error if fence has marked a data directory.
func checkSuperseded(dir string) error {
	path := filepath.Join(dir, supersededFile)
	if _, err := os.Stat(path); err != nil {
		return nil // opening the directory reports any other problem
	}
	reason, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return supersededError(dir, strings.TrimSpace(string(reason)))
}

func supersededError(dir, reason string) error {
	return fmt.Errorf("%s: let this node join with an empty data directory; or, if the recovered "+
		"cluster is stopped permanently, delete %s", reason, filepath.Join(dir, supersededFile))
}
