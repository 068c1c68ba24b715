package deferred

import (
	"cmp"
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/internal/spend"
)

const (
	// maxWork is the number of polled jobs and responses at which a tracker is full.
	maxWork = 10_000
	// maxChecked bounds Tracker.checked.
	maxChecked = 4096
	// clusterTimeout bounds a cluster operation that delays a caller's request.
	clusterTimeout = time.Second

	// JobPollInterval is how often a batch job that holds no money is polled.
	JobPollInterval = time.Minute
	// For other work, the delay between polls grows with its age, and is 4 seconds after 10 minutes.
	minPollDelay, maxPollDelay, pollAgeRatio = 2 * time.Second, 30 * time.Second, 150
	// pollSpacing slows the polls of much work, because providers limit the rate of those too.
	pollSpacing = 100 * time.Millisecond
)

// Tracker tracks the unfinished work of one provider. The zero value is ready to use, and it is
// safe for concurrent use.
type Tracker struct {
	polling   atomic.Int64 // goroutines in run
	downloads atomic.Int64 // of results

	mu   sync.Mutex
	work map[spend.JobID]*Work
	// checked has the work that needs nothing from this process: it has ended and is settled (true),
	// or it runs and counts in its queues (false). It saves reads of the cluster.
	checked map[spend.JobID]bool
}

// Billing says how to reach the provider on behalf of a caller, and how to charge work.
type Billing struct {
	Upstream
	Accounts []Account
	// Price prices one of the results of the requests that a quote describes.
	Price func(Quote, dialect.Result) Charge
	// Cost returns what a response has used of a hold. What it omits was used as reserved.
	Cost func(*client.HeldReservation, dialect.Result) client.Cost
	// OnEnd, if set, gets the result of a response before anything is settled.
	OnEnd func(dialect.Result)
	// Report, if set, gets the total of each model after the money is settled.
	Report func(Charge)
}

// kind is a kind of work, as it appears in IDs.
type kind string

const batchJob, backgroundResponse kind = "batch job", "background response"

// Work is a batch job or a background response. Once it is tracked, only its goroutine writes it.
type Work struct {
	Billing
	kind    kind
	name    string        // the provider's ID
	id      spend.JobID   // of its record
	request *http.Request // a GET of its status
	wallets []*wallet.Wallet
	cluster client.Reservations

	record record
	shares []Quote                // nil once the money is settled
	holds  []client.ReservationID // that are not settled yet
	// candidates are the IDs that load tries, in series that end at the first unknown one.
	candidates [][]client.ReservationID
	// missingSince is when the results of a job were first found unreadable.
	missingSince time.Time

	seen   chan *outcome   // size 1; an outcome that does not fit is dropped
	done   chan struct{}   // closed when the tracker has finished with the work
	closed <-chan struct{} // closed with the accounts' client; nil if they have none
}

// outcome is how work has ended.
type outcome struct {
	job    jobStatus
	result dialect.Result
	// lost means that the provider has deleted the work, or that it has not ended in its lifetime.
	lost bool
	// request, if set, replaces that of the work, whose credentials may have been rotated.
	request *http.Request
}

// newWork describes the work with the provider's ID name. r is a request to the work's collection,
// or to any batch job.
func newWork(b Billing, k kind, r *http.Request, name string) *Work {
	w := &Work{Billing: b, kind: k, name: name, id: recordID(k, r.URL.Host, name),
		request: newGet(r, name), seen: make(chan *outcome, 1), done: make(chan struct{})}
	if k == batchJob {
		w.request = newGet(r, "batches", name)
	}
	w.Base = cmp.Or(b.Poller, b.Base)
	for _, a := range b.Accounts { // which may belong to different clients
		if wallet := a.wallet(); wallet != nil {
			w.wallets, w.cluster = append(w.wallets, wallet), a.Limiter.Reservations()
			w.closed = w.cluster.Closed()
		}
	}
	return w
}

// Full reports whether the tracker must not get more work.
func (t *Tracker) Full() bool { return t.polling.Load() >= maxWork }

// track starts to poll work. A response that is lost is charged its latest result.
func (t *Tracker) track(w *Work, latest dialect.Result) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.work == nil {
		t.work = map[spend.JobID]*Work{}
	}
	t.work[w.id] = w
	t.polling.Add(1)
	go func() { // for spend.Lifetime at most
		t.run(w, latest)
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.work[w.id] == w { // an idempotent retry of its request may have replaced it
			delete(t.work, w.id)
		}
		t.polling.Add(-1)
		close(w.done)
	}()
}

// run polls work until it is settled, or its client is closed. Each failed step is repeated.
func (t *Tracker) run(w *Work, latest dialect.Result) {
	lifetime := spend.JobTimeout
	if w.kind == batchJob && !w.record.Unbilled {
		lifetime = spend.Lifetime // its results may be unavailable for long
	}
	var end *outcome
	for began := time.Now(); time.Since(began) < lifetime; {
		delay := time.Duration(t.polling.Load()) * pollSpacing
		delay = min(max(delay, minPollDelay, time.Since(began)/pollAgeRatio), maxPollDelay)
		if w.kind == batchJob && w.record.Unbilled {
			delay = JobPollInterval
		}
		select {
		case <-w.closed:
			return
		case end = <-w.seen:
			w.request = cmp.Or(end.request, w.request)
		case <-time.After(delay):
			switch {
			case end != nil && w.shares == nil: // only holds are left
			case w.kind == batchJob:
				end = cmp.Or(w.pollJob(time.Since(began)), end)
			default:
				end = w.pollResponse(latest)
			}
		}
		if end != nil && t.settle(w, end) {
			return
		}
	}
	end = cmp.Or(end, &outcome{result: latest})
	end.lost = true
	t.settle(w, end)
}

// settleNow settles work that has ended, and tracks it if that must be repeated.
func (t *Tracker) settleNow(w *Work, end *outcome) {
	if !t.settle(w, end) {
		w.seen <- end
		t.track(w, end.result)
	}
}

// finish settles work whose end a caller has seen, and adopts it if this process does not track it.
// It returns a channel that is closed when the work is settled, or nil if there is nothing to do.
func (t *Tracker) finish(ctx context.Context, w *Work, end *outcome) <-chan struct{} {
	t.mu.Lock()
	tracked, settled := t.work[w.id], t.checked[w.id]
	t.mu.Unlock()
	if tracked == nil {
		if settled || len(w.wallets) == 0 || t.Full() {
			return nil
		}
		if _, err := w.load(ctx); err != nil {
			w.Logger.Warn("failed to settle "+string(w.kind), "id", w.name, "error", err)
			return nil
		}
		if w.shares == nil && w.holds == nil {
			t.setChecked(w.id, true)
			return nil
		}
		tracked = w
		t.track(w, end.result)
	}
	select {
	case tracked.seen <- end:
	default:
	}
	return tracked.done
}

// await waits until the result of finish is closed, or ctx ends.
func await(ctx context.Context, done <-chan struct{}) {
	if done != nil {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}

func (t *Tracker) setChecked(id spend.JobID, ended bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.checked == nil || len(t.checked) >= maxChecked {
		t.checked = map[spend.JobID]bool{}
	}
	t.checked[id] = ended
}
