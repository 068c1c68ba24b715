package deferred

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/internal/internalapi"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/transport/reports/queuedepth"
)

// A queue is an account that limits the size of unfinished batch jobs. A job has a hold in each.
// The hold of a concurrency limit expires when its process exits, so such a limit admits a job only
// after the provider's running jobs have been counted.

const (
	// bytesPerKilotoken is the assumed size of a thousand tokens in a job's requests.
	bytesPerKilotoken = 4000
	// queueRetry is the pause of a job that does not fit. It does not wait in the limiter, where it
	// would hold up the account's other requests.
	queueRetry = 500 * time.Millisecond
	// maxResizes bounds how often a job's size is reduced to a limit that it exceeds.
	maxResizes = 16
	// fingerprintLength is the number of hex digits for each queue in record.Queues.
	fingerprintLength = 8
)

// IsQueue reports whether the account limits the size of unfinished batch jobs. An account that
// also pays for a job appears a second time, with its funds.
func (a Account) IsQueue() bool {
	return a.Limiter != nil && a.Funds == nil &&
		slices.Contains(a.Status.Names, dialect.QueuedKilotokens)
}

// slotPeriod returns the period of the queue's concurrency limit, or 0 if it has none.
func (a Account) slotPeriod() time.Duration {
	for _, l := range a.Status.Limits {
		if l.Metric == dialect.QueuedKilotokens && l.Kind == budget.KindSlots {
			return l.Per
		}
	}
	return 0
}

// Enqueue waits until the job that r creates fits into one of its queues, or until the deadline. It
// replaces r.Body with one that has the same content.
func (t *Tracker) Enqueue(j *Job, a *Account, r *http.Request, deadline time.Time) error {
	ctx := r.Context()
	if j.size == 0 {
		var job jobStatus
		if r.Body != nil {
			peekJSON(&r.Body, &job)
		}
		j.size = j.measure(ctx, r, job.File)
	}
	a.Hold = NewHold()
	var waiting *queuedepth.Waiter
	defer func() { waiting.Leave() }()
	for first := true; ; first = false {
		err := a.enqueue(ctx, a.Hold.id(), j.size)
		if first && errors.Is(err, client.ErrDenied) || err == nil && a.slotPeriod() > 0 {
			if err == nil {
				a.Reservation.Cancel()
				a.Hold = NewHold() // the cancellation may arrive late
			}
			t.observeList(j.Billing, r)
			err = a.enqueue(ctx, a.Hold.id(), j.size)
		}
		full := errors.Is(err, client.ErrDenied) && !errors.Is(err, client.ErrBlocked)
		electing := errors.Is(err, client.ErrUnavailable) && !a.wallet().InOutage()
		if !full && !electing || time.Until(deadline) < queueRetry {
			return err
		}
		if first {
			waiting = a.Limiter.Internal().Queues().Join(queuedepth.AccountOf(a.Status.Budget,
				a.Status.Key, budget.LabelsOf(a.Status.Labels)), nil, nil)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(queueRetry):
		}
	}
}

// enqueue gives a job a hold if it fits now. The size is only an estimate, so a job above a limit
// takes all of it. The error is internalapi.ErrRepeated if a hold with that ID has ended.
func (a *Account) enqueue(ctx context.Context, id client.ReservationID, size int64) (err error) {
	lifetime := holdLifetime
	if period := a.slotPeriod(); period > 0 {
		lifetime = period - direct.MinLifetime // the hold then expires with its slots
	}
	for range maxResizes {
		a.Reservation, err = a.Limiter.TryReserve(withHoldID(ctx, id, lifetime),
			client.Cost{dialect.QueuedKilotokens: size})
		excess, tooLarge := errors.AsType[*client.TooLargeError](err)
		if !tooLarge {
			break
		}
		size = int64(excess.Amount)
	}
	if errors.Is(err, internalapi.ErrRepeated) {
		held, getErr := a.Limiter.Reservations().Get(ctx, id)
		if getErr != nil || held.State == client.ReservationOpen {
			return getErr
		}
	}
	if err != nil {
		return err
	}
	return a.moveToCluster(ctx, id, false)
}

// measure returns the kilotokens in a job's input file, or else in the body of r.
func (u Upstream) measure(ctx context.Context, r *http.Request, file string) int64 {
	metadata := struct{ Bytes int64 }{r.ContentLength}
	if file != "" {
		_ = u.getJSON(ctx, newGet(r, "files", file), &metadata) // the provider rejects a missing file
	}
	return max((metadata.Bytes+bytesPerKilotoken-1)/bytesPerKilotoken, 1)
}

// observeList observes the provider's latest jobs, whose processes may have exited. r is a request
// to the batch API.
func (t *Tracker) observeList(b Billing, r *http.Request) {
	list, reply := newGet(r, "batches"), jobStatus{}
	query := list.URL.Query()
	query.Set("limit", "100")
	list.URL.RawQuery = query.Encode()
	_ = b.getJSON(r.Context(), list, &reply) // without a list, the cluster's count stands
	t.observeJobs(b, r, reply.Data)
}

// queues returns copies of the accounts that are queues, without their reservations.
func (b Billing) queues() (queues []Account) {
	for _, a := range b.Accounts {
		if a.IsQueue() {
			queues = append(queues, Account{Limiter: a.Limiter, Status: a.Status})
		}
	}
	return queues
}

// fingerprint identifies a queue, so that a job is never counted in another caller's.
func (a Account) fingerprint() string {
	names := []any{a.Status.Budget, a.Status.Key, a.Status.Labels}
	return string(hashID(fmt.Sprintf("%q", names))[:fingerprintLength])
}

// count makes a running job count in those of the caller's queues that it belongs to. It lacks a
// hold if it was submitted without leased or in an outage, or if its slots have expired.
func (t *Tracker) count(ctx context.Context, w *Work, file string) {
	t.mu.Lock()
	_, checked := t.checked[w.id]
	t.mu.Unlock()
	w.Accounts = w.queues()
	if checked || len(w.Accounts) == 0 || t.Full() {
		return
	}
	counted, err := w.load(ctx)
	if err != nil {
		return
	}
	w.Accounts = slices.DeleteFunc(w.Accounts, func(a Account) bool {
		return w.record.Queues != "" && !strings.Contains(w.record.Queues, a.fingerprint())
	})
	if w.record.Size == 0 && file != "" && len(counted) < len(w.Accounts) {
		w.record.Size = w.measure(ctx, w.request, file)
	}
	durable := len(w.Accounts)*fingerprintLength >= len(w.record.Queues) // it has no other queues
	for i := range w.Accounts {
		a := &w.Accounts[i]
		if w.record.Size > 0 && !slices.Contains(counted, a.Status.Budget) {
			for _, id := range recountHoldIDs(a.Status.Budget, w.request.URL.Host, w.name) {
				err = a.enqueue(ctx, id, w.record.Size)
				if !errors.Is(err, internalapi.ErrRepeated) {
					w.holds = append(w.holds, id)
					break
				}
			}
			durable = durable && err == nil
		}
		if a.Reservation.Internal().IsLeased() { // every process would count the job that way
			a.Reservation.Cancel()
			a.Reservation = nil
		}
		durable = durable && a.slotPeriod() == 0
	}
	if durable {
		t.setChecked(w.id, false)
	}
	if slices.ContainsFunc(w.Accounts, func(a Account) bool { return a.Reservation != nil }) {
		// Polling only ends these reservations. It does not stand in for the job's record.
		w.id, w.shares, w.record.Unbilled = spend.JobID{}, nil, true
		t.track(w, dialect.Result{})
	}
}
