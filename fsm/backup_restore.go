package fsm

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/lease"
)

// TakeOver starts restoring a backup of release 0.5.0 or earlier. Only old logs and the conversion
// of such a backup use it. A new cluster replaces one that has stopped permanently.
// Unless Adopt is set, it must precede the first PutBudget.
//
// The old cluster may have outstanding leases that the backup does not record. The new cluster
// therefore assumes the worst case: that every limit, including removed ones, was exhausted and
// every bucket drained at the last instant. No limit grants credits in a window that begins before
// all of that usage has expired. Holders of the old cluster may still be running, and identify
// their sessions and leases by number, so the new cluster never reuses those numbers. ADR 0009 has
// the proof.
type TakeOver struct {
	// Backup is the backup's ID, BackupIDLen hex digits. Repeating the same ID changes nothing.
	Backup string `cbor:"1,keyasint"`
	// Last holds the old cluster's counters at the time of the backup.
	Last Counters `cbor:"2,keyasint"`
	// Cluster is the old cluster's ID, or "" if the backup has none. It requires version 2.
	Cluster string `cbor:"3,keyasint,omitempty"`
	// Removed lists the limits that the old cluster had removed at the time of the backup, sorted by
	// name. It requires version 2.
	Removed []Removed `cbor:"4,keyasint,omitempty"`
	// Access holds the old cluster's clients and permissions, which this cluster adopts. It requires
	// version 5.
	Access []access.Client `cbor:"5,keyasint,omitempty"`
	// Staged keeps every limit closed until a Load finishes the restore. It requires version 7.
	Staged bool `cbor:"6,keyasint,omitempty"`
	// Adopt accepts a cluster that has had budgets: see beginRestore. It requires version 7.
	Adopt bool `cbor:"7,keyasint,omitempty"`
	// WindowTime is what State.WindowTime of the old cluster would be now, by wall clocks, or 0 if
	// that is unknown. Fixed windows count from it, and so keep their ends. It requires version 9.
	WindowTime time.Duration `cbor:"8,keyasint,omitempty"`
	// Lineage is that of this cluster, or zero if it is unknown. It requires version 9.
	Lineage Lineage `cbor:"9,keyasint,omitzero"`
}

const (
	// BackupIDLen is the length of a backup's ID, which is a SHA-256 in hex.
	BackupIDLen = 64
	// SerialJump is the fewest serial numbers that a restore skips, because the old cluster kept
	// issuing them after the backup. It would take five years to use them at 100,000 leases a second.
	SerialJump = 1 << 44
	// Successors of one state add an offset to SerialJump, so that a trace tells their sessions apart
	// and orders them. It grows faster with the wall time than a cluster issues serial numbers, and
	// repeats after 101 days.
	offsetsPerMilli, maxSerialOffset = 1000, SerialJump / 2
	// MaxSerial keeps all numbers exact in JSON parsers that store them as doubles. It leaves room for
	// 340 restores, each from a backup of the last one.
	MaxSerial = 1 << 53
)

// origin records the restore of a backup into this cluster.
type origin struct {
	ledger.Origin
	Backup string `cbor:"1,keyasint"`
	// Floor holds the highest serial numbers that the old cluster may have issued. This cluster issues
	// only higher ones.
	Floor Counters `cbor:"3,keyasint"`
	// Cluster is the old cluster's id, or "" if the backup had none.
	Cluster string `cbor:"4,keyasint,omitempty"`
	// Wall is the wall time at At. HistoryUntil is the end of the imported usage history. These and
	// the following fields are 0 before version 8.
	Wall         backup.UnixMillis `cbor:"50,keyasint,omitempty"`
	HistoryUntil backup.UnixMillis `cbor:"51,keyasint,omitempty"`
	// HistoryRecords counts the imported records of that history.
	HistoryRecords int `cbor:"52,keyasint,omitempty"`
	// LastAuditID is the backup's last audit record ID. This cluster's own audit records have larger
	// IDs.
	LastAuditID uint64 `cbor:"53,keyasint,omitempty"`
	// Lineage is that of the TakeOver.
	Lineage Lineage `cbor:"70,keyasint,omitzero"`
}

// Validate returns an error for the first field that is out of range.
func (c TakeOver) Validate() error {
	if !ValidBackupID(c.Backup) {
		return fmt.Errorf("backup: is %.70q, must be %d hex digits, 0-9 and a-f",
			c.Backup, BackupIDLen)
	}
	if c.Cluster != "" && !ValidClusterID(c.Cluster) {
		return fmt.Errorf("cluster: is %.40q, must be %d hex digits, 0-9 and a-f",
			c.Cluster, ClusterIDLen)
	}
	if err := c.Last.checkJump(); err != nil {
		return err
	}
	if c.WindowTime < 0 || c.WindowTime > backup.MaxWindowTime {
		return fmt.Errorf("window_time: is %d ns, must be in 0..%d", int64(c.WindowTime),
			int64(backup.MaxWindowTime))
	}
	if err := c.Lineage.validate(); err != nil {
		return err
	}
	if err := access.Validate(c.Access); err != nil {
		return err
	}
	return checkRemoved(c.Removed)
}

// ValidBackupID reports whether id is a well-formed backup ID.
func ValidBackupID(id string) bool { return isHex(id, BackupIDLen) }

// isHex reports whether s has n lower-case hex digits and nothing else.
func isHex(s string, n int) bool {
	return len(s) == n && strings.Trim(s, "0123456789abcdef") == ""
}

// takeOver makes this cluster the successor of another one.
func (s *State) takeOver(c *TakeOver) Result {
	switch {
	case s.origin != nil && s.origin.Backup == c.Backup:
		return Result{Code: CodeDone}
	case s.origin != nil:
		return Result{Code: CodeNotNew, Detail: fmt.Sprintf(
			"this cluster was restored from another backup, %.12s", s.origin.Backup)}
	case s.last != Counters{}:
		return Result{Code: CodeNotNew, Detail: "this cluster has had budgets of its own"}
	}
	s.last = c.Last.plus(c.Last.jump(c.Lineage.Since))
	s.origin = &origin{Backup: c.Backup, Floor: s.last, Cluster: c.Cluster, Lineage: c.Lineage,
		Origin: ledger.Origin{At: s.t, Removed: c.Removed, Timed: s.version.has(featureTimedLeases),
			Staged: c.Staged, Restoring: c.Staged}}
	if c.Staged { // the backup's records are those of the old accounts: see finishRestore
		s.ledger.UseAccounts(false)
	}
	if c.WindowTime > 0 {
		s.origin.Phase = c.WindowTime - time.Duration(s.t)
	}
	if s.version.has(featureBackupLedger) {
		s.origin.Wall = s.usage.WallTime(s.t)
	}
	if len(c.Access) > 0 {
		s.access = newAccessItem(s.access.Revision+1, c.Access)
	}
	if s.version.has(featureCountedLeases) {
		s.assumeLostLeases()
	}
	s.emitTakeOver()
	return Result{Code: CodeDone, Changed: true}
}

// WindowTime returns the time in which fixed windows are counted, at the cluster time now. The two
// differ only in a restored cluster, whose window time continues that of the old cluster.
func (s *State) WindowTime(now budget.Instant) time.Duration {
	if s.origin == nil {
		return time.Duration(now)
	}
	return time.Duration(now) + s.origin.Phase
}

// counterNames names the elements of Counters.list.
var counterNames = [...]string{"session", "lease", "limit", "revision"}

func (c Counters) list() [4]uint64 {
	return [...]uint64{uint64(c.Session), uint64(c.Lease), c.Limit, c.Revision}
}

// plus returns c with n added to each counter.
func (c Counters) plus(n uint64) Counters {
	return Counters{Session: c.Session + lease.SessionID(n), Lease: c.Lease + lease.ID(n),
		Limit: c.Limit + n, Revision: c.Revision + n}
}

// max returns the greater of each counter.
func (c Counters) max(o Counters) Counters {
	return Counters{Session: max(c.Session, o.Session), Lease: max(c.Lease, o.Lease),
		Limit: max(c.Limit, o.Limit), Revision: max(c.Revision, o.Revision)}
}

// checkJump returns an error unless each counter has room for SerialJump.
func (c Counters) checkJump() error {
	for i, n := range c.list() {
		if n > MaxSerial-SerialJump {
			return fmt.Errorf("last.%s: is %d, must be at most %d",
				counterNames[i], n, int64(MaxSerial-SerialJump))
		}
	}
	return nil
}

// jump returns how many serial numbers a successor skips at a wall time. The counters must pass
// checkJump.
func (c Counters) jump(wall backup.UnixMillis) uint64 {
	counters, offset := c.list(), uint64(wall)*offsetsPerMilli
	return min(SerialJump+offset%maxSerialOffset, MaxSerial-slices.Max(counters[:]))
}

// checkTakeOver checks that a restored cluster uses no serial number of the old cluster, and that
// its record of the restore is valid.
func checkTakeOver(s *State) error {
	o := s.origin
	if o == nil {
		return nil
	}
	floor := o.Floor.list()
	for i, last := range s.last.list() {
		if floor[i] < SerialJump || floor[i] > MaxSerial || last < floor[i] {
			return fmt.Errorf("the last %s is %d, and %d was not its own",
				counterNames[i], last, floor[i])
		}
	}
	if !ValidBackupID(o.Backup) || o.At < 0 || o.At > s.t {
		return fmt.Errorf("backup %.70q was taken over at %d, T is %d", o.Backup, o.At, s.t)
	}
	if t := s.WindowTime(o.At); t < 0 || o.Phase != 0 && t > backup.MaxWindowTime {
		return fmt.Errorf("the window time of the restore is %d", t)
	}
	if err := checkRemoved(o.Removed); err != nil {
		return err
	}
	for name, p := range s.budgets {
		if p.revision <= o.Floor.Revision {
			return fmt.Errorf("budget %q has a revision up to %d", name, o.Floor.Revision)
		}
		for _, l := range p.states { // a retired or loaded limit may be from before the restore
			if l.Serial() <= o.Floor.Limit && !o.Loaded {
				return fmt.Errorf("limit %d has a number up to %d", l.Serial(), o.Floor.Limit)
			}
		}
	}
	for id, ss := range s.sessions {
		if id <= o.Floor.Session {
			return fmt.Errorf("session %d has a number up to %d", id, o.Floor.Session)
		}
		for _, held := range ss.Leases {
			if held.ID <= o.Floor.Lease {
				return fmt.Errorf("lease %d has a number up to %d", held.ID, o.Floor.Lease)
			}
		}
	}
	return nil
}
