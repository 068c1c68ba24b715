package fsm

import (
	"fmt"

	"github.com/leased-io/leased/budget"
)

// Apply applies the entry at a Raft index and term (TLA+ action Commit), and returns one result for
// each of its commands. An entry that opens an epoch has no results.
//
// An entry that needs a later cluster version than LatestVersion stops the state permanently: that
// entry and all later ones change nothing and have no results, and Err returns the reason.
//
// Apply panics if the log is corrupt: if the index does not increase, the term decreases, or
// EncodeEntry would reject the entry.
func (s *State) Apply(index, term uint64, e Entry) []Result {
	if err := e.check(); err != nil {
		panic(violationMessage("WellFormed", index, term, err.Error()))
	}
	if index <= s.index || term < s.term {
		panic(violationMessage("LogOrder", index, term,
			fmt.Sprintf("the last entry was index %d term %d", s.index, s.term)))
	}
	effective := e.Open || e.Epoch == s.epoch && s.epoch != 0
	if s.err == nil && effective {
		s.err = s.understands(index, &e)
	}
	if s.err != nil {
		return nil
	}
	s.index, s.term, s.revised, s.freed, s.low, s.upgraded =
		index, term, s.revised[:0], s.freed[:0], s.low[:0], false
	s.reset = s.reset[:0]
	s.audited = nil // not reused, because the node retains the previous slice
	s.leapAnnounced, s.leapApplied, s.converted = false, false, false
	var results []Result
	switch {
	case e.Open:
		s.epoch = term
		s.emitEpoch()
	case !effective:
		results = rejectStaleEpoch(e.Commands)
	default:
		s.usage.Elapse(e.Stamp.Sub(s.t))
		s.advance(e.Stamp)
		s.advanceUsage(e.Wall)
		if !s.holds.Empty() {
			spendLedger{s}.expire()
		}
		results = make([]Result, len(e.Commands))
		for i := range e.Commands {
			results[i] = s.applyAndAudit(&e.Commands[i])
			if s.successor != nil { // the rest was stamped by a clock that no longer applies
				copy(results[i+1:], rejectStaleEpoch(e.Commands[i+1:]))
				break
			}
			if s.calendar.LeapDue(s.t) { // the command has announced it, or ended the last lease
				s.advance(s.t)
			}
		}
		s.usage.Compact()
		s.usage.Evict()
		s.ledger.Recount()
	}
	s.entries++
	s.updateDigest(results)
	s.flush(e, effective)
	return results
}

// violationMessage returns the panic message for a violated invariant.
func violationMessage(invariant string, index, term uint64, detail string) string {
	return fmt.Sprintf("fsm: %s is broken at index %d term %d: %s", invariant, index, term, detail)
}

// rejectStaleEpoch rejects the commands of an entry that is not from the open epoch (R3).
func rejectStaleEpoch(commands []Command) []Result {
	results := make([]Result, len(commands))
	for i, c := range commands {
		results[i] = Result{Code: CodeStaleEpoch}
		if reason := c.invalidReason(); reason != "" {
			results[i] = Result{Code: CodeInvalid, Detail: reason}
		}
	}
	return results
}

// advance moves cluster time forward (R4), rolls windows and expires whatever is due.
func (s *State) advance(stamp budget.Instant) {
	before := s.t
	s.t = max(s.t, stamp)
	s.advanceCalendar(before)
	s.ledger.Roll(s.t)
	s.expireSessions()
	s.batches.Expire(s.t, s.bounds.expired)
	s.expireReservations()
	if deleted := s.ledger.Expire(s.bounds.expired); len(deleted) > 0 {
		s.markDeleted(deleted)
	}
	s.ledger.Reclaim(before, max(1, s.bounds.expired/4))
	s.expireReceipts()
	s.expireOverrides()
	s.ledger.RepayOverspend()
	s.expireRestore()
}

// applyCommand validates and executes one command.
func (s *State) applyCommand(c Command) Result {
	if reason := c.invalidReason(); reason != "" {
		return Result{Code: CodeInvalid, Detail: reason}
	}
	if rejection, rejected := s.rejectEarlyField(&c); rejected {
		return rejection
	}
	switch {
	case c.Decide != nil:
		return s.decideBatch(c.Decide)
	case c.OpenSession != nil:
		return s.openSession(c.OpenSession)
	case c.Acquire != nil:
		return s.acquire(c.Acquire)
	case c.Return != nil:
		return s.returnCredits(c.Return)
	case c.Spend != nil:
		return spendLedger{s}.report(c.Spend)
	case c.Shadow != nil:
		return s.reportShadow(c.Shadow)
	case c.isMerged() && s.version.before10():
		return needsVersion("documents", version10, s.version)
	case c.PutBudget != nil && c.PutBudget.Documents != nil:
		return s.putMerged(c.PutBudget)
	case c.PutBudget != nil:
		return s.putBudget(c.PutBudget)
	case c.TakeOver != nil:
		return s.beginRestore(c.TakeOver)
	case c.Restore != nil:
		return s.restoreBackup(c.Restore, c.Actor)
	case c.Load != nil:
		return s.load(c.Load)
	case c.Resume != nil:
		return s.resume(c.Resume)
	case c.SetLimit != nil:
		return s.setLimit(c.SetLimit)
	case c.RecordCluster != nil:
		return s.recordCluster(c.RecordCluster)
	case c.SetKeys != nil:
		return s.setKeys(c.SetKeys)
	case c.Credit != nil:
		return s.credit(c.Credit)
	case c.CreateVirtualKeys != nil:
		return s.createVirtualKeys(c.CreateVirtualKeys)
	case c.RevokeVirtualKeys != nil:
		return s.revokeVirtualKeys(c.RevokeVirtualKeys)
	case c.SetObjectOwners != nil:
		return s.setObjectOwners(c.SetObjectOwners)
	case c.AddObjectSecret != nil:
		return s.addObjectSecret(c.AddObjectSecret)
	case c.Calendar != nil:
		return s.setCalendar(c.Calendar)
	case c.Capacity != nil:
		return s.setCapacity(c.Capacity)
	case c.Upgrade != nil:
		return s.upgrade(c.Upgrade)
	case c.Reserve != nil:
		return s.reserveByMode(c.Reserve)
	case c.Settle != nil:
		return s.settleReservation(c.Settle)
	case c.PutAccess != nil:
		return s.putAccess(c.PutAccess)
	default:
		return s.deleteBudget(c.DeleteBudget)
	}
}
