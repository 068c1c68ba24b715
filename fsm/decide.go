package fsm

import (
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/batches"
	"github.com/leased-io/leased/fsm/internal/usage"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// A Decide command is a batch of direct decisions: see package direct. This file handles the batch
// as a whole, and decide_items.go decides its items. Package batches stores the decided batches.

// decideBatch handles a Decide command. Its updates take effect whatever becomes of its items.
func (s *State) decideBatch(b *direct.Batch) Result {
	var renewed []time.Duration
	if b.Updates != nil {
		renewed = s.applyUpdates(b.Updates)
	}
	res, holds := Result{Code: CodeDone}, len(b.Holds)+b.Updates.Len() > 0
	if len(b.Sessions) > 0 {
		stored, _ := s.batches.Find(b.Sessions[0].ID, b.Serial)
		if stored != nil && len(b.Holds) > 0 { // version 9 may have granted the items without holds
			holds = len(stored.Holds) > 0
		}
		res = s.decideItems(b)
	}
	res.Holds, res.Renewed = holds, renewed
	return res
}

// decideItems handles a batch that has sessions. Unused and Floor take effect whenever the first
// session exists. Only CodeDone is stored: after any other code, a retry is decided anew.
func (s *State) decideItems(b *direct.Batch) Result {
	id := b.Sessions[0].ID
	ss, _ := s.session(id)
	if ss == nil {
		return Result{Code: CodeUnknownSession}
	}
	s.touch(ss)
	s.emitBatch(b)
	if len(b.Unused) > 0 {
		s.cancelUnusedHolds(id, b.Unused)
		s.batches.TakeUnused(id, b.Unused, func(stored *batches.Batch, c batches.Charge) {
			s.refundCharge(id, stored, c)
		})
	}
	s.batches.Confirm(id, b.Floor, s.confirmBatch)
	if b.Serial != 0 {
		switch stored, stale := s.batches.Find(id, b.Serial); {
		case stored != nil:
			return s.replayBatch(b, stored)
		case stale:
			return Result{Code: CodeStale}
		}
	}
	d := &s.decider
	defer d.release()
	d.start(s, b, s.t)
	for i, named := range b.Sessions {
		ss, sc := s.session(named.ID)
		if ss == nil {
			return Result{Code: CodeUnknownSession, Limit: i}
		}
		switch ss = s.touch(ss); {
		case sc.hierarchy == nil:
			return Result{Code: CodeUnknownBudget, Limit: i}
		case !sc.isCurrentForNewKey(named.Revision):
			return Result{Code: CodeChanged, Revision: sc.revision, Limit: i}
		}
		d.addSession(ss, &sc)
	}
	res := Result{Code: CodeDone, Revision: d.sessions[0].scope.revision, Decided: &Decided{}}
	if b.Serial != 0 {
		for d.prefetch(); d.next(); {
			d.decideItem()
		}
		stored := d.decidedBatch()
		s.batches.Add(id, stored, s.bounds.batches)
		*res.Decided = Decided{Answers: stored.Answers, Denials: append([]DeniedItem(nil), d.denials...)}
		for i := range d.limits {
			res.Decided.Confirm = res.Decided.Confirm || d.limits[i].Confirm
		}
	}
	return res
}

// peekBatch returns the result that a valid batch would have at t, which is not before cluster
// time, if every item would be Denied and the batch would refund and shorten nothing. Otherwise
// it returns false. It does not modify the state.
func (s *State) peekBatch(b *direct.Batch, t budget.Instant) (Result, bool) {
	id := b.Sessions[0].ID
	if stored, stale := s.batches.Find(id, b.Serial); stored != nil || stale || b.Serial == 0 ||
		len(b.Unused)+len(b.Forbidden)+b.Updates.Len() > 0 {
		return Result{}, false
	}
	if next := s.NextExpiry(); next != 0 && next <= t ||
		slices.ContainsFunc(s.batches.Of(id),
			func(stored *batches.Batch) bool { return stored.Serial < b.Floor && s.shortens(stored) }) {
		return Result{}, false
	}
	var d decider
	d.start(s, b, t)
	for _, named := range b.Sessions {
		ss := s.sessions[named.ID]
		if ss == nil || ss.expires() <= t {
			return Result{}, false
		}
		sc, fits := s.scopeOf(ss)
		if !fits || sc.hierarchy == nil || !sc.isCurrentForNewKey(named.Revision) {
			return Result{}, false
		}
		d.addSession(ss, &sc)
	}
	for d.next() {
		if !d.peekItem() {
			return Result{}, false
		}
	}
	return Result{Code: CodeDone, Revision: d.sessions[0].scope.revision,
		Decided: &Decided{Answers: d.answers, Denials: d.denials}}, true
}

// replayBatch answers a retry with the stored answers (R8), and the time since the decision (R5).
func (s *State) replayBatch(b *direct.Batch, stored *batches.Batch) Result {
	if stored.Checksum != batches.Checksum(b) {
		return Result{Code: CodeInvalid, Detail: fmt.Sprintf(
			"serial: is %d, which other items have used; must be new for each batch", b.Serial)}
	}
	elapsed := s.t.Sub(stored.At)
	s.emitBatchReplay(b, elapsed)
	return Result{Code: CodeDone, Revision: stored.Revision,
		Decided: &Decided{Answers: stored.Answers, Elapsed: elapsed, Confirm: s.shortens(stored)}}
}

// refundCharge refunds a charge of an unused grant if a lease could be returned (R8). It leaves the
// usage history in any case, because no request was admitted.
func (s *State) refundCharge(id lease.SessionID, b *batches.Batch, c batches.Charge) {
	held := b.Lease(c)
	l, ok := s.ledger.Limit(held.Limit), s.ledger.Refundable(c.Key, held)
	s.emitUnused(id, b, c, ok)
	if ok {
		l.RefundDirect(c.Key, b.Terms[c.Terms].Tenant, held)
	}
	if l != nil && held.Hour != 0 {
		cell := usage.Cell{Budget: l.Budget(), Key: c.Key, Metric: l.Spec().Metric, Hour: held.Hour}
		s.usage.Return(&l.Meter, &cell, c.Amount)
	}
}

// confirmBatch ends the timed charges of a batch whose client admits no more requests on it.
func (s *State) confirmBatch(b *batches.Batch) {
	for i := range b.Terms {
		s.calendar.ReleaseLease(b.Terms[i].Deadline)
	}
	if !s.shortens(b) {
		return
	}
	for c := range b.All() {
		if until := s.confirmedUntil(b, c.Terms); until > 0 {
			held := b.Lease(c)
			s.ledger.Limit(held.Limit).ConfirmDirect(c.Key, held, until)
		}
	}
}

// shortens reports whether a confirmation would shorten a charge of the batch. It reads no item.
func (s *State) shortens(b *batches.Batch) bool {
	for i := range b.Terms {
		if s.confirmedUntil(b, i) > 0 {
			return len(b.Charges) > 0
		}
	}
	return false
}

// confirmedUntil returns when the charges of b.Terms[i] would end if they were confirmed now, or 0
// if they would not move.
func (s *State) confirmedUntil(b *batches.Batch, i int) budget.Instant {
	if l := s.ledger.Limit(b.Terms[i].Limit); l != nil {
		return l.ConfirmedUntil(b.Terms[i].Lease, s.t)
	}
	return 0
}

// endBatches forgets the batches of a session that has ended. Only a client that has closed the
// session admits no more requests on them.
func (s *State) endBatches(id lease.SessionID, closed bool) {
	stored := s.batches.Remove(id)
	if !closed {
		return
	}
	for _, b := range stored {
		s.confirmBatch(b)
	}
}

// checkBatches checks the stored batches, and that the accounts hold their returnable charges.
func checkBatches(s *State) error {
	err := s.batches.Check(s.t, s.bounds.batches, func(id lease.SessionID) bool {
		return s.sessions[id] != nil && s.version.has(featureDirectDecisions)
	})
	if err != nil {
		return err
	}
	return s.ledger.CheckDirect(s.batches.Charges, s.leases)
}
