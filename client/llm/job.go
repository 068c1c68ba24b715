package llm

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
)

const (
	// maxJobs bounds the batch jobs that are watched at a time, and maxJobLife for how long each is:
	// providers give up a job after a day.
	maxJobs    = 1024
	maxJobLife = 25 * time.Hour
	// watchEvery is how often the provider is asked whether a job has ended, and watchTimeout how long
	// it has for that.
	watchEvery   = time.Minute
	watchTimeout = 30 * time.Second
	// freeTimeout bounds for how long it is tried to free room while the cluster does not answer.
	freeTimeout = 10 * time.Minute
	// decisionTime is what the budget has for its answer where nobody waits for a turn.
	decisionTime = time.Second
	// maxJobBody bounds what is read of a job's description or of a list of jobs, in bytes.
	maxJobBody = 1 << 20
	// bytesPerKilotoken is what a thousand tokens are in a file of requests.
	bytesPerKilotoken = 4000
)

// job is what is said of a batch job: by whoever hands it in, or by the provider.
type job struct {
	ID         string
	Status     string
	Processing string `json:"processing_status"` // Anthropic's
	File       string `json:"input_file_id"`     // that has its requests; Anthropic's are in the body
	Data       []job  // of a list
}

func (j job) ended() bool {
	switch cmp.Or(j.Processing, j.Status) {
	case "ended", "completed", "failed", "expired", "cancelled":
		return true
	}
	return false
}

// handIn hands in a batch job. If the budget limits what is queued, the job waits until there is
// room, which it takes until it has ended, however it does.
func (t *Transport) handIn(r *http.Request, call dialect.Call) (*http.Response, error) {
	queues := t.queuesOf(r)
	if len(queues) == 0 || call.Format != dialect.OpenAI && call.Format != dialect.Anthropic {
		return t.base().RoundTrip(r)
	}
	if t.jobs.Add(1) > maxJobs {
		t.jobs.Add(-1)
		t.observeJob(r, Report{Rejected: RejectedOverloaded})
		full := dialect.Denial{Message: "too many batch jobs are open", Final: true}
		return refuse(r, call.Format, full), nil
	}
	watched := false
	defer func() {
		if !watched {
			t.jobs.Add(-1)
		}
	}()
	r = plain(r)
	file, size := t.sizeOfJob(r)
	taken, by, err := takeAll(r.Context(), queues, t.maxWait(r.Context()), file, size)
	if err != nil {
		rejected := rejectionOf(err, by, t.maxWait(r.Context()))
		if r.Body != nil {
			_ = r.Body.Close()
		}
		if rejected == nil || r.Context().Err() != nil {
			return nil, err
		}
		rejected.RetryAfter = min(rejected.RetryAfter, watchEvery) // any job may end until then
		t.observeJob(r, rejected.report())
		return refuse(r, call.Format, rejected.Denial), nil
	}
	resp, err := t.base().RoundTrip(r)
	if err != nil || resp.StatusCode >= http.StatusMultipleChoices {
		letGo(taken)
		return resp, err
	}
	var is job
	resp.Body = peek(resp.Body, &is)
	if is.ID == "" {
		letGo(taken)
		return resp, nil
	}
	named, cancelNaming := context.WithTimeout(context.Background(), decisionTime)
	defer cancelNaming()
	taken.keep(named, is.ID)
	watched = true
	go t.watch(ask(r, r.URL.JoinPath(url.PathEscape(is.ID))), is.ID, taken) // until the job ends
	return resp, nil
}

func (t *Transport) observeJob(r *http.Request, report Report) {
	if t.Observe != nil {
		t.Observe(r.Context(), report)
	}
}

// letGo frees the room of a job that the provider has not taken. It has done so when it returns,
// unless the cluster does not answer.
func letGo(taken room) {
	done := make(chan struct{})
	go func() { // for freeTimeout at most
		defer close(done)
		ctx, cancel := context.WithTimeout(context.Background(), freeTimeout)
		defer cancel()
		taken.free(ctx)
	}()
	wait := time.NewTimer(decisionTime)
	defer wait.Stop()
	select {
	case <-done:
	case <-wait.C:
	}
}

// watch frees a job's room once it has ended.
func (t *Transport) watch(reads *http.Request, name string, taken room) {
	defer t.jobs.Add(-1)
	every := time.NewTicker(watchEvery)
	defer every.Stop()
	for range maxJobLife / watchEvery {
		select {
		case <-every.C:
			if t.isOver(reads, name, taken) {
				return
			}
		case <-taken.Lost():
			return
		}
	}
	t.log().Warn("batch job did not finish in time", "job", name)
	letGo(taken)
}

// isOver reports whether a job has ended, and its room is free.
func (t *Transport) isOver(reads *http.Request, name string, taken room) bool {
	var is job
	status := t.answer(context.Background(), reads, &is)
	ctx, cancel := context.WithTimeout(context.Background(), watchTimeout)
	defer cancel()
	if is.ended() || status == http.StatusNotFound {
		return taken.free(ctx)
	}
	return !taken.keep(ctx, name)
}

// plain returns r as one whose answer can be read: Go unpacks only what it has asked for itself.
func plain(r *http.Request) *http.Request {
	r = r.Clone(r.Context())
	if r.Header.Get("Accept-Encoding") != "identity" {
		r.Header.Del("Accept-Encoding")
	}
	return r
}

// peek reads what the beginning of a body says into a value, and returns the whole body.
func peek(body io.ReadCloser, into any) io.ReadCloser {
	start, err := io.ReadAll(io.LimitReader(body, maxJobBody))
	rest := io.Reader(body)
	if err != nil {
		rest = failing{err}
	}
	_ = json.Unmarshal(start, into) // what is no JSON says nothing
	return joined{io.MultiReader(bytes.NewReader(start), rest), body}
}

// ask returns a request that reads what is at u, with the credentials of r.
func ask(r *http.Request, u *url.URL) *http.Request {
	header := r.Header.Clone()
	for _, name := range []string{
		"Content-Type", "Content-Length", "Idempotency-Key", "Accept-Encoding",
	} {
		header.Del(name)
	}
	u.RawQuery = r.URL.RawQuery
	return &http.Request{Method: http.MethodGet, URL: u, Host: r.Host, Header: header}
}

// answer reads what the provider says to a request, and returns the status; 0: it says nothing.
func (t *Transport) answer(ctx context.Context, r *http.Request, into any) int {
	ctx, cancel := context.WithTimeout(ctx, watchTimeout)
	defer cancel()
	resp, err := t.base().RoundTrip(r.Clone(ctx))
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	peek(resp.Body, into)
	return resp.StatusCode
}

// sizeOfJob returns how many thousand tokens a job has that is handed in, by the size of its
// requests. They are in the body, or in a file that the provider has.
func (t *Transport) sizeOfJob(r *http.Request) (file string, size int64) {
	if r.Body == nil {
		return "", kilotokens(0)
	}
	var wants job
	r.Body, r.GetBody = peek(r.Body, &wants), nil
	if wants.File != "" {
		return wants.File, t.sizeOfFile(r, wants.File)
	}
	return "", kilotokens(r.ContentLength)
}

func kilotokens(size int64) int64 { return max((size+bytesPerKilotoken-1)/bytesPerKilotoken, 1) }

// sizeOfFile returns how many thousand tokens are in a file that the provider has. The request is
// one about batch jobs, with credentials for the file.
func (t *Transport) sizeOfFile(r *http.Request, file string) int64 {
	u := *r.URL
	u.Path, _, _ = strings.Cut(u.Path, "/batches")
	u.RawPath = ""
	var is struct{ Bytes int64 }
	t.answer(r.Context(), ask(r, u.JoinPath("files", url.PathEscape(file))), &is)
	return kilotokens(is.Bytes)
}
