package llm

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
)

// send sends the call, and settles it once its answer has ended.
func (c *metered) send(r *http.Request, call dialect.Call) (*http.Response, error) {
	if !c.request.AskUsage.IsZero() && c.transport.unasked.has(r.URL.String()) {
		c.request.AskUsage = dialect.Edit{}
	}
	sent := c.body.request(r, c.request.AskUsage.With(c.addedCap.edit))
	callersSide := func(answer io.ReadCloser) io.ReadCloser { return answer }
	if c.request.Stream && c.transport.dialect().BillsAbandoned {
		var ctx context.Context
		ctx, callersSide = c.transport.outlast(r.Context())
		sent = sent.WithContext(ctx)
	}
	resp, err := c.transport.base().RoundTrip(sent)
	if err != nil {
		c.checkFailover(r.Context(), nil, err)
		if c.body.sent.Load() {
			c.settle(dialect.Result{})
		} else {
			c.cancel()
		}
		return nil, err
	}
	if c.asksInVain(r, resp) {
		_ = resp.Body.Close()
		resp, err := c.send(r, call)
		// If the request fails again, the caller's own stream_options are at fault, and other callers'
		// streams must still report their usage.
		if err == nil && resp.StatusCode < http.StatusMultipleChoices {
			c.transport.unasked.add(r.URL.String())
		}
		return resp, err
	}
	c.preparePoll(r)
	c.answer = call.NewAnswer(resp.StatusCode, resp.Header)
	if resp.StatusCode == http.StatusTooManyRequests && c.estimate.Counts == 0 {
		c.refused(r.Context(), resp)
	}
	c.checkFailover(r.Context(), resp, nil)
	body := &answerBody{call: c, body: resp.Body}
	if !c.request.AskUsage.IsZero() {
		body.hider = new(dialect.Hider)
		resp.ContentLength = -1
		resp.Header.Del("Content-Length")
	}
	// A body that is never read or closed is settled when its context ends, or else by the end of the
	// reservation's life.
	body.stop = context.AfterFunc(sent.Context(), c.end)
	resp.Body = callersSide(body)
	return resp, nil
}

// refused learns from an answer of status 429.
func (c *metered) refused(ctx context.Context, resp *http.Response) {
	refusal := dialect.ReadRefusal(time.Now(), resp.StatusCode, resp.Header, startOf(resp))
	if pause := refusal.Pause(); pause > 0 {
		c.pause(ctx, pause)
	}
}

// failing is the end of a body that could not be read to its end.
type failing struct{ err error }

func (f failing) Read([]byte) (int, error) { return 0, f.err }

// end settles with what the answer has told so far. Only the first end counts.
func (c *metered) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.settled {
		c.settled = true
		if result := c.answer.Result(); !c.deferSettlement(result) {
			c.settle(result)
		}
	}
}

// answerBody passes an answer on, and reads a copy.
type answerBody struct {
	call  *metered
	body  io.ReadCloser
	stop  func() bool
	hider *dialect.Hider // nil: the caller gets what comes
	ready []byte         // for the caller
	err   error          // behind that
}

// Read returns what has come, without waiting for more.
func (b *answerBody) Read(p []byte) (int, error) {
	if b.hider == nil {
		n, err := b.body.Read(p)
		return n, b.read(p[:n], err)
	}
	for len(b.ready) == 0 && b.err == nil && len(p) > 0 {
		var n int
		n, b.err = b.body.Read(p)
		b.err = b.read(p[:n], b.err)
		b.ready = b.hider.Hide(b.ready[:0], p[:n])
		if b.err != nil {
			b.ready = b.hider.Flush(b.ready)
		}
	}
	n := copy(p, b.ready)
	if n < len(b.ready) {
		b.ready = b.ready[n:]
		return n, nil
	}
	b.ready = b.ready[:0] // the next event reuses the buffer
	return n, b.err
}

// read takes what has come, and settles at the end of all. It returns the error for the caller, who
// would take a clean end for a success.
func (b *answerBody) read(p []byte, err error) error {
	c := b.call
	c.mu.Lock()
	_, _ = c.answer.Write(p)
	if errors.Is(err, io.EOF) {
		if c.answer.End(); c.answer.Result().Cut {
			err = fmt.Errorf("the provider interrupted the stream: %w", io.ErrUnexpectedEOF)
		}
	}
	c.mu.Unlock()
	if err != nil {
		b.stop()
		c.end()
	}
	return err
}

// Close ends the answer, wherever it is, and settles it.
func (b *answerBody) Close() error {
	err := b.body.Close()
	b.stop()
	b.call.end()
	return err
}
