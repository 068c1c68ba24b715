package metering

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/httpbody"
)

var errTruncated = fmt.Errorf("the provider interrupted the stream: %w", io.ErrUnexpectedEOF)

// responseBody forwards a response, and parses a copy for its usage. If the caller leaves early, it
// either cancels the upstream request or hands the response to a Drainer.
type responseBody struct {
	meter  *meter
	closer io.Closer
	cancel context.CancelCauseFunc // of the upstream request
	stop   func() bool             // stops watching the caller's context

	reading      sync.Mutex // passes upstream from the caller to the Drainer
	upstream     httpbody.Interruptible
	drainTimeout atomic.Int64 // Answer.DrainTimeout after the last read

	leaving sync.Once
	left    chan struct{}   // closed when the caller has left
	cause   error           // why it left
	drained <-chan struct{} // see Drainer.start

	hider *dialect.Hider // removes the usage that the caller did not request; may be nil
	ready []byte         // parsed, but not returned yet
	err   error          // follows ready
}

func newResponseBody(m *meter, resp *http.Response, cancel context.CancelCauseFunc) *responseBody {
	b := &responseBody{meter: m, closer: resp.Body, cancel: cancel, left: make(chan struct{}),
		upstream: httpbody.Interruptible{Body: resp.Body}}
	b.drainTimeout.Store(int64(m.answer.DrainTimeout(&m.request)))
	if !m.request.AskUsage.IsZero() {
		b.hider = new(dialect.Hider)
		resp.ContentLength = -1
		resp.Header.Del("Content-Length")
	}
	return b
}

// Read returns the bytes that have arrived, without waiting for more.
func (b *responseBody) Read(p []byte) (int, error) {
	for len(b.ready) == 0 && b.err == nil && len(p) > 0 {
		n, err := b.readForCaller(p)
		if b.hider == nil {
			b.ready, b.err = nil, err
			return n, err
		}
		b.enqueue(p[:n], err)
	}
	n := copy(p, b.ready)
	if n < len(b.ready) {
		b.ready = b.ready[n:]
		return n, nil
	}
	b.ready = b.ready[:0] // the next event reuses the buffer
	return n, b.err
}

// enqueue keeps the result of a read for the caller.
func (b *responseBody) enqueue(p []byte, err error) {
	if b.err = err; b.hider == nil {
		b.ready = append(b.ready, p...)
		return
	}
	if b.ready = b.hider.Hide(b.ready, p); err != nil {
		b.ready = b.hider.Flush(b.ready)
	}
}

// readForCaller reads until the caller leaves, and settles at the end of the body.
func (b *responseBody) readForCaller(p []byte) (int, error) {
	if b.hasLeft() || !b.reading.TryLock() { // only the Drainer competes, after the caller has left
		<-b.left
		return 0, b.cause
	}
	defer b.reading.Unlock()
	var interrupt <-chan struct{} // otherwise leave ends the read by cancelling the request
	if b.drainTimeout.Load() > 0 {
		interrupt = b.left
	}
	n, err := b.readUpstream(p, interrupt)
	if err == nil {
		return n, nil
	}
	if b.hasLeft() {
		return n, b.cause
	}
	b.stop()
	b.finish()
	return n, err
}

// readUpstream reads and parses the next bytes. It turns the end of a truncated stream into an
// error, because callers treat io.EOF as success.
func (b *responseBody) readUpstream(p []byte, interrupt <-chan struct{}) (int, error) {
	n, err := b.upstream.ReadUntil(p, interrupt)
	m := b.meter
	m.mu.Lock()
	defer m.mu.Unlock()
	_, _ = m.answer.Write(p[:n])
	if m.generated.IsZero() && m.answer.Finished(&m.request) {
		m.generated = time.Now()
	}
	if m.background != nil && m.request.Stream && !m.settled { // the stream can outlast this process
		m.recordBackground(m.answer.Result())
	}
	if errors.Is(err, io.EOF) {
		if m.answer.End(); m.answer.Result().Cut {
			err = errTruncated
		}
	}
	b.drainTimeout.Store(int64(m.answer.DrainTimeout(&m.request)))
	return n, err
}

// Close closes the response. It settles with what has been read, unless the usage is yet to come.
func (b *responseBody) Close() error {
	b.stop()
	if !b.leave(http.ErrBodyReadAfterClose) {
		defer b.finish() // after Close, which may keep the connection for reuse
		return b.closer.Close()
	}
	if !b.meter.request.Stream {
		select {
		case <-b.drained:
		case <-time.After(closeWait):
		}
	}
	return nil
}

// watch treats the end of the caller's context like Close, for a body that is never closed.
func (b *responseBody) watch(caller context.Context) {
	b.stop = context.AfterFunc(caller, func() {
		if !b.leave(context.Cause(caller)) {
			b.finish()
		}
	})
}

// leave ends the caller's reads, and reports whether a Drainer has taken over the response.
func (b *responseBody) leave(cause error) bool {
	b.leaving.Do(func() {
		b.cause = cause
		close(b.left)
		if b.drainTimeout.Load() > 0 {
			b.drained = b.meter.drainer().start(b)
		}
	})
	return b.drained != nil
}

func (b *responseBody) hasLeft() bool {
	select {
	case <-b.left:
		return true
	default:
		return false
	}
}

// finish cancels the upstream request, and settles with what has been read. It is idempotent.
func (b *responseBody) finish() {
	b.drainTimeout.Store(0)
	b.cancel(nil)
	b.meter.end()
}
