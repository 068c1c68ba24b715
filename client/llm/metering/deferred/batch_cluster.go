package deferred

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/internal/recorder"
	"github.com/leased-io/leased/client/internal/verdict"
	"github.com/leased-io/leased/client/llm/dialect"
)

// lateGrantTimeout bounds the cancellation of a grant that arrived too late.
const lateGrantTimeout = 2 * time.Second

// clusterQueue is a queue whose jobs are reservations in the cluster. A job counts once and until
// it ends, regardless of which process submits it, restarts, or sees it end.
type clusterQueue struct {
	tracker  *Tracker
	upstream Upstream
	request  *http.Request // a caller's, whose credentials can read its jobs
	cluster  client.Reservations
	account  client.Status // when the request arrived
	limiter  clusterLimiter
}

func (q *clusterQueue) jobID(job string) client.ReservationID {
	return batchID(q.account.Budget, q.request.URL.Host, "job", job)
}

func (q *clusterQueue) fileID(file string) client.ReservationID {
	return batchID(q.account.Budget, q.request.URL.Host, "file", file)
}

// reserve makes a provisional reservation, because the job has no ID yet. Its ID is derived from
// the input file if possible, so that a process that resubmits the file after a crash finds it, as
// does any process that sees the job.
func (q *clusterQueue) reserve(
	ctx context.Context, maxWait time.Duration, file string, size int64,
) (jobReservation, error) {
	r := q.newReservation(file)
	if r.size = size; file == "" {
		r.provisional = client.NewReservationID()
	}
	if q.account.Unavailable { // the job waits for an election, but not for the end of an outage
		maxWait = min(maxWait, client.DefaultMaxInterruption)
		if w := limiterWallet(q.limiter); w != nil {
			maxWait = min(maxWait, untilOutage(w))
		}
	}
	attempt := func(reserve reserveFunc) error {
		if maxWait <= 0 {
			return client.ErrUnavailable
		}
		ctx, cancel := context.WithTimeout(ctx, maxWait)
		defer cancel()
		_, err := reserve(recorder.HonorShadowMode(ctx), r.provisional, q.account.Budget, r.cost(),
			reservationOptions(&q.account)...)
		return err
	}
	err := attempt(q.cluster.TryReserve)
	if file != "" && (errors.Is(err, client.ErrSettled) || errors.Is(err, client.ErrExpired) ||
		errors.Is(err, client.ErrInvalid)) { // the file was submitted recently, or by another account
		r.provisional = client.NewReservationID()
		err = attempt(q.cluster.TryReserve)
	}
	if errors.Is(err, client.ErrDenied) && !errors.Is(err, context.DeadlineExceeded) &&
		!errors.Is(err, context.Canceled) {
		q.refresh(ctx)
		retry := q.cluster.Reserve
		if q.account.Rules.Mode == budget.ModeShadow { // which never waits for credits
			retry = q.cluster.TryReserve
		}
		err = attempt(retry)
	}
	if err = q.applyPolicy(ctx, r.cost(), err); err != nil {
		r.cancelLateGrant(ctx, err)
		return nil, err
	}
	r.ownsProvisional = true
	return r, nil
}

// reserveFunc is Reserve or TryReserve of client.Reservations.
type reserveFunc func(context.Context, client.ReservationID, string, client.Cost,
	...client.LimiterOption) (*client.HeldReservation, error)

// applyPolicy returns the error that rejects a job whose reservation has ended with err. It is nil
// for a denial, overload or an outage in shadow mode. In any other outage the limiter decides,
// because it has the policy, the shares and the known denials.
func (q *clusterQueue) applyPolicy(ctx context.Context, cost client.Cost, err error) error {
	cause, shadow := admission.CauseOf(err), q.account.Rules.Mode == budget.ModeShadow
	if verdict.Final(verdict.Input{Cause: cause, Shadow: shadow}) == verdict.Shadowed {
		return nil
	}
	if !errors.Is(err, client.ErrUnavailable) {
		return err
	}
	status := q.limiter.Status()
	denied, isDenied := errors.AsType[*client.DeniedError](status.Reason)
	switch {
	case isDenied && (denied.Blocked || denied.Metric == dialect.QueuedKilotokens):
		return status.Reason
	case cause != verdict.Outage || !status.Unavailable:
		return err
	}
	reserved, err := q.limiter.TryReserve(ctx, cost)
	if err != nil {
		return err
	}
	return reserved.Settle(nil)
}

// clusterReservation is a job's reservation in a clusterQueue.
type clusterReservation struct {
	*clusterQueue
	provisional     client.ReservationID // holds the capacity until the job has an ID; may be empty
	ownsProvisional bool                 // this process reserved it, and has not replaced it yet
	id              client.ReservationID // derived from the job's ID; empty until that is known
	file            string               // the input file; may be empty
	size            int64                // in kilotokens; 0 means that of file, which is not known yet
}

// newReservation describes the reservation of a job. Without an input file, the provisional ID
// cannot be derived.
func (q *clusterQueue) newReservation(file string) *clusterReservation {
	r := &clusterReservation{clusterQueue: q, file: file}
	if file != "" {
		r.provisional = q.fileID(file)
	}
	return r
}

func (r *clusterReservation) cost() client.Cost {
	return client.Cost{dialect.QueuedKilotokens: r.size}
}

// cancelLateGrant cancels the reservation that a denial has left open, unless other processes can
// derive its ID from the file and may be using it.
func (r *clusterReservation) cancelLateGrant(ctx context.Context, err error) {
	denied, ok := errors.AsType[*client.DeniedError](err)
	if !ok || !denied.StillReserved || r.provisional == r.fileID(r.file) {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lateGrantTimeout)
	defer cancel()
	_ = r.cluster.Cancel(ctx, r.provisional) // otherwise it expires
}

// Lost implements jobReservation. The reservation outlives the client that made it.
func (r *clusterReservation) Lost() <-chan struct{} { return r.cluster.Closed() }

// renew also recreates a reservation that the cluster has lost in a restore from a backup.
func (r *clusterReservation) renew(ctx context.Context, jobID string) bool {
	err := r.bind(ctx, jobID)
	return !errors.Is(err, client.ErrSettled) && !errors.Is(err, client.ErrExpired) &&
		!errors.Is(err, client.ErrClosed)
}

// bind replaces the provisional reservation with the job's own, unless that exists. It returns
// client.ErrSettled if a process has seen the job end.
func (r *clusterReservation) bind(ctx context.Context, jobID string) error {
	r.id = r.jobID(jobID)
	if !r.ownsProvisional { // it may belong to another job that is being submitted
		held, err := r.cluster.Get(ctx, r.id)
		switch {
		case err == nil && held.State != client.ReservationOpen:
			return client.ErrSettled
		case !errors.Is(err, client.ErrUnknownReservation):
			return err
		}
	}
	if r.size == 0 {
		r.size = r.upstream.fileSize(r.request, r.file)
	}
	options := reservationOptions(&r.account)
	ctx = recorder.HonorShadowMode(ctx)
	_, err := r.cluster.Replace(ctx, r.provisional, r.id, r.account.Budget, r.cost(), options...)
	if excess, tooLarge := errors.AsType[*client.TooLargeError](err); tooLarge {
		r.size = int64(excess.Amount)
		_, err = r.cluster.Replace(ctx, r.provisional, r.id, r.account.Budget, r.cost(), options...)
	}
	r.ownsProvisional = r.ownsProvisional && err != nil
	return err
}

func (r *clusterReservation) release(ctx context.Context) bool {
	err := client.ErrUnknownReservation
	if r.id != "" {
		err = r.cluster.Cancel(ctx, r.id)
	}
	// The provisional reservation remains if bind was not called, or if the cluster rejected it.
	unknown := errors.Is(err, client.ErrUnknownReservation)
	if r.provisional != "" &&
		(unknown || r.ownsProvisional && !errors.Is(err, client.ErrUnavailable)) {
		err = r.cluster.Cancel(ctx, r.provisional)
	}
	return !errors.Is(err, client.ErrUnavailable) && !errors.Is(err, client.ErrNotAllowed)
}
