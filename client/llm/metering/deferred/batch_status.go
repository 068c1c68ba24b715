package deferred

import (
	"cmp"
	"context"
	"net/http"
	"path"

	"github.com/leased-io/leased/client"
)

// maxJobStates bounds the jobs whose last state a tracker remembers.
const maxJobStates = 4096

// jobStatus is a batch job, or a list of them, in a request or a response of the batch API.
type jobStatus struct {
	ID         string
	Status     string
	Processing string `json:"processing_status"` // Anthropic's name for Status
	File       string `json:"input_file_id"`     // Anthropic's requests are in the body instead
	Output     string `json:"output_file_id"`
	Endpoint   string
	Counts     requestCounts `json:"request_counts"`
	Data       []jobStatus   // the items of a list
}

// requestCounts counts the requests of a job. Succeeded is Anthropic's name for Completed.
type requestCounts struct{ Completed, Succeeded, Failed int64 }

func (j jobStatus) ended() bool {
	switch cmp.Or(j.Processing, j.Status) {
	case "ended", "completed", "failed", "expired", "cancelled":
		return true
	}
	return false
}

// IsBatchStatusRequest reports whether r reads, lists or cancels batch jobs, so that the response
// has their status.
func IsBatchStatusRequest(r *http.Request) bool {
	parent := path.Dir(r.URL.Path)
	if r.Method != http.MethodGet {
		return path.Base(r.URL.Path) == "cancel" && path.Base(path.Dir(parent)) == "batches"
	}
	return path.Base(r.URL.Path) == "batches" || path.Base(parent) == "batches" || resultsOf(r) != ""
}

// resultsOf returns the ID of the Anthropic job whose results r downloads, or "".
func resultsOf(r *http.Request) string {
	job := path.Dir(r.URL.Path)
	if path.Base(r.URL.Path) != "results" || path.Base(path.Dir(job)) != "batches" {
		return ""
	}
	return path.Base(job)
}

// ForwardBatchStatus sends a batch status request through base, and reconciles the accounts'
// reservations and money in the cluster with the jobs in the response.
func (t *Tracker) ForwardBatchStatus(
	up Upstream, r *http.Request, base http.RoundTripper, accounts []Account, price PriceFunc,
) (*http.Response, error) {
	var queues []*clusterQueue
	for i := range accounts {
		if q, ok := t.queueOf(up, r, &accounts[i]).(*clusterQueue); ok {
			queues = append(queues, q)
		}
	}
	billed := walletOf(accounts) != nil
	if len(queues) == 0 && !billed {
		return base.RoundTrip(r)
	}
	resp, err := base.RoundTrip(withoutCompression(r))
	if err != nil || resp.StatusCode != http.StatusOK {
		return resp, err
	}
	var reply jobStatus
	if reply.ID = resultsOf(r); reply.ID != "" {
		reply.Processing = "ended"
	} else {
		peekJSON(&resp.Body, &reply)
	}
	jobs := append(reply.Data, reply)
	if billed {
		t.settleEnded(up, r, Billing{Accounts: accounts, Price: price}, jobs)
	}
	for _, q := range queues {
		q.reconcile(r.Context(), jobs)
	}
	return resp, nil
}

// refresh reconciles the queue with the provider's latest jobs. It is called when the queue is
// full, because the processes that were polling those jobs may have exited.
func (q *clusterQueue) refresh(ctx context.Context) {
	q.reconcile(ctx, q.upstream.listJobs(ctx, newGet(q.request, q.request.URL.JoinPath())))
}

// reconcile releases the jobs that have ended, and reserves for running jobs that have an input
// file but no reservation. Jobs that it has no time for are left to the next call.
func (q *clusterQueue) reconcile(ctx context.Context, jobs []jobStatus) {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	for _, j := range jobs {
		if ctx.Err() != nil {
			return
		}
		r, ended := q.newReservation(j.File), j.ended()
		r.id = q.jobID(j.ID)
		if j.ID == "" || q.tracker.isReconciled(r.id, ended) {
			continue
		}
		if ended && r.release(ctx) || !ended && j.File != "" && r.bind(ctx, j.ID) == nil {
			q.tracker.setReconciled(r.id, ended)
		}
	}
}

func (t *Tracker) isReconciled(id client.ReservationID, ended bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	last, known := t.jobEnded[id]
	return known && last == ended
}

func (t *Tracker) setReconciled(id client.ReservationID, ended bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.jobEnded == nil || len(t.jobEnded) >= maxJobStates {
		t.jobEnded = make(map[client.ReservationID]bool)
	}
	t.jobEnded[id] = ended
}
