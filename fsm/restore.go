package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/fsm/internal/audit"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/trace"
)

// RestoreBackup replaces the state with the snapshot of a lost cluster. The snapshot arrives in
// chunks, which change nothing else, and a last command loads it atomically. It requires version
// 10.
//
// The loaded state is recovered as by Recover, and ages by the time that wall clocks show to have
// passed. Every limit is then closed until the lost cluster's leases no longer count. That wait
// starts at the load, so no wall clock can shorten it. Unless WaitForLeases is set, a Resume
// follows at once. Cluster time continues that of the snapshot, and so may step in either
// direction.
type RestoreBackup struct {
	// Upload is a random number other than 0, which the commands of one attempt share.
	Upload uint64 `cbor:"1,keyasint"`
	// Offset is the number of the snapshot's bytes that precede Data. A chunk at 0 replaces any other
	// upload, and a repeated chunk changes nothing.
	Offset int64  `cbor:"2,keyasint,omitempty"`
	Data   []byte `cbor:"3,keyasint,omitempty"`
	// Backup is the backup's ID. If it is set, Data is empty, and the command loads the upload.
	// Repeating that changes nothing.
	Backup string `cbor:"4,keyasint,omitempty"`
	// WaitForLeases keeps every limit closed for as long as the bound requires, or until a Resume.
	WaitForLeases bool `cbor:"5,keyasint,omitempty"`
}

// maxBackupAge bounds the time by which a restore ages a snapshot. No period is longer, and a wrong
// clock must not use up the range of cluster time.
const maxBackupAge = budget.MaxPer

// Validate returns an error for the first field that is out of range.
func (c RestoreBackup) Validate() error {
	switch {
	case c.Upload == 0:
		return errors.New("upload: is 0, must be a random number")
	case c.Offset < 0 || c.Offset > maxUploadBytes:
		return fmt.Errorf("offset: is %d, must be in 0..%d", c.Offset, int64(maxUploadBytes))
	case c.Backup == "" && (len(c.Data) == 0 || len(c.Data) > MaxSnapshotChunk):
		return fmt.Errorf("data: has %d bytes, must have 1..%d", len(c.Data), MaxSnapshotChunk)
	case c.Backup != "" && (!ValidBackupID(c.Backup) || len(c.Data) > 0):
		return fmt.Errorf("backup: is %.70q, must be %d hex digits, and set without data",
			c.Backup, BackupIDLen)
	}
	return nil
}

// restoreBackup handles a RestoreBackup. A load leaves the new state in s.successor.
func (s *State) restoreBackup(c *RestoreBackup, actor *Actor) Result {
	restored := s.origin != nil && !s.origin.Restoring
	switch {
	case s.version.before10():
		return needsVersion("restore", version10, s.version)
	case restored && (c.Backup == "" || c.Backup == s.origin.Backup):
		return Result{Code: CodeDone} // only the load can tell a repeated restore from another one
	case restored:
		return Result{Code: CodeNotNew, Detail: fmt.Sprintf(
			"this cluster was restored from another backup, %.12s", s.origin.Backup)}
	case c.Backup == "":
		return s.upload.add(c, s.t)
	case c.Upload != s.upload.ID || c.Offset != s.upload.Bytes:
		return uploadInterrupted()
	case s.upload.Refusal == CodeFull: // the retry of a load that outlasted its call
		return s.exceedsAccountMemory()
	case s.upload.Refusal != 0:
		return Result{Code: s.upload.Refusal, Detail: "the cluster has refused the backup: run " +
			"'leased cluster verify' on it"}
	}
	next, res := s.loadUpload(c)
	if res.Code != CodeDone {
		s.upload.refuse(res.Code)
		return res
	}
	before := audit.Access{Enabled: s.access.rights != nil, Clients: s.access.Clients}
	after := audit.Access{Enabled: next.access.rights != nil, Clients: next.access.Clients}
	records := audit.RestoreStarted(c.Backup, next.origin.Cluster, 0)
	if !c.WaitForLeases {
		records = append(records, audit.Resumed(""))
	}
	for _, r := range append(records, audit.AccessChanges(before, after)...) {
		if actor != nil {
			r.Actor = actor.Bounded()
		}
		r.ID = next.audit.Append(r)
		s.audited = append(s.audited, r)
	}
	s.successor = next
	return res
}

// loadUpload returns the state that replaces s, and does not change s.
func (s *State) loadUpload(c *RestoreBackup) (next *State, res Result) {
	// The snapshot is input. If it breaks an assertion, every replica must refuse it and go on.
	defer func() {
		if violation := recover(); violation != nil {
			next, res = nil, Result{Code: CodeInvalid, Detail: fmt.Sprintf("snapshot: %.300v", violation)}
		}
	}()
	var discard trace.Sink // the trace continues with a preamble of the result
	if s.sink != nil {
		discard = func(trace.Event) {}
	}
	next = New(discard)
	next.bounds, next.compaction = s.bounds, s.compaction
	_, _, err := restore(next, s.upload.reader())
	switch {
	case errors.Is(err, ErrNewer) || err == nil && next.version > s.version:
		return nil, Result{Code: CodeVersion, Detail: fmt.Sprintf(
			"the backup needs a later cluster version than %d: upgrade the nodes first", s.version)}
	case err != nil:
		return nil, Result{Code: CodeInvalid, Detail: fmt.Sprintf("snapshot: %.300v", err)}
	case next.cluster == s.cluster:
		return nil, Result{Code: CodeNotNew, Detail: "the backup was taken from this cluster"}
	case next.Restoring():
		return nil, Result{Code: CodeInvalid, Detail: "the backup was taken during a restore that " +
			"was not finished: use the backup that was being restored"}
	}
	if err := cmp.Or(next.last.checkJump(), s.last.checkJump()); err != nil {
		return nil, Result{Code: CodeInvalid, Detail: "snapshot: " + err.Error()}
	}
	lostMemory := next.AccountMemory() // a full cluster may exceed it, and must still be restorable
	next.replace(s, c)
	if memory := next.AccountMemory(); next.AccountBytes() > memory && memory < lostMemory {
		return nil, s.exceedsAccountMemory()
	}
	return next, Result{Code: CodeDone, Changed: true}
}

func (s *State) exceedsAccountMemory() Result {
	return Result{Code: CodeFull, Detail: fmt.Sprintf("accounts: the backup needs more than the %d "+
		"MiB of account memory; raise --account-memory, and run the restore again",
		s.AccountMemory()>>20)}
}

// replace turns s, the state of a backup, into that of the cluster whose state is now own.
func (s *State) replace(own *State, c *RestoreBackup) {
	lost, backupWall, wall := s.cluster, s.usage.WallTime(s.t), own.usage.WallTime(own.t)
	var age time.Duration
	if backupWall != 0 && wall > backupWall {
		age = min(wall.Time().Sub(backupWall.Time()), maxBackupAge, MaxStamp.Sub(s.t))
	}
	s.upload, s.journal = upload{}, spendJournal{}
	s.Apply(s.index+1, max(1, s.term), Entry{Open: true})
	s.applyOffline(Command{Upgrade: &Upgrade{Version: own.version, Cluster: own.cluster}})
	s.setCapacity(&SetCapacity{AccountMemory: own.accountMemory})

	o := s.nextOrigin(s.t.Add(age), c)
	s.last = s.last.max(own.last)
	s.access.Revision = max(s.access.Revision, own.access.Revision)
	o.Cluster, o.Wall, o.Floor = lost, wall, s.succeed(own.cluster, wall)
	s.origin, s.recovered = o, nil
	if own.recovered != nil {
		s.recovered = new(*own.recovered)
		s.recovered.Restored = false
	}

	for _, r := range s.receipts.queue { // operators repeat the latest credits after a restore
		r.At = o.At
	}
	s.ledger.ForgetSlowdowns()
	s.ledger.Close() // before time passes, so that a limit that was closed already does not open
	s.Apply(s.index+1, s.term, Entry{Epoch: s.epoch, Stamp: o.At,
		Wall: budget.Calendar(wall) * budget.Calendar(time.Millisecond)})
	s.assumeLostLeases()
	s.keepSettings(own)
	s.keepUsage(own)
	spendLedger{s}.keepSpend(own)
	s.ledger.Recount()
}

// nextOrigin returns the origin of a restore of this state at an instant. It stores what is still
// needed of the present one.
func (s *State) nextOrigin(at budget.Instant, c *RestoreBackup) *origin {
	o := &origin{Backup: c.Backup, HistoryUntil: s.usage.WallTime(s.t), Origin: ledger.Origin{
		At: at, Removed: s.Removed(), Timed: true, Staged: true, Loaded: true,
		Resumed: !c.WaitForLeases}}
	if s.origin == nil {
		return o
	}
	o.Phase = s.origin.Phase
	if gap, ok := s.restoreGap(); ok && gap.To == o.HistoryUntil { // nothing was recorded since
		o.HistoryUntil = gap.From
	} else if ok {
		s.usage.AddGap(gap)
	}
	return o
}

// restoreGap returns the period from the end of the backup's usage history to the restore.
func (s *State) restoreGap() (_ backup.Gap, ok bool) {
	o := s.origin
	if o == nil || !s.usage.ClockSet() {
		return backup.Gap{}, false
	}
	to := cmp.Or(o.Wall, s.usage.WallTime(o.At)) // a restore before version 8 has no Wall
	return backup.Gap{From: min(o.HistoryUntil, to), To: to, Cause: backup.CauseRestore}, true
}

// handOver returns the successor of s, positioned in the log where s is.
func (s *State) handOver() *State {
	next := s.successor
	next.epoch, next.index, next.term = s.epoch, s.index, s.term
	next.entries, next.digest = s.entries, s.digest
	next.sink, next.events = s.sink, nil
	return next
}
