package client

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

const (
	// closeTime bounds Close, also if its ctx has no end: nodes that do not answer cost no more.
	closeTime = 2 * time.Second
	// closeGrace is how long Close may take although its ctx has ended. A process that a signal stops
	// has no other context left, and should give back what it has all the same.
	closeGrace = time.Second
	// returnTimeout bounds one attempt to give back, so that closeTime has room for other nodes.
	returnTimeout = closeTime / 4
	// maxCloseErrors bounds the limiters that the error of Client.Close lists. In an outage, all fail.
	maxCloseErrors = 5
)

// omittedErrors are errors that a message only counts. errors.Is and errors.As still match them.
type omittedErrors []error

func (e omittedErrors) Error() string   { return fmt.Sprintf("and %d more", len(e)) }
func (e omittedErrors) Unwrap() []error { return e }

// closingContext returns the context of a Close: it ends with ctx, but not before closeGrace, and
// after most.
func closingContext(
	ctx context.Context, most time.Duration,
) (context.Context, context.CancelFunc) {
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), most)
	start := time.Now()
	stop := context.AfterFunc(ctx, func() {
		time.AfterFunc(closeGrace-time.Since(start), cancel)
	})
	return closing, func() {
		stop()
		cancel()
	}
}

// closing is the end of a limiter: it waits for the call that is under way, gives back what it
// holds, and is over.
type closing struct {
	closed   bool // every decision is Closed
	flushing bool // the direct decisions are not closed yet, and need the session
	// closeBy is the uptime when a closed key is over, whatever it still has. 0: the limiter is not
	// closed, or is not a key; then Close says when.
	closeBy   time.Duration
	returning budget.Credits // given up, and perhaps not taken back yet
	ended     chan struct{}  // closed when the limiter is over; nil: it is a key without amount
	closeErr  error          // set before
}

// Close implements Limiter.Close.
func (l *leaseCache) Close(ctx context.Context) error {
	closing, cancel := closingContext(ctx, closeTime)
	defer cancel()
	first := l.shut()
	if first {
		l.mu.Lock()
		l.flushing = true
		l.shutLocked()
		l.mu.Unlock()
		err := l.closeDirect(closing)
		l.mu.Lock()
		l.flushing, l.closeErr = false, err
		l.wakeLocked()
		l.mu.Unlock()
		_ = l.client.spend.Flush(closing) // the client keeps what is left
	}
	select {
	case <-l.ended:
	case <-closing.Done():
		cause := cmp.Or(ctx.Err(), closing.Err())
		if !first {
			return rpc.Named("close limiter on", l.budget, cause)
		}
		l.mu.Lock()
		l.giveUpLocked(rpc.Errorf("%w: %w", cause, ErrUnavailable))
		l.mu.Unlock()
	}
	if first {
		l.client.forget(l)
	}
	return l.closeErr
}

// shutLocked has every further decision be Closed, and begins to give back what the limiter holds.
func (l *leaseCache) shutLocked() {
	l.closed = true
	if l.keys != nil {
		l.closeBy = l.keys.leave(l)
	}
	l.holder.Reclaim(l.clock.now()) // ends the fast path
	// Nothing keeps the slots from now on. They are not given back, since the work may go on.
	for s := range l.slots.inUse {
		l.loseSlotLocked(s)
	}
	if l.phase == pausing {
		l.phase = resting
	}
	l.wakeLocked()
}

// returnCallLocked returns the call that gives back what a closed limiter holds, and ends its
// session.
func (l *leaseCache) returnCallLocked(now lease.Reading) *call {
	spent := l.holder.TakeSpent(now)
	returns := l.closeHolderLocked(now)
	corrections := l.holder.TakeCorrections()
	if !l.hasSessionLocked() {
		l.endLocked(nil) // without a session, the cluster cannot take anything back
		return nil
	}
	return l.newCall(rpc.Request{
		Method: rpc.Return, Timeout: returnTimeout,
		Message: &leasedv1.ReturnRequest{
			Session: uint64(l.session), Returns: wire.EncodeReturns(returns), Close: true,
			Corrections: wire.EncodeCorrections(corrections),
			Parts:       wire.EncodePartsAsks(l.holder.ReleasedParts()),
			Spent:       wire.EncodeSpent(spent),
		},
		Read: func(proto.Message) error { return nil }, // how much was taken is of no use here
	}, func(err error) bool {
		l.endLocked(err)
		return true
	})
}

// closeHolderLocked ends all leases, and returns what to give back of them.
func (l *leaseCache) closeHolderLocked(now lease.Reading) []lease.Return {
	l.returning += l.holder.HeldParts() // closing the session releases them
	returns := l.holder.Close(now)
	for _, r := range returns {
		l.returning += r.Amount
	}
	return returns
}

// notReturnedLocked notes that the coordinator did not answer what a closed limiter gives back. It
// is asked again only for credits: to forget the session early is a courtesy.
func (l *leaseCache) notReturnedLocked() {
	if l.returning == 0 {
		l.endLocked(nil)
	}
}

// giveUpLocked ends a closed limiter, whatever it still has to give back.
func (l *leaseCache) giveUpLocked(cause error) {
	if l.phase != over {
		l.closeHolderLocked(l.clock.now())
		l.endLocked(cause)
	}
}

// endLocked ends a closed limiter. cause says why it may not have given everything back.
func (l *leaseCache) endLocked(cause error) {
	undecided := false
	if l.call != nil {
		undecided = l.call.Method == rpc.Acquire
		l.client.batcher.Drop(&l.call.Request)
	}
	l.phase, l.call = over, nil
	l.endCatchUpLocked()
	l.flushCountsLocked()
	l.record.close(l)
	l.client.sessions.put(l, 0)
	if cause != nil && !l.lost && (l.returning > 0 || undecided) {
		l.closeErr = rpc.Named("close limiter on", l.budget,
			fmt.Errorf("%d credits may not have been returned: %w", l.returning, cause))
	}
	if l.keys != nil {
		l.keys.unindexLocked(l)
		l.keys.leftLocked(l)
		return
	}
	close(l.ended)
}

// leave notes that a key begins to give back what it has, and returns when it is over at the
// latest.
func (k *KeyedLimiter) leave(l *leaseCache) time.Duration {
	k.mu.Lock()
	if k.leavingKeys == nil {
		k.leavingKeys = map[*leaseCache]struct{}{}
	}
	k.leavingKeys[l] = struct{}{}
	k.mu.Unlock()
	return k.client.scheduler.uptime() + leaveCalls*k.client.cluster.CallTimeout() +
		batchesTime(k.leaving.Add(1))
}

// batchesTime is how long the batches may take in which n keys give back.
func batchesTime(n int64) time.Duration { return time.Duration(n/rpc.MaxBatch) * batchTime }
