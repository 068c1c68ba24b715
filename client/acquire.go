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
func (l *leaseCache) acquireCallLocked(request lease.Request) *call {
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
func (l *leaseCache) sending() (attempt uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.holder.StartAttempt(l.clock.now())
}

// callTimeoutLocked returns how long one attempt may take.
func (l *leaseCache) callTimeoutLocked() time.Duration {
	least := l.client.cluster.CallTimeout()
	for _, limit := range l.layout.Limits() {
		if limit.Kind == budget.KindSlots {
			least = min(least, limit.Per/slotTries)
		}
	}
	return least
}

// acceptLocked hands the coordinator's answer to the holder, and what it brought to the queue.
func (l *leaseCache) acceptLocked(attempt uint64, a lease.Answer) {
	l.failure = failure{}
	now := l.clock.now()
	l.holder.Accept(now, attempt, a)
	l.answers.Add(1)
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
		l.setDenialLocked(now, l.holder.Denial(now))
	case lease.TooLarge:
		l.tooLarge = a.Limit
	case lease.UnknownBudget:
		l.waiters.wakeAccount(l.key.id)
	case lease.UnknownSession, lease.Stale:
		// Stale means that another holder speaks for this session, as in a cloned process.
		l.lost = true
	}
	l.publishPathLocked()
	l.waiters.trackShortfall(l, a.Balances)
	l.wakeWaitersLocked()
}

// resetBackoffLocked keeps changes of the budget from counting as repeated faults. Otherwise each
// would double the pause of an idle limiter, which would then learn of the next one late.
func (l *leaseCache) resetBackoffLocked(request lease.Request, a lease.Answer) {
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
func (l *leaseCache) refusedLocked(err error) {
	if errors.Is(err, ErrClosed) {
		return
	}
	l.failure = failure{err: err}
	l.lost = true
	l.publishPathLocked()
}

// isRejectedLocked reports whether the cluster has had no capacity for the limiter's call for so
// long that callers without credits are shed. A full budget sheds them at once, so that they do not
// fill queues that other budgets share.
func (l *leaseCache) isRejectedLocked(now lease.Reading) bool {
	undecided, failed := errors.AsType[*rpc.Undecided](l.failure.err)
	return failed && undecided.Busy && l.call != nil &&
		(undecided.Full || time.Duration(now.Mono-l.call.since) >= l.unavailableAfter)
}

// isFullLocked reports whether the cluster has rejected the limiter's call, because its budget has
// no room for the key.
func (l *leaseCache) isFullLocked() bool {
	undecided, failed := errors.AsType[*rpc.Undecided](l.failure.err)
	return failed && undecided.Full
}
