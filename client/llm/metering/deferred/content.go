package deferred

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering/batchfile"
	"github.com/leased-io/leased/internal/httpbody"
)

const (
	// maxInlineBytes is Anthropic's limit on the body that creates a job.
	maxInlineBytes = 256 << 20
	// downloadTimeout bounds the download of a job's input or results.
	downloadTimeout = 10 * time.Minute
)

// IsPermanent reports whether an error in reading a job's content would recur in a retry.
func IsPermanent(err error) bool {
	return errors.Is(err, ErrUnreadable) || errors.Is(err, batchfile.ErrInvalid)
}

// ReadJob calls visit for each request of the job that r creates, until it returns an error. It
// replaces r.Body with one that has the same content.
func (u Upstream) ReadJob(r *http.Request, visit func(dialect.Request) error) error {
	format := u.Provider.Call(r).Format
	switch {
	case format != dialect.OpenAI && format != dialect.Anthropic:
		return fmt.Errorf("%w: only OpenAI's and Anthropic's formats are supported", ErrUnreadable)
	case r.Body == nil:
		return fmt.Errorf("%w: the request has no body", batchfile.ErrInvalid)
	case format == dialect.Anthropic:
		return u.readInline(r, visit)
	}
	file, endpoint := batchfile.InputOf(httpbody.Peek(&r.Body, maxJSON))
	if file == "" {
		return fmt.Errorf("%w: the request must have one input_file_id", ErrUnreadable)
	}
	return u.get(r.Context(), newGet(r, "files", file, "content"), downloadTimeout,
		func(resp *http.Response) error {
			return batchfile.ReadInput(u.Provider, endpoint, resp.Body, visit)
		})
}

func (u Upstream) readInline(r *http.Request, visit func(dialect.Request) error) error {
	if r.GetBody != nil {
		body, err := r.GetBody()
		if err != nil {
			return err
		}
		defer body.Close()
		return batchfile.ReadInline(u.Provider, body, visit)
	}
	body, err := httpbody.Spool(&r.Body, maxInlineBytes)
	if errors.Is(err, httpbody.ErrTooLarge) {
		return fmt.Errorf("%w: the body exceeds %d MiB", batchfile.ErrInvalid, maxInlineBytes>>20)
	}
	if err != nil {
		return err
	}
	return batchfile.ReadInline(u.Provider, body, visit)
}

// readResults calls visit for each billed request of a job that has ended. r is a request to the
// batch API whose credentials can read the job.
func (u Upstream) readResults(r *http.Request, job jobStatus, visit func(dialect.Result)) error {
	get, results := newGet(r, "files", job.Output, "content"), 0
	switch {
	case job.Processing != "":
		// results_url is not used: it names the provider's own host, even behind a proxy.
		get = newGet(r, "batches", job.ID, "results")
	case job.Output != "":
	case job.successes() > 0, job.Status == "completed" && job.Counts.Failed == 0:
		return fmt.Errorf("%w: the job has no output_file_id", ErrUnreadable)
	default:
		return nil // no request has succeeded
	}
	err := u.get(context.Background(), get, downloadTimeout, func(resp *http.Response) error {
		return batchfile.ReadResults(u.Provider, job.Endpoint, resp.Body, func(r dialect.Result) {
			results++
			visit(r)
		})
	})
	if err == nil && results == 0 && job.successes() > 0 {
		return fmt.Errorf("%w: the job's results are empty", ErrUnreadable)
	}
	return err
}
