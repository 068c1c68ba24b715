package node

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/node/internal/raftio"
)

// The members of a recovered cluster gossip which cluster it replaces. An empty node that was
// waiting to join that cluster joins the new one. An old member that hears of it stops and does not
// start again, because a majority of old members would grant the whole budget a second time.

const (
	// supersededFile marks the data directory of a member of a cluster that a recovery has replaced.
	// It holds the reason.
	supersededFile = "superseded"
	// noClusterID stands for a cluster without an id in meta.Replaces.
	noClusterID = "none"
)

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
