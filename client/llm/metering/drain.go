package metering

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/internal/httpbody"
)

const (
	// maxDraining bounds the responses that are read after their caller has left.
	maxDraining = 1024
	// closeWait is how long Close waits for the usage of a response that is not streamed. Its body has
	// usually arrived, and the program may be about to exit.
	closeWait = 50 * time.Millisecond
	// scratchSize is the size of the reads that the engine makes without a caller's buffer.
	scratchSize = 4 << 10
)

// Drainer reads responses for their usage after their callers have left. The zero value is ready to
// use, and it is safe for concurrent use.
type Drainer struct {
	awaiting atomic.Int64 // requests without a response
	stopOnce sync.Once

	mu       sync.Mutex
	active   map[*responseBody]chan struct{} // closed when the response is settled
	closed   bool
	stopping chan struct{} // closed by Stop
	closing  chan struct{} // closed by Close
}

func (m *meter) drainer() *Drainer { return cmp.Or(m.call.Drainer, &m.engine.drainer) }

// Len returns the number of responses that are being read.
func (d *Drainer) Len() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.active)
}

// Close returns when all responses are settled. Those that outlast ctx are cancelled and settled
// with an estimate, as are responses that are abandoned later. Abandoned requests without a
// response are cancelled at once.
func (d *Drainer) Close(ctx context.Context) {
	_, closing := d.signals()
	d.mu.Lock()
	if !d.closed {
		close(closing)
	}
	d.closed = true
	active := maps.Clone(d.active)
	d.mu.Unlock()
	for b, settled := range active {
		select {
		case <-settled:
		case <-ctx.Done():
			b.finish()
		}
	}
}

// start drains b in a goroutine. It returns a channel that is closed when b is settled, or nil if
// the drainer is full or closed.
func (d *Drainer) start(b *responseBody) <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed || len(d.active) >= maxDraining {
		return nil
	}
	if d.active == nil {
		d.active = make(map[*responseBody]chan struct{})
	}
	settled := make(chan struct{})
	d.active[b] = settled
	go func() {
		defer close(settled)
		b.drain()
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.active, b)
	}()
	return settled
}

// drain reads and settles the rest of the response, for as long as that is worthwhile.
func (b *responseBody) drain() {
	b.reading.Lock()
	defer b.reading.Unlock()
	began, scratch := time.Now(), make([]byte, scratchSize)
	for err := error(nil); err == nil; {
		remaining := time.Duration(b.drainTimeout.Load()) - time.Since(began)
		if remaining <= 0 {
			break
		}
		ctx, cancel := context.WithTimeout(context.Background(), remaining)
		_, err = b.readUpstream(scratch, ctx.Done())
		cancel()
		if errors.Is(err, httpbody.ErrInterrupted) {
			b.cancel(nil) // otherwise net/http keeps the connection for a while, to drain it
		}
	}
	_ = b.closer.Close()
	b.finish()
}
