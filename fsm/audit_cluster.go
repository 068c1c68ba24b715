package fsm

import (
	"fmt"
	"slices"
	"strconv"
)

// RecordCluster records how the members and the cluster version differ from those recorded last,
// and has no other effect. Raft changes members outside the state machine, and an Upgrade carries
// no Actor, so the leader proposes this command afterwards. If it fails before that, its successor
// does.
type RecordCluster struct {
	Members []ClusterMember `cbor:"1,keyasint"`
	// Upgraded is the version before an upgrade that the leader has just committed, or 0.
	Upgraded Version `cbor:"2,keyasint,omitempty"`
}

// ClusterMember is a server in Raft's configuration.
type ClusterMember struct {
	ID      string `cbor:"1,keyasint"`
	Address string `cbor:"2,keyasint,omitempty"`
	Voter   bool   `cbor:"3,keyasint,omitempty"`
}

// ClusterConfig is what RecordCluster compares.
type ClusterConfig struct {
	Version Version         `cbor:"1,keyasint,omitempty"` // 0: unknown
	Members []ClusterMember `cbor:"2,keyasint,omitempty"` // empty: unknown
}

// maxAuditMembers bounds the members of a RecordCluster. A cluster has about five.
const maxAuditMembers = 1024

func (c RecordCluster) problem() string {
	if n := len(c.Members); n == 0 || n > maxAuditMembers {
		return fmt.Sprintf("members: %d, must be 1..%d", n, maxAuditMembers)
	}
	for i, m := range c.Members {
		if m.ID == "" || len(m.ID) > MaxActorText || len(m.Address) > maxAuditText {
			return fmt.Sprintf("members[%d]: has an id of %d bytes and an address of %d, must be 1..%d "+
				"and 0..%d", i, len(m.ID), len(m.Address), MaxActorText, maxAuditText)
		}
	}
	return ""
}

// ClusterRecorded reports whether a RecordCluster of these members would record nothing.
func (s *State) ClusterRecorded(members []ClusterMember) bool {
	return len(ClusterConfig{s.version, members}.ChangesSince(s.audit.Cluster)) == 0
}

// recordCluster stores the configuration. describeCluster makes the records.
func (s *State) recordCluster(c *RecordCluster) Result {
	changed := !s.ClusterRecorded(c.Members)
	if changed {
		s.audit.Cluster = ClusterConfig{s.version, c.Members}
	}
	return Result{Code: CodeDone, Changed: changed}
}

func (s *State) describeCluster(c *RecordCluster) describer {
	old := s.audit.Cluster
	if old.Version == 0 {
		old.Version = c.Upgraded
	}
	return func(Result) []AuditRecord { return s.audit.Cluster.ChangesSince(old) }
}

// ChangesSince returns a record, without ID and actor, for each difference from old.
func (c ClusterConfig) ChangesSince(old ClusterConfig) (records []AuditRecord) {
	add := func(action, target string, before, after auditFields) {
		records = appendDiff(records, AuditRecord{Category: AuditCluster, Action: action,
			Target: target}, before, after)
	}
	if old.Version != 0 {
		add("cluster.upgrade", "", auditFields{"version": strconv.Itoa(int(old.Version))},
			auditFields{"version": strconv.Itoa(int(c.Version))})
	}
	if len(old.Members) == 0 {
		initial := auditFields{}
		for _, m := range c.Members {
			initial["members."+m.ID] = m.role() + " at " + m.Address
		}
		add("cluster.members", "", nil, initial)
		return records
	}
	for _, m := range old.Members {
		if !slices.ContainsFunc(c.Members, m.sameID) {
			add("member.remove", m.ID, m.fields(), nil)
		}
	}
	for _, m := range c.Members {
		switch i := slices.IndexFunc(old.Members, m.sameID); {
		case i < 0:
			add("member.join", m.ID, nil, m.fields())
		case m.Voter && !old.Members[i].Voter:
			add("member.promote", m.ID, old.Members[i].fields(), m.fields())
		default:
			add("member.update", m.ID, old.Members[i].fields(), m.fields())
		}
	}
	return records
}

func (m ClusterMember) sameID(other ClusterMember) bool { return m.ID == other.ID }

func (m ClusterMember) role() string {
	if m.Voter {
		return "voter"
	}
	return "non-voter"
}

func (m ClusterMember) fields() auditFields {
	return auditFields{"role": m.role(), "address": m.Address}
}
