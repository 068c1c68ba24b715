package deferred

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
)

// JobPollInterval is how often a batch job that holds no money is polled.
const JobPollInterval = time.Minute

const (
	// maxJobs bounds the batch jobs that a tracker submits or polls at a time.
	maxJobs = 1024
	// maxQueueTime bounds how long a job stays in its queues. Providers expire a job after a day.
	maxQueueTime = 25 * time.Hour
	// releaseTimeout bounds the release of a job's reservations while the cluster is unavailable.
	releaseTimeout = 10 * time.Minute
	// maxResizes bounds how often a job's size is reduced to a limit that it exceeds.
	maxResizes = 16
	// bytesPerKilotoken is the assumed size of a thousand tokens in a job's requests.
	bytesPerKilotoken = 4000
)

// ErrTooManyJobs is returned when a tracker has its maximum of batch jobs.
var ErrTooManyJobs = errors.New("too many batch jobs are open")

// jobQueue is an account's limit on the size of unfinished batch jobs.
type jobQueue interface {
	// reserve waits for at most maxWait until a job of size kilotokens fits. file is the ID of the
	// job's input file, or empty if its requests are in the body.
	reserve(ctx context.Context, maxWait time.Duration, file string, size int64,
	) (jobReservation, error)
}

// jobReservation is the capacity that one job holds in one queue.
type jobReservation interface {
	// renew binds the reservation to the provider's ID of the running job. It reports false if the
	// reservation has ended. After any other failure the next call tries again.
	renew(ctx context.Context, jobID string) bool
	// release frees the capacity, and reports false if that must be retried.
	release(ctx context.Context) bool
	// Lost is closed when this process can no longer renew or release the reservation.
	Lost() <-chan struct{}
}

// queueOf returns an account's queue, or nil if its budget does not limit jobs.
func (t *Tracker) queueOf(up Upstream, r *http.Request, a *Account) jobQueue {
	if !slices.Contains(a.Status.Names, dialect.QueuedKilotokens) {
		return nil
	}
	if slices.ContainsFunc(a.Status.Limits, func(l client.LimitStatus) bool {
		return l.Metric == dialect.QueuedKilotokens && l.Kind == budget.KindSlots
	}) {
		if l, ok := a.Limiter.(slotLimiter); ok {
			return slotQueue{l}
		}
	} else if l, ok := a.Limiter.(clusterLimiter); ok {
		return &clusterQueue{t, up, r, l.Reservations(), a.Status, l}
	}
	return nil
}

// Job is a batch job that has capacity in all of its accounts.
type Job struct {
	tracker      *Tracker
	upstream     Upstream
	request      *http.Request
	reservations []jobReservation
	bill         *jobBill // nil if no account has money in the spend ledger
}

// newJob returns a job that counts against maxJobs until Cancel, or the end of track.
func (t *Tracker) newJob(up Upstream, r *http.Request) (*Job, error) {
	if t.jobs.Add(1) > maxJobs {
		t.jobs.Add(-1)
		return nil, ErrTooManyJobs
	}
	return &Job{tracker: t, upstream: up, request: r}, nil
}

// ReserveJob waits for at most maxWait until the job that r creates fits all accounts that limit
// dialect.QueuedKilotokens. It returns nil if none does and none has a wallet. Otherwise the caller
// must call Submit or Cancel.
// With an error other than ErrTooManyJobs, failed is the index of the account that caused it.
//
// A job holds the earlier accounts while it waits for a later one: it is queued work either way.
func (t *Tracker) ReserveJob(
	up Upstream, r *http.Request, accounts []Account, maxWait time.Duration,
) (_ *Job, failed int, err error) {
	queues := make([]jobQueue, len(accounts))
	for i := range accounts {
		queues[i] = t.queueOf(up, r, &accounts[i])
	}
	queued := slices.ContainsFunc(queues, func(q jobQueue) bool { return q != nil })
	if !queued && walletOf(accounts) == nil {
		return nil, 0, nil
	}
	j, err := t.newJob(up, withoutCompression(r))
	if err != nil || !queued {
		return j, 0, err
	}
	file, size := j.measure()
	deadline := time.Now().Add(maxWait)
	for i, q := range queues {
		if q == nil {
			continue
		}
		reserved, err := q.reserve(r.Context(), max(time.Until(deadline), clusterTimeout), file, size)
		for range maxResizes { // the size is only an estimate, so the provider decides if it fits
			excess, tooLarge := errors.AsType[*client.TooLargeError](err)
			if !tooLarge {
				break
			}
			reserved, err = q.reserve(r.Context(), max(time.Until(deadline), clusterTimeout), file,
				int64(excess.Amount))
		}
		if err != nil {
			j.Cancel()
			return nil, i, err
		}
		j.reservations = append(j.reservations, reserved)
	}
	return j, 0, nil
}

// measure returns the job's input file, if it has one, and its size in kilotokens.
func (j *Job) measure() (file string, size int64) {
	r := j.request
	if r.Body == nil {
		return "", kilotokens(0)
	}
	var requested jobStatus
	peekJSON(&r.Body, &requested)
	r.GetBody = nil
	if requested.File != "" {
		return requested.File, j.upstream.fileSize(r, requested.File)
	}
	return "", kilotokens(r.ContentLength)
}

// fileSize asks the provider for the size of a file, and returns it in kilotokens. r is a request
// to the batch API whose credentials can read the file.
func (u Upstream) fileSize(r *http.Request, file string) int64 {
	var metadata struct{ Bytes int64 }
	u.getJSON(r.Context(), batchAPIGet(r, "files", file), &metadata)
	return kilotokens(metadata.Bytes)
}

func kilotokens(bytes int64) int64 { return max((bytes+bytesPerKilotoken-1)/bytesPerKilotoken, 1) }

// renew renews all reservations, and reports whether any remains.
func (j *Job) renew(ctx context.Context, id string) (remains bool) {
	for _, r := range j.reservations {
		remains = r.renew(ctx, id) || remains
	}
	return remains
}

// release releases all reservations, and reports whether that succeeded.
func (j *Job) release(ctx context.Context) bool {
	released := true
	for _, r := range j.reservations {
		released = r.release(ctx) && released
	}
	return released
}

// releaseQueues is release, but continues in the background if the cluster is slow to respond.
func (j *Job) releaseQueues() {
	done := make(chan struct{})
	go func() { // for releaseTimeout at most
		defer close(done)
		ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
		defer cancel()
		j.release(ctx)
	}()
	select {
	case <-done:
	case <-time.After(clusterTimeout):
	}
}

// slotQueue is a queue of slots that this process holds, so its jobs are forgotten when it exits.
type slotQueue struct{ limiter slotLimiter }

func (q slotQueue) reserve(
	ctx context.Context, maxWait time.Duration, _ string, size int64,
) (jobReservation, error) {
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	slot, err := q.limiter.AcquireSlotCost(ctx, client.Cost{dialect.QueuedKilotokens: size})
	if err != nil {
		return nil, err
	}
	return slotReservation{slot}, nil
}

type slotReservation struct{ *client.Slot }

func (s slotReservation) renew(context.Context, string) bool { return s.Err() == nil }

func (s slotReservation) release(context.Context) bool {
	s.Release()
	return true
}
