package node

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/node/internal/raftio"
)

// auditLog writes a log line for each change of the configuration. Only the leader writes it, so a
// log collector gets one line per change, and a restart that replays the Raft log repeats none.
type auditLog struct {
	log *slog.Logger
	// replayed is the last index of the Raft log when the node started.
	replayed uint64
	raft     atomic.Pointer[raftio.Raft] // nil until Raft has started
}

// maxLoggedChanges bounds the changes of one log line, because collectors cut long lines.
const maxLoggedChanges = 64

// write logs a record. A batch of keys may take several lines.
func (a *auditLog) write(r fsm.AuditRecord) {
	if len(r.Changes) <= maxLoggedChanges {
		a.writeLine(r)
		return
	}
	for i, part := range slices.Collect(slices.Chunk(r.Changes, maxLoggedChanges)) {
		r.Changes = part
		a.writeLine(r, slog.Int("part", i+1))
	}
}

func (a *auditLog) writeLine(r fsm.AuditRecord, attrs ...slog.Attr) {
	attrs = append(attrs, slog.String("action", r.Action))
	for _, pair := range [][2]string{{"client", r.Actor.Client}, {"address", r.Actor.Address},
		{"program", r.Actor.Program}, {"for_client", r.Actor.ForClient},
		{"for_address", r.Actor.ForAddress}, {"by_node", r.Actor.Node}, {"budget", r.Budget},
		{"key", r.Key}, {"target", r.Target}} {
		if pair[1] != "" {
			attrs = append(attrs, slog.String(pair[0], pair[1]))
		}
	}
	attrs = append(attrs, slog.Any("changes", r.Changes))
	if r.Omitted > 0 {
		attrs = append(attrs, slog.Int("omitted", r.Omitted))
	}
	if r.ID != 0 {
		attrs = append(attrs, slog.Uint64("id", r.ID))
	}
	a.log.LogAttrs(context.Background(), slog.LevelInfo, "audit", attrs...)
}

// writeAll logs the records of an entry.
func (a *auditLog) writeAll(records []fsm.AuditRecord) {
	for _, r := range records {
		a.write(r)
	}
}

// writeInherited logs the records of an entry that an earlier leader proposed and this one commits.
// The earlier leader may have failed before it logged them.
func (a *auditLog) writeInherited(records []fsm.AuditRecord, entry *raft.Log) {
	if len(records) == 0 || entry.Index <= a.replayed {
		return
	}
	if r := a.raft.Load(); r != nil && r.State() == raft.Leader && entry.Term < r.CurrentTerm() {
		a.writeAll(records)
	}
}

// clusterChange is a change of the members or the cluster version that has just been committed.
type clusterChange struct {
	by       fsm.Actor     // zero: this node
	servers  []raft.Server // before the change; nil: they did not change
	upgraded fsm.Version   // the version before the change; 0: it did not change
}

// recordCluster audits a change, and any earlier one that a leader failed to record. The caller
// holds membership.changing, so that the change is not attributed to another actor.
func (n *Node) recordCluster(ctx context.Context, change clusterChange) {
	now := fsm.ClusterConfig{Members: clusterMembers(n.members.configuration())}
	var recorded bool
	n.fsm.View(func(s *fsm.State) {
		now.Version, recorded = s.Version(), s.ClusterRecorded(now.Members)
	})
	if recorded || len(now.Members) == 0 {
		return
	}
	if change.by == (fsm.Actor{}) {
		change.by.Node = n.id
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	change.by.Wall = n.cfg.Wall().UnixNano()
	_, err := n.committer.propose(ctx, fsm.Command{Actor: &change.by,
		RecordCluster: &fsm.RecordCluster{Members: now.Members, Upgraded: change.upgraded}})
	if err == nil {
		return
	}
	// A later look records the change without its actor, so the log keeps the actor.
	before := fsm.ClusterConfig{Version: change.upgraded, Members: now.Members}
	if change.servers != nil {
		before.Members = clusterMembers(change.servers)
	}
	for _, r := range now.ChangesSince(before) {
		r.Actor = change.by
		n.committer.audit.write(r)
	}
}

func clusterMembers(servers []raft.Server) (members []fsm.ClusterMember) {
	for _, s := range servers {
		members = append(members, fsm.ClusterMember{ID: string(s.ID), Voter: s.Suffrage == raft.Voter,
			Address: raftio.ParseAddress(string(s.Address)).HostPort})
	}
	return members
}
