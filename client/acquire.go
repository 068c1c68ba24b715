package client

import (
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// slotTries is how many attempts the lease of a slot has time for: one that hangs must not lose the
// slot.
const slotTries = 4

// acquireCallLocked returns the call that has a request of the holder decided.
func (l *Limiter) acquireCallLocked(request lease.Request) *call {
	var attempt uint64
	var answer lease.Answer
	epoch, expectsChange := l.client.denials.Epoch(), l.key.notified
	l.key.notified = false
	message := wire.EncodeRequest(request)
	for _, h := range l.holder.Holdings() {
		message.Holdings = append(message.Holdings, &leasedv1.Holding{
			Unspent: int64(h.Unspent), Queued: int64(h.Queued), Standby: int64(h.Standby)})
	}
	return l.newCall(rpc.Request{
		Method: rpc.Acquire, Message: message, Timeout: l.callTimeoutLocked(),
		Sending: func() { attempt = l.sending() },
		Read: func(m proto.Message) (err error) {
			answer, err = wire.DecodeAnswer(m.(*leasedv1.AcquireResponse), request)
			return err
		},
	}, func(err error) bool {
		if err != nil {
			l.refusedLocked(err)
			return false
		}
		l.reportChangeLocked(answer, expectsChange)
		l.acceptLocked(attempt, answer)
		l.rememberAnswerLocked(request, answer, epoch)
		l.resetBackoffLocked(request, answer)
		return isUseful(answer)
	})
}

// sending notes that the holder's request is sent next, and returns the attempt that this is. The
// life of what is granted counts from here (R7).
func (l *Limiter) sending() (attempt uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.clock.now()
	l.sentAt = now.Mono
	return l.holder.StartAttempt(now)
}

// callTimeoutLocked returns how long one attempt may take.
func (l *Limiter) callTimeoutLocked() time.Duration {
	least := l.client.cluster.CallTimeout()
	for _, limit := range l.layout.Limits() {
		if limit.Kind == budget.KindSlots {
			least = min(least, limit.Per/slotTries)
		}
	}
	return least
}

// acceptLocked hands the coordinator's answer to the holder, and what it brought to the queue.
func (l *Limiter) acceptLocked(attempt uint64, a lease.Answer) {
	l.failure = failure{}
	now := l.clock.now()
	l.holder.Accept(now, attempt, a)
	if len(a.Balances) > 0 {
		l.forgetDirectLocked()
	}
	l.noteLostSlotsLocked()
	if a.Outcome == lease.Changed {
		l.layOutLocked()
		if l.keys == nil {
			l.client.learn(l.budget, wire.Session{Revision: a.Revision, Limits: l.holder.Limits(),
				Levels: l.holder.Levels(), Rules: l.holder.Rules(), DriftPPM: a.DriftPPM})
		}
	}
	switch a.Outcome {
	case lease.Granted:
		l.denial = denial{}
	case lease.Denied:
		l.noteDenialLocked(now)
	case lease.TooLarge:
		l.tooLarge = a.Limit
	case lease.UnknownBudget:
		l.failAllLocked(Decision{Verdict: UnknownBudget, Decider: l.by})
	case lease.UnknownSession, lease.Stale:
		// Stale means that another holder speaks for this session, as in a cloned process.
		l.lost = true
	}
	head := l.queue.next()
	l.serveLocked()
	l.denyUnservedLocked(a.Balances, a.Denial, head)
	l.trackShortfallLocked(a.Balances)
}

// resetBackoffLocked keeps changes of the budget from counting as repeated faults. Otherwise each
// would double the pause of an idle limiter, which would then learn of the next one late.
func (l *Limiter) resetBackoffLocked(request lease.Request, a lease.Answer) {
	if a.Outcome == lease.Changed && a.Revision > request.Revision {
		l.faults = rpc.Backoff{Max: faultMax}
	}
}

// isUseful reports whether an answer lets the holder spend, or rest until a given time.
func isUseful(a lease.Answer) bool {
	switch a.Outcome {
	case lease.Granted:
		return !slices.ContainsFunc(a.Grants, func(g lease.Grant) bool { return g.TTL <= 0 })
	case lease.Denied:
		return a.Denial.RetryAfter > 0 || a.Turn > 0
	default:
		return false
	}
}

// refusedLocked notes a request that the cluster has rejected as malformed or not permitted. A new
// session starts over without it.
func (l *Limiter) refusedLocked(err error) {
	if errors.Is(err, ErrClosed) {
		return
	}
	l.failure = failure{err: err}
	l.lost = true
}
