package wallet

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/lease"
)

const (
	// maxQueued bounds the entries that wait for the cluster. Beyond it, no request is admitted, since
	// its cost could not be recorded.
	maxQueued = 1 << 19
	// refusalPause is how long the reporter waits after the cluster has refused a whole report.
	refusalPause = time.Second
	// flushTimeout bounds Flush. It covers a leader election.
	flushTimeout = 5 * time.Second
	// settleTimeout is how long Close waits for requests in flight. One that was just cancelled, or
	// whose caller has left at the finish reason, settles in another goroutine.
	settleTimeout = 750 * time.Millisecond
)

// Config connects a Reporter to its client. All fields are required.
type Config struct {
	// Send repeats a report until it is answered or refused, or ctx ends. made is when the report's
	// ages were measured.
	Send func(ctx context.Context, r *spend.Report, made lease.Reading) (Response, error)
	// Job implements Wallet.Job.
	Job func(ctx context.Context, id spend.JobID) (note string, open bool, err error)
	// ExchangeSizes stores sizes in the cluster, and returns those that it has for ids.
	ExchangeSizes func(ctx context.Context, sizes []spend.Size, ids []uint64) ([]spend.Size, error)
	Now           func() lease.Reading
	Logger        *slog.Logger
}

// Response is the answer to a report.
type Response struct {
	Decisions []spend.Decision
	Sent      lease.Reading // just before the attempt that was answered (R7)
	DriftPPM  int64
}

// Reporter sends the reports of one client. It runs a goroutine while it has accounts in use. It is
// safe for concurrent use.
type Reporter struct {
	config Config
	id     spend.ReporterID
	wake   chan struct{} // size 1; a second signal is dropped
	loop   sync.WaitGroup
	// closing is closed when Close begins.
	closing     chan struct{}
	closingOnce sync.Once
	// unsettled counts the reservations, with or without a hold, that are not done.
	unsettled atomic.Int64

	mu       sync.Mutex
	stop     context.CancelFunc // nil while the goroutine does not run
	closed   bool
	draining bool            // AwaitSettlements has been called
	accounts map[ID]*account // in use
	idle     map[ID]*account
	asking   []*account // that the next report asks for

	holds      map[uint64]*hold         // that the cluster has, by number
	jobs       map[spend.JobID]*account // that have headroom and that this process has not settled
	queue      []*hold                  // with changes to report, oldest first
	unreserved map[period]*hold         // the elements of queue that have no hold
	sizes      []spend.Size             // that ShareSizes has not sent yet
	sending    *batch                   // nil between reports

	seq, lastHold, floor, lastWaiter uint64
	// enqueued and confirmed count the elements of queue, and flush is how many of them are urgent.
	enqueued, confirmed, flush uint64
	progress                   chan struct{} // closed and replaced after each report
	reported, swept            time.Time
	invalidated                bool // a budget has changed since the last report was made

	// refusal is why the last report was refused, or nil. The next one is due at resume.
	refusal error
	resume  time.Time
}

// NewReporter returns a reporter, which the caller must close.
func NewReporter(c Config) *Reporter {
	r := &Reporter{config: c, wake: make(chan struct{}, 1), accounts: map[ID]*account{},
		holds: map[uint64]*hold{}, unreserved: map[period]*hold{}, progress: make(chan struct{}),
		closing: make(chan struct{}), jobs: map[spend.JobID]*account{}}
	rand.Read(r.id[:]) // it never fails
	return r
}

func (r *Reporter) moment() moment { return moment{r.config.Now(), time.Now()} }

func (r *Reporter) startLocked() {
	if r.stop == nil && !r.closed {
		ctx, stop := context.WithCancel(context.Background())
		r.stop = stop
		r.loop.Go(func() { r.run(ctx) })
	}
}

func (r *Reporter) wakeLocked() {
	r.startLocked()
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// askLocked has the next report, which is due at once, ask for what an account needs.
func (r *Reporter) askLocked(a *account) {
	if !a.asking {
		a.asking, r.asking = true, append(r.asking, a)
		r.wakeLocked()
	}
}

// enqueueLocked has a later report carry the changes of a hold.
func (r *Reporter) enqueueLocked(h *hold) {
	if !h.queued.IsZero() || h.number != 0 && r.holds[h.number] == nil {
		return
	}
	h.queued, r.queue = time.Now(), append(r.queue, h)
	if r.enqueued++; len(r.queue) == 1 {
		r.wakeLocked()
	}
}

// run sends reports until ctx ends, which it does when there is nothing left to do.
func (r *Reporter) run(ctx context.Context) {
	timer := time.NewTimer(pollInterval)
	defer timer.Stop()
	for ctx.Err() == nil {
		b, wait := r.plan()
		if b != nil {
			resp, err := r.config.Send(ctx, &b.Report, b.made)
			r.accept(b, resp, err)
		} else if ctx.Err() == nil { // otherwise the next signal is for another goroutine
			timer.Reset(wait)
			select {
			case <-ctx.Done():
			case <-r.wake:
			case <-timer.C:
			}
		}
	}
}

// Flush returns prefetched money, and waits until the cluster has all that was settled before. The
// error matches ErrUnreported. A nil Reporter does nothing.
func (r *Reporter) Flush(ctx context.Context) error {
	if r == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range r.accounts {
		r.returnPrefetchedLocked(a)
		a.due = false
	}
	// The cause of an earlier refusal may be gone, and this may be the last chance to report.
	if r.refusal != nil && r.unreportedLocked(r.refusal) != nil {
		r.refusal, r.resume = nil, time.Time{}
	}
	// The report in flight may bring holds, which must be returned as well.
	inFlight, target := r.sending, r.enqueued
	r.invalidated = true
	for r.confirmed < target || inFlight != nil {
		if err := errors.Join(ctx.Err(), r.refusal); err != nil || r.closed {
			return r.unreportedLocked(err)
		}
		r.awaitReportLocked(ctx, target)
		if inFlight != nil && r.sending != inFlight {
			inFlight, target = nil, r.enqueued
		}
	}
	return nil
}

// unreportedLocked returns an error with a cause if some spend has not reached the cluster.
func (r *Reporter) unreportedLocked(cause error) error {
	var total budget.Credits
	r.eachUnreportedLocked(func(_ spend.Account, n budget.Credits) {
		total = min(total+n, budget.MaxAmount)
	})
	if total == 0 || r.closed {
		return nil
	}
	return fmt.Errorf("%s of %w: %w", money.Format(int64(total)), ErrUnreported, cause)
}

func (r *Reporter) eachUnreportedLocked(f func(spend.Account, budget.Credits)) {
	for i := 0; r.sending != nil && i < len(r.sending.Entries); i++ {
		f(r.sending.Entries[i].Account, r.sending.Entries[i].Spent)
	}
	for _, h := range r.queue {
		f(h.account.Account, h.spent)
	}
}

// Close flushes, logs the spend that is lost, and stops the goroutine. The holds of requests that
// outlast settleTimeout stay in the cluster, which records their typical cost as estimated spend.
func (r *Reporter) Close(ctx context.Context) error {
	r.closingOnce.Do(func() { close(r.closing) })
	r.AwaitSettlements(ctx)
	err := r.Flush(ctx)
	r.mu.Lock()
	if !r.closed {
		r.eachUnreportedLocked(r.logLost)
	}
	r.mu.Unlock()
	r.Abandon()
	return err
}

// Closing returns a channel that is closed when requests have their last chance to settle.
func (r *Reporter) Closing() <-chan struct{} { return r.closing }

// AwaitSettlements begins a shutdown, and waits for at most settleTimeout until no request is in
// flight.
func (r *Reporter) AwaitSettlements(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.draining = true
	for _, a := range r.jobs { // an empty entry causes a report, which announces the shutdown
		r.enqueueLocked(&hold{account: a, admitted: r.moment()})
		break
	}
	for r.unsettled.Load() > 0 && ctx.Err() == nil && !r.closed {
		r.awaitReportLocked(ctx, r.enqueued) // finishLocked signals progress
	}
}

// Abandon is Close for a reporter whose Backlog is stored elsewhere. It sends and logs nothing.
func (r *Reporter) Abandon() {
	r.mu.Lock()
	r.closed = true
	r.failWaitersLocked(ErrClosed)
	r.signalProgressLocked()
	if r.stop != nil {
		r.stop()
	}
	r.mu.Unlock()
	r.loop.Wait()
}

func (r *Reporter) logLost(a spend.Account, n budget.Credits) {
	if n > 0 {
		r.config.Logger.Error("spend has not reached the cluster", "budget", a.Budget, "key", a.Key,
			"labels", a.Labels, "amount", money.Format(int64(n)))
	}
}

func (r *Reporter) signalProgressLocked() {
	close(r.progress)
	r.progress = make(chan struct{})
}

func (r *Reporter) failWaitersLocked(err error) {
	for _, a := range r.accounts {
		for len(a.waiters) > 0 {
			a.waiters[0].finish(nil, err)
		}
	}
}
