package pipeline

import (
	"errors"
	"slices"
	"time"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// respondedLocked takes the response to an attempt. b is its batch, or nil if no caller waits.
func (p *Pipeline) respondedLocked(b *batch, a *attempt) {
	now := p.cfg.Now() // R10: after the response has arrived, and before anything is admitted
	r := &a.response
	p.driftPPM = max(p.cfg.DriftPPM, r.DriftPPM)
	p.policy.rtt.Record(time.Duration(now.Mono - a.sent.Mono))
	p.endBackoffsLocked()
	if len(a.terms) == 0 {
		return
	}
	carrier := a.terms[0].session
	if r.Acknowledges() {
		carrier.confirmations.acknowledge(a.floor)
	} else {
		carrier.confirmations.hurry()
	}
	// The cluster may have forgotten a batch that is retried, and the floor passes an abandoned one.
	a.staleIsExpected = b == nil || a.number > 1
	if r.Outcome == lease.Granted {
		if b != nil {
			p.admitLocked(b, a, now)
		}
		return
	}
	culprit := a.terms[r.Session].session
	p.dropCarrierLocked(culprit)
	if b != nil {
		b.undecided, b.culprit = b.undecided-1, culprit
		p.abandonLocked(b, ErrOutdated)
	}
	if r.Outcome == lease.UnknownSession && culprit == carrier {
		carrier.confirmations.discard()
	}
}

// endBackoffsLocked makes the retries due at once, because the cluster responds again. Otherwise a
// granted batch could time out while later ones are denied the credits that it holds. A batch that
// was rejected for the client's load keeps its pause.
func (p *Pipeline) endBackoffsLocked() {
	if p.failing {
		p.outbox.retryAt = 0
	}
	for _, b := range p.sent {
		if b.retryAt != 0 && !errors.Is(b.lastErr, rpc.ErrNoRoom) {
			b.retryAt = p.uptime()
		}
	}
}

// admitLocked finishes a batch with its answers. It admits the grants that are valid at now, and
// gives up the others.
func (p *Pipeline) admitLocked(b *batch, a *attempt, now lease.Reading) {
	admitted := p.newAdmissionTrace(b, a, now)
	for i := range b.items {
		it := &b.items[i]
		if it.index == notSent {
			continue
		}
		admitted.next()
		answer := &a.answers[it.index]
		if answer.Verdict != direct.Granted {
			continue
		}
		life := lease.Life(answer.Duration, p.driftPPM) // R6
		it.late = !isWithin(now, a.sent, life)
		if it.holds && !a.response.Holds {
			answer.Verdict, it.late = direct.NeedsLease, false
		}
		if it.late || it.left || answer.Verdict != direct.Granted {
			p.giveUpLocked(b, int(it.index))
		} else {
			admitted.record(int(it.index))
		}
	}
	if a.response.Confirm {
		b.carrier().confirmations.require(b.serial)
	}
	b.answers, b.at, b.sentAt = a.answers, now, a.sent
	b.elapsed, b.driftPPM = a.response.Elapsed, p.driftPPM
	b.refunding = len(b.carrier().confirmations.unused) > 0
	p.finishLocked(b)
	p.policy.answered(p.uptime(), b.waiters+p.waiters)
}

// isWithin reports whether less than life has passed from start to now, on both clocks (R6).
func isWithin(now, start lease.Reading, life time.Duration) bool {
	return life > 0 && isLess(now.Mono, start.Mono, life) && isLess(now.Wall, start.Wall, life)
}

// isLess reports whether now - start < d, without overflow. d is positive.
func isLess(now, start int64, d time.Duration) bool {
	return now < start || uint64(now)-uint64(start) < uint64(d)
}

// abandonLocked finishes a batch without answers. If an attempt may have taken effect, or still
// may, all items are given up: the floor makes the cluster reject an attempt that arrives later.
func (p *Pipeline) abandonLocked(b *batch, err error) {
	for i := 0; b.undecided > 0 && i < b.count; i++ {
		p.giveUpLocked(b, i)
	}
	if b.lastErr != nil { // the confirmation then also shows when the cluster responds again
		b.carrier().confirmations.require(b.serial)
	}
	b.err = err
	p.finishLocked(b)
}

// giveUpLocked lists an item as unused. It is never admitted (R8).
func (p *Pipeline) giveUpLocked(b *batch, index int) {
	id := direct.ItemID{Serial: b.serial, Item: index}
	p.traceGiveUp(b.carrier(), id)
	b.carrier().confirmations.addUnused(id)
}

// finishLocked lets the floor pass a batch. The caller must close b.done.
func (p *Pipeline) finishLocked(b *batch) {
	b.finished = true
	if b.serial == 0 || p.responses != b.responses {
		b.timer.Stop()
	}
	p.waiters -= b.waiters
	is := func(other *batch) bool { return other == b }
	p.sent, p.unsent = slices.DeleteFunc(p.sent, is), slices.DeleteFunc(p.unsent, is)
}
