package deferred

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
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

// ErrUnreadable is returned when the provider does not serve a job's requests or results, or leased
// does not know their format.
var ErrUnreadable = errors.New("its content cannot be read")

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
	return u.download(r.Context(), batchAPIGet(r, "files", file, "content"),
		func(body io.Reader) error { return batchfile.ReadInput(u.Provider, endpoint, body, visit) })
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
	var get *http.Request
	switch {
	case job.Processing != "":
		// results_url is not used: it names the provider's own host, even behind a proxy.
		get = batchAPIGet(r, "batches", job.ID, "results")
	case job.Output != "":
		get = batchAPIGet(r, "files", job.Output, "content")
	case job.Counts.Completed > 0, job.Status == "completed" && job.Counts.Failed == 0:
		return fmt.Errorf("%w: the job has no output_file_id", ErrUnreadable)
	default:
		return nil // no request has succeeded
	}
	return u.download(context.Background(), get, func(body io.Reader) error {
		return batchfile.ReadResults(u.Provider, job.Endpoint, body, visit)
	})
}

// download calls read with the body of a successful response to r.
func (u Upstream) download(ctx context.Context, r *http.Request, read func(io.Reader) error) error {
	ctx, cancel := context.WithTimeout(ctx, downloadTimeout)
	defer cancel()
	r.Header.Set("Accept", "*/*")
	resp, err := u.Base.RoundTrip(r.WithContext(ctx))
	if err != nil { // which is not wrapped, because it may quote credentials
		return errors.New("the provider did not respond to the request for the file")
	}
	defer resp.Body.Close()
	status := resp.StatusCode
	if status == http.StatusOK {
		return read(resp.Body)
	}
	err = fmt.Errorf("the provider returned status %d for the file", status)
	if status >= http.StatusInternalServerError || status == http.StatusTooManyRequests ||
		status == http.StatusRequestTimeout {
		return err
	}
	return fmt.Errorf("%w: %w", ErrUnreadable, err)
}

// batchAPIGet returns a GET request with the credentials of r, a request to the batch API. Its path
// has the segments in place of "batches" and what follows it.
func batchAPIGet(r *http.Request, segments ...string) *http.Request {
	u := r.URL.JoinPath()
	if i := strings.LastIndex(u.Path, "/batches"); i >= 0 {
		u.Path, u.RawPath = u.Path[:i+1], ""
	}
	for _, segment := range segments {
		u = u.JoinPath(url.PathEscape(segment))
	}
	get := newGet(r, u)
	get.Header.Del("Range")
	query := u.Query()
	for _, paging := range []string{"limit", "after", "after_id", "before_id"} {
		query.Del(paging)
	}
	u.RawQuery = query.Encode()
	return get
}
