package audit

import (
	"slices"
	"strconv"
)

// Member is a server in Raft's configuration.
type Member struct {
	ID      string `cbor:"1,keyasint"`
	Address string `cbor:"2,keyasint,omitempty"`
	Voter   bool   `cbor:"3,keyasint,omitempty"`
}

// Cluster is the recorded configuration of a cluster.
type Cluster struct {
	// Version is the cluster version, or 0 if it is unknown. The log only compares and prints it.
	Version uint32   `cbor:"1,keyasint,omitempty"`
	Members []Member `cbor:"2,keyasint,omitempty"` // empty if unknown
}

// ClusterChanges returns a record for an upgrade, and one for each member that has changed. If the
// old members are unknown, one record lists the new ones.
func ClusterChanges(old, next Cluster) (records []Record) {
	add := func(action, target string, before, after fields) {
		records = appendDiff(records, Record{Category: CategoryCluster, Action: action,
			Target: target}, before, after)
	}
	if old.Version != 0 {
		add("cluster.upgrade", "", fields{"version": strconv.Itoa(int(old.Version))},
			fields{"version": strconv.Itoa(int(next.Version))})
	}
	if len(old.Members) == 0 {
		initial := fields{}
		for _, m := range next.Members {
			initial["members."+m.ID] = m.role() + " at " + m.Address
		}
		add("cluster.members", "", nil, initial)
		return records
	}
	for _, m := range old.Members {
		if !slices.ContainsFunc(next.Members, m.sameID) {
			add("member.remove", m.ID, m.fields(), nil)
		}
	}
	for _, m := range next.Members {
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

func (m Member) sameID(other Member) bool { return m.ID == other.ID }

func (m Member) role() string {
	if m.Voter {
		return "voter"
	}
	return "non-voter"
}

func (m Member) fields() fields {
	return fields{"role": m.role(), "address": m.Address}
}

// RestoreStarted describes the start of a restore from a backup of the cluster source. Adopted is
// the number of existing budgets that the restore takes over.
func RestoreStarted(backupID, source string, adopted int) []Record {
	return appendDiff(nil, Record{Category: CategoryCluster, Action: "cluster.restore"}, nil,
		fields{"backup": backupID, "source_cluster": source, "adopted_budgets": formatNonZero(adopted)})
}

// RestoreFinished describes the end of a staged restore.
func RestoreFinished() Record { return flagSet("cluster.restore", "finished") }

// Resumed describes the reopening of limits with the usage of a backup: those of the named budget,
// or of all budgets if the name is empty.
func Resumed(name string) Record {
	r := flagSet("cluster.resume", "resumed")
	r.Budget = name
	return r
}

func flagSet(action, flag string) Record {
	return Record{Category: CategoryCluster, Action: action,
		Changes: []Change{{Field: flag, Old: "false", New: "true"}}}
}

// Recovered describes the recovery of a cluster from the log of one member, up to lastIndex.
func Recovered(member, oldCluster, newCluster string, lastIndex uint64) Record {
	r := Record{Category: CategoryCluster, Action: "cluster.recover", Target: member}
	r.addChange("cluster", oldCluster, newCluster)
	r.addChange("last_index", "", strconv.FormatUint(lastIndex, 10))
	return r
}
