package deferred

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/internal/httpbody"
	"github.com/leased-io/leased/internal/spend"
)

// Submit sends the job's request through base. If the provider accepts the job, the reservations
// last until it ends, successfully or not. Otherwise they are released.
func (j *Job) Submit(base http.RoundTripper) (*http.Response, error) {
	r := j.request
	body := &submittedBody{ReadCloser: r.Body, length: r.ContentLength}
	if j.bill != nil && r.Body != nil {
		// Without the job's ID its results cannot be charged, so the response is awaited for a while
		// after the caller has left.
		ctx, cancel := context.WithCancel(context.WithoutCancel(r.Context()))
		defer context.AfterFunc(r.Context(), func() {
			if !body.sent.Load() {
				cancel()
			}
			time.AfterFunc(pollTimeout, cancel)
		})()
		r = r.WithContext(ctx)
		r.Body, r.GetBody = body, nil
	}
	var created jobStatus
	resp, err := base.RoundTrip(r)
	accepted := err == nil && resp.StatusCode < http.StatusMultipleChoices
	if accepted {
		peekJSON(&resp.Body, &created)
	} else if err == nil && j.bill != nil {
		httpbody.Peek(&resp.Body, maxJSON) // while the caller can still interrupt the read
	}
	if created.ID == "" {
		if j.bill != nil && (accepted || err != nil && body.sent.Load()) {
			j.upstream.Logger.Warn("batch job is charged an estimate: its ID is unknown")
			for i, a := range j.bill.Accounts {
				a.Funds.Settle(j.bill.Shares[i].Typical, true)
			}
		}
		j.Cancel()
		return resp, err
	}
	j.request = newGet(r, r.URL.JoinPath(url.PathEscape(created.ID)))
	if j.bill != nil {
		j.bill.detach(ledgerID("batch job", r.URL.Host, created.ID))
		j.registerBill(created.ID)
	}
	ctx, cancel := context.WithTimeout(context.Background(), clusterTimeout)
	defer cancel()
	j.renew(ctx, created.ID)
	go j.track(created.ID) // for spend.Lifetime at most
	return resp, nil
}

// Cancel releases all that a job has reserved, in place of Submit. A nil job does nothing.
func (j *Job) Cancel() {
	if j == nil {
		return
	}
	if j.bill != nil {
		for _, a := range j.bill.Accounts {
			a.Funds.Cancel()
		}
	}
	j.releaseQueues()
	j.tracker.jobs.Add(-1)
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

// track polls the job until it has ended, its queues are released and its money is settled.
func (j *Job) track(id string) {
	defer j.tracker.jobs.Add(-1)
	began := time.Now()
	queued, renewed := len(j.reservations) > 0, began
	unsettled := func() bool { return j.bill != nil && !j.bill.settled.Load() }
	t := task{next: func() <-chan time.Time {
		if unsettled() {
			return time.After(pollDelay(time.Since(began), int(j.tracker.jobs.Load())))
		}
		return time.After(JobPollInterval)
	}}
	t.poll = func() bool {
		var job jobStatus
		deleted := j.upstream.polling().getJSON(context.Background(), j.request, &job) ==
			http.StatusNotFound
		age := time.Since(began)
		switch {
		case !unsettled():
		case job.ended() && age < spend.Lifetime:
			j.bill.settle(j.request, job)
		case deleted && age >= resultsGrace, age >= spend.Lifetime:
			j.upstream.Logger.Warn("batch job is charged an estimate: it has no results", "job", id)
			j.bill.record(j.bill.estimate(job))
		}
		if queued && (job.ended() || time.Since(renewed) >= JobPollInterval) {
			queued, renewed = j.updateQueues(id, job.ended() || deleted, age), time.Now()
		}
		return !queued && !unsettled()
	}
	if j.bill != nil {
		defer j.tracker.removeBill(j.bill.id)
		if cluster, ok := clusterOf(j.bill.Accounts); ok {
			t.aborted = cluster.Closed()
		}
	} else if len(j.reservations) == 1 { // of several, the others must still be released
		t.aborted = j.reservations[0].Lost()
	}
	t.wait()
}

// updateQueues renews or releases the job's reservations, and reports whether any remains.
func (j *Job) updateQueues(id string, ended bool, age time.Duration) bool {
	ctx, cancel := context.WithTimeout(context.Background(), pollTimeout)
	defer cancel()
	switch {
	case age >= maxQueueTime:
		j.upstream.Logger.Warn("batch job did not finish in time", "job", id)
		j.releaseQueues()
		return false
	case ended:
		return !j.release(ctx)
	}
	return j.renew(ctx, id)
}
