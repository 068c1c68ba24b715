package deferred

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"path"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/httpbody"
)

// jobStatus is a batch job, or a list of them, in a request or a response of the batch API.
type jobStatus struct {
	ID         string
	Status     string
	Processing string `json:"processing_status"` // Anthropic's name for Status
	File       string `json:"input_file_id"`     // Anthropic's requests are in the body instead
	Output     string `json:"output_file_id"`
	Endpoint   string
	// Succeeded is Anthropic's name for Completed.
	Counts struct{ Completed, Succeeded, Failed int64 } `json:"request_counts"`
	Data   []jobStatus                                  // the items of a list
}

func (j jobStatus) successes() int64 { return j.Counts.Completed + j.Counts.Succeeded }

func (j jobStatus) ended() bool {
	switch cmp.Or(j.Processing, j.Status) {
	case "ended", "completed", "failed", "expired", "cancelled":
		return true
	}
	return false
}

// Job is a batch job that is being admitted. Its accounts have what it has reserved so far.
type Job struct {
	Billing
	size int64 // in kilotokens, if it has queues
}

// Submit sends the request that creates a job through base. If the provider accepts the job, its
// reservations last until it ends, successfully or not. Otherwise they are released.
func (t *Tracker) Submit(j *Job, r *http.Request, base http.RoundTripper) (*http.Response, error) {
	// A job without an ID cannot be settled, so the response is awaited after the caller has left.
	body := &submittedBody{ReadCloser: r.Body, length: r.ContentLength}
	ctx, cancel := context.WithCancel(context.WithoutCancel(r.Context()))
	defer context.AfterFunc(r.Context(), func() {
		if !body.sent.Load() {
			cancel()
		}
		time.AfterFunc(requestTimeout, cancel)
	})()
	if r = withoutCompression(r).WithContext(ctx); r.Body != nil {
		r.Body, r.GetBody = body, nil
	}
	var created jobStatus
	resp, err := base.RoundTrip(r)
	accepted := err == nil && resp.StatusCode < http.StatusMultipleChoices
	if accepted {
		peekJSON(&resp.Body, &created)
	} else if err == nil {
		httpbody.Peek(&resp.Body, maxJSON) // while the caller can still interrupt the read
	}
	if created.ID == "" {
		if accepted || err != nil && body.sent.Load() {
			j.Logger.Warn("batch job is charged an estimate: its ID is unknown")
			for _, a := range j.Accounts {
				a.Funds.Settle(a.Quote.Typical, true)
			}
		}
		t.Cancel(j, r)
		return resp, err
	}
	w := newWork(j.Billing, batchJob, r, created.ID)
	w.record = record{Size: j.size}
	for _, a := range w.queues() {
		w.record.Queues += a.fingerprint()
	}
	w.store()
	// Another process that sees the job before its record counts it a second time, in count.
	for _, a := range w.queues() {
		id := jobHoldID(a.Status.Budget, r.URL.Host, "job", created.ID)
		w.holds = append(w.holds, id)
		time.AfterFunc(2*clusterTimeout, func() { w.settleHold(id, dialect.Result{}) })
	}
	t.track(w, dialect.Result{})
	return resp, nil
}

// Cancel releases all that the job of r has reserved, in place of Submit. It continues in the
// background if the cluster is slow to respond.
func (t *Tracker) Cancel(j *Job, r *http.Request) {
	w := newWork(j.Billing, batchJob, r, "")
	for _, a := range j.Accounts {
		a.Funds.Cancel()
		if a.Hold != "" {
			w.holds = append(w.holds, a.Hold.id())
		}
	}
	t.settleNow(w, &outcome{})
}

// submittedBody records whether a transport has read all of a request body.
type submittedBody struct {
	io.ReadCloser
	length, read int64
	sent         atomic.Bool
}

// Read implements io.Reader.
func (b *submittedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if b.read += int64(n); err == io.EOF || b.read == b.length {
		b.sent.Store(true)
	}
	return n, err
}

// pollJob returns the outcome of a job, or nil if it is not known to have ended.
func (w *Work) pollJob(age time.Duration) *outcome {
	var job jobStatus
	err := w.getJSON(context.Background(), w.request, &job)
	lost := errors.Is(err, errNotFound) && age >= resultsGrace
	if !job.ended() && !lost {
		return nil
	}
	return &outcome{job: job, lost: lost}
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

// ForwardBatchStatus sends a batch status request through base, and observes the jobs in the
// response.
func (t *Tracker) ForwardBatchStatus(
	b Billing, r *http.Request, base http.RoundTripper,
) (*http.Response, error) {
	resp, err := base.RoundTrip(withoutCompression(r))
	if err != nil || resp.StatusCode != http.StatusOK {
		return resp, err
	}
	reply := jobStatus{ID: resultsOf(r)}
	if reply.ID != "" {
		reply.Processing = "ended"
	} else {
		peekJSON(&resp.Body, &reply)
	}
	t.observeJobs(b, r, append(reply.Data, reply))
	return resp, nil
}

// observeJobs settles the jobs that have ended, and counts the others in the caller's queues. Jobs
// that it has no time for are left to the next call.
func (t *Tracker) observeJobs(b Billing, r *http.Request, jobs []jobStatus) {
	ctx, cancel := context.WithTimeout(context.Background(), clusterTimeout)
	defer cancel()
	var settling []<-chan struct{}
	for _, job := range jobs {
		if job.ID == "" || ctx.Err() != nil {
			continue
		}
		w := newWork(b, batchJob, r, job.ID)
		for _, a := range b.queues() {
			w.candidates = append(w.candidates,
				recountHoldIDs(a.Status.Budget, r.URL.Host, job.ID),
				[]client.ReservationID{jobHoldID(a.Status.Budget, r.URL.Host, "file", job.File)})
		}
		if job.ended() {
			settling = append(settling, t.finish(ctx, w, &outcome{job: job, request: w.request}))
		} else {
			t.count(ctx, w, job.File)
		}
	}
	for _, done := range settling {
		await(ctx, done)
	}
}
