package metering

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/leased-io/leased/internal/httpbody"
)

const (
	// maxPreamble bounds the bytes that are held back. The Responses API repeats the request's
	// instructions and tools in each of its first events.
	maxPreamble = 512 << 10
	// preambleTimeout bounds the delay of the response headers, well below the usual idle timeouts of
	// clients and proxies.
	preambleTimeout = 15 * time.Second
	// errorTimeout bounds the wait for the events after an error, which may report usage.
	errorTimeout = 500 * time.Millisecond
)

// holdPreamble buffers a stream until its first content. If the stream fails before that, it
// returns the equivalent HTTP status, and otherwise 0. It must be called before watch.
func (b *responseBody) holdPreamble(caller context.Context) int {
	answer, scratch, size := b.meter.answer, make([]byte, scratchSize), 0
	readWhile := func(timeout time.Duration, more func() bool) {
		ctx, cancel := context.WithTimeout(caller, timeout)
		defer cancel()
		for b.err == nil && size < maxPreamble && more() {
			n, err := b.readUpstream(scratch, ctx.Done())
			if errors.Is(err, httpbody.ErrInterrupted) {
				return
			}
			size += n
			b.enqueue(scratch[:n], err)
		}
	}
	failed := func() bool { return answer.PreambleError() != 0 }
	readWhile(preambleTimeout, func() bool { return answer.InPreamble() && !failed() })
	if failed() {
		readWhile(errorTimeout, failed)
	} else if b.err != nil && answer.InPreamble() {
		if errors.Is(b.err, io.EOF) {
			b.err = errTruncated
		}
		return http.StatusBadGateway
	}
	return answer.PreambleError()
}
