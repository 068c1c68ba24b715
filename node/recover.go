package node

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/atomicfile"
	"github.com/leased-io/leased/node/internal/raftfsm"
	"github.com/leased-io/leased/node/internal/raftio"
)

// recoveringFile exists in a data directory while Recover writes to it. A node does not start on
// such a directory.
const recoveringFile = "recovering"

// ErrRecoveryIncomplete is returned if Recover fails after it began to write, and by Start for a
// data directory in that state. Calling Recover again completes the recovery.
var ErrRecoveryIncomplete = errors.New("the recovery is incomplete")

// RecoverOptions are the options of Recover.
type RecoverOptions struct {
	// DryRun computes the result and writes nothing.
	DryRun bool
	// Actor is who recovers the cluster, for the audit history.
	Actor fsm.Actor
}

// RecoverResult describes a recovered cluster.
type RecoverResult struct {
	Node string // the id of the surviving node
	// Cluster is the new cluster's id, and OldCluster that of the lost one, if it had an id.
	Cluster, OldCluster string
	// LastIndex and LastTerm identify the last log entry that the node had from the old cluster.
	LastIndex, LastTerm uint64
	// Repeated is set if an earlier call had recovered the directory, and no node has run on it since.
	// LastWritten, Removed and OldVersion are unknown then.
	Repeated bool
	// LastWritten is when the leader wrote the last entry, by its wall clock, or zero if unknown.
	LastWritten time.Time
	Removed     []string // the ids of the old cluster's other members, sorted
	// Version is the cluster version after the recovery, and OldVersion the one before it.
	Version, OldVersion fsm.Version
	// Budgets has all budgets as of the last entry.
	Budgets []fsm.BudgetStatus
	// Warnings say what an inconsistent directory lacks, such as a copy of a running node's.
	Warnings []string
}

// Recover rebuilds a cluster that has permanently lost its quorum from the data directory of one
// stopped node. Afterwards that node is the only voter of a cluster with a new id, which empty
// nodes join and the old cluster's clients follow. Entries that only the lost nodes had are gone,
// so the credits that those granted may be granted again. See docs/operations/backup.md.
//
// The directory may be a file-by-file copy of a running node's: see SalvageState. Recover refuses
// one that is in use, corrupt or empty, and changes nothing then.
func Recover(dir string, opts RecoverOptions) (RecoverResult, error) {
	r, err := prepareRecovery(dir, opts)
	if err == nil && !opts.DryRun {
		err = r.write(math.MaxInt)
	}
	switch {
	case errors.Is(err, raftio.ErrInUse):
		return RecoverResult{}, fmt.Errorf("data directory %s is %w: stop the node first", dir, err)
	case err != nil:
		return RecoverResult{}, fmt.Errorf("data directory %s: %w", dir, err)
	}
	return r.result, nil
}

// readNodeID returns the id of the node that a data directory belongs to.
func readNodeID(dir string) (string, error) {
	path := filepath.Join(dir, idFile)
	data, err := os.ReadFile(path)
	id := strings.TrimSpace(string(data))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", fmt.Errorf("it has no file %s, so it holds no node's data", idFile)
	case err == nil && !validID(id):
		return "", fmt.Errorf("%s holds %q, which is not a node id", path, id)
	}
	return id, err
}

// recovery is one call of Recover.
type recovery struct {
	dir   string
	state *fsm.FSM
	// end describes the new snapshot.
	end        raftio.LogEnd
	oldServers []raft.Server // nil if result.Repeated
	result     RecoverResult
}

// prepareRecovery verifies a directory, and computes the recovered state in memory.
func prepareRecovery(dir string, opts RecoverOptions) (r *recovery, err error) {
	if err := checkSuperseded(dir); err != nil {
		return nil, err
	}
	r = &recovery{dir: dir, state: fsm.NewFSM(nil)}
	if r.result.Node, err = readNodeID(dir); err != nil {
		return nil, err
	}
	r.end, err = raftio.Salvage(dir, raftfsm.Adapter{FSM: r.state},
		raftio.NewLogger(slog.New(slog.DiscardHandler)))
	if err := cmp.Or(r.state.Err(), err); err != nil {
		return nil, err
	}
	r.result.Warnings = r.end.Warnings
	var applied uint64
	r.state.View(func(s *fsm.State) {
		point, recovered := s.RecoveryPoint()
		applied = s.Index()
		r.result.Repeated = recovered && point.Index == r.end.Index &&
			isIn(r.end.Servers, raft.ServerID(r.result.Node))
	})
	if applied == 0 {
		return nil, fmt.Errorf("node %s has no data of a cluster: use the directory of another node, "+
			"or restore a backup", r.result.Node)
	}
	if !r.result.Repeated {
		if err := r.apply(opts.Actor); err != nil {
			return nil, err
		}
	}
	r.state.View(func(s *fsm.State) {
		point, _ := s.RecoveryPoint()
		r.end.Index = point.Index
		r.result.Cluster, r.result.OldCluster = s.ClusterID(), point.From
		r.result.LastIndex, r.result.LastTerm = point.LastIndex, r.end.Term
		r.result.Version, r.result.Budgets = s.Version(), s.Budgets(s.T())
	})
	return r, nil
}

// apply makes the node the only member of a new cluster. Its disk gets a new id too, so that it
// rejects the Raft connections of old members, even if the old cluster had no id.
func (r *recovery) apply(actor fsm.Actor) error {
	self := raft.ServerID(r.result.Node)
	for _, s := range r.end.Servers {
		if s.ID != self {
			r.result.Removed = append(r.result.Removed, string(s.ID))
		}
	}
	slices.Sort(r.result.Removed)
	r.oldServers, r.result.LastWritten = r.end.Servers, r.end.AppendedAt
	r.state.View(func(s *fsm.State) { r.result.OldVersion = s.Version() })

	old, _ := serverOf(r.end.Servers, self) // a leader corrects its own address
	address := raftio.Address{Disk: strings.ToLower(rand.Text()[:raftio.DiskLen]),
		HostPort: raftio.ParseAddress(string(old.Address)).HostPort}
	r.end.Servers = []raft.Server{{ID: self, Address: raft.ServerAddress(address.String())}}
	return r.state.Recover(fsm.Recover{Cluster: newClusterID(), Actor: actor,
		Member: clusterMembers(r.end.Servers)[0], LastIndex: r.end.Index, LastTerm: r.end.Term,
		WallMS: time.Now().UnixMilli()})
}

// write locks the directory, and performs the first n steps, or all if there are fewer.
func (r *recovery) write(n int) (err error) {
	log := raftio.NewLogger(slog.New(slog.DiscardHandler))
	if len(r.end.Warnings) > 0 {
		// The marker comes first: a repaired directory has lost its vote, and must not start.
		if err := writeDurably(filepath.Join(r.dir, recoveringFile), r.result.Cluster); err != nil {
			return err
		}
		if err := raftio.Repair(r.dir, raftfsm.Adapter{FSM: fsm.NewFSM(nil)}, log); err != nil {
			return incompleteRecovery(err)
		}
	}
	stores, err := raftio.OpenStores(r.dir, "", log)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stores.Close()) }()
	if last, err := stores.LastIndex(); err != nil || last != r.end.Stored {
		return cmp.Or(err, raftio.ErrInUse) // a node has run since the directory was read
	}
	steps := r.steps(stores)
	for _, step := range steps[:min(n, len(steps))] {
		if err := step(); err != nil {
			return incompleteRecovery(err)
		}
	}
	return nil
}

func incompleteRecovery(cause error) error {
	return fmt.Errorf("%w: fix the cause and run it again: %w", ErrRecoveryIncomplete, cause)
}

// steps returns the writes of a recovery, in order. The snapshot is the commit point: an
// interrupted recovery starts over before it, and repeats the later steps after it.
func (r *recovery) steps(stores *raftio.Stores) []func() error {
	path := func(name string) string { return filepath.Join(r.dir, name) }
	disk := raftio.ParseAddress(string(r.end.Servers[0].Address)).Disk
	return []func() error{
		func() error { return writeDurably(path(recoveringFile), r.result.Cluster) },
		func() error {
			if r.result.Repeated {
				return nil
			}
			if err := writeOldVoters(r.dir, r.oldServers); err != nil {
				return err
			}
			extendCheckpoint(r.dir, r.result.LastIndex, r.end.Index, r.end.Term)
			return stores.WriteSnapshot(raftfsm.Adapter{FSM: r.state}, r.end)
		},
		stores.DeleteLog,
		func() error { return writeDurably(path(diskFile), disk) },
		func() error { return writeDurably(path(clusterFile), r.result.Cluster) },
		func() error { return removeDurably(path(knownFile)) },
		func() error { return removeDurably(path(recoveringFile)) },
	}
}

// checkRecovered returns an error if a node must not start on dir because of a recovery.
func checkRecovered(dir string) error {
	err := checkSuperseded(dir)
	if _, missing := os.Stat(filepath.Join(dir, recoveringFile)); missing == nil {
		err = fmt.Errorf("%w: run 'leased cluster recover' on it again", ErrRecoveryIncomplete)
	}
	if err != nil {
		return fmt.Errorf("data directory %s: %w", dir, err)
	}
	return nil
}

// removeDurably removes a file, if it exists.
func removeDurably(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(path))
}

// newClusterID returns a random cluster id.
func newClusterID() string {
	id := make([]byte, fsm.ClusterIDLen/2)
	_, _ = rand.Read(id) // it never fails
	return hex.EncodeToString(id)
}
