package gateway

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/leased-io/leased/client/llm/dialect"
)

// bodies bounds what is held of the bodies of calls, which are looked at before they are sent.
type bodies struct {
	one, all int64
	held     atomic.Int64
}

// firstPart is how much room a body gets whose length is not told.
const firstPart = 64 << 10

// read reads the body of a call, and unpacks it. The caller must drop it.
func (b *bodies) read(r *http.Request) (*body, *dialect.Denial) {
	if r.ContentLength > b.one {
		return nil, b.tooLong()
	}
	from, room := r.Body, r.ContentLength+bytes.MinRead // so that its end is read without growing
	plain, err := unpack(r.Header, r.Body)
	if err != nil {
		return nil, malformed(err)
	}
	if plain != nil {
		defer plain.Close()
		from = plain
	}
	if plain != nil || r.ContentLength < 0 {
		room = firstPart
	}
	var data []byte
	for {
		if b.held.Add(room-int64(cap(data))) > b.all {
			b.held.Add(-room)
			return nil, &dialect.Denial{Reason: dialect.Unavailable,
				Message: fmt.Sprintf("the gateway is buffering its maximum of %d bytes of "+
					"request bodies", b.all)}
		}
		data = append(make([]byte, 0, room), data...)
		for err == nil && len(data) < cap(data) {
			var n int
			n, err = from.Read(data[len(data):cap(data)])
			data = data[:len(data)+n]
		}
		switch {
		case int64(len(data)) > b.one:
			b.held.Add(-room)
			return nil, b.tooLong()
		case errors.Is(err, io.EOF):
			return &body{of: b, held: room, data: data}, nil
		case err != nil && plain != nil:
			b.held.Add(-room)
			return nil, malformed(err)
		case err != nil: // nobody is there to hear this
			b.held.Add(-room)
			return nil, &dialect.Denial{Reason: dialect.Unavailable, Message: "the request body " +
				"is incomplete"}
		}
		room = min(2*room, b.one+1)
	}
}

func (b *bodies) tooLong() *dialect.Denial {
	return &dialect.Denial{Reason: dialect.TooLong,
		Message: fmt.Sprintf("the request body exceeds %d bytes", b.one)}
}

// body is the body of one call.
type body struct {
	of *bodies

	mu      sync.Mutex
	data    []byte // nil: it was dropped
	held    int64  // its share of bodies.held
	reading int    // readers that are not at its end
}

// answered drops the body if all of it was sent, which it may not be: the answer may go on for
// minutes.
func (b *body) answered() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.reading == 0 {
		b.dropLocked()
	}
}

// drop lets go of the body. It does nothing the second time.
func (b *body) drop() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.dropLocked()
}

func (b *body) dropLocked() {
	b.of.held.Add(-b.held)
	b.data, b.held = nil, 0
}

func (b *body) reader() *bodyReader {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reading++
	return &bodyReader{body: b}
}

// bodyReader reads a body without keeping it from being dropped.
type bodyReader struct {
	*body
	at    int
	read  bool // to its end
	ended bool
}

var errDropped = errors.New("gateway: the request has finished")

// Read implements io.Reader.
func (r *bodyReader) Read(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.read: // net/http looks once more whether there is nothing behind the end
		return 0, io.EOF
	case r.data == nil:
		return 0, errDropped
	}
	n := copy(p, r.data[r.at:])
	r.at += n
	if r.at < len(r.data) || len(p) == 0 {
		return n, nil
	}
	r.read = true
	r.endLocked()
	return n, io.EOF
}

// Close implements io.Closer.
func (r *bodyReader) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.endLocked()
	return nil
}

func (r *bodyReader) endLocked() {
	if !r.ended {
		r.ended = true
		r.reading--
	}
}

// bufferSize is how much of an answer is copied at once.
const bufferSize = 32 << 10

// buffers are those through which answers are copied.
type buffers struct{ pool sync.Pool }

func newBuffers() *buffers {
	return &buffers{sync.Pool{New: func() any { return new([bufferSize]byte) }}}
}

// Get implements httputil.BufferPool.
func (b *buffers) Get() []byte {
	return b.pool.Get().(*[bufferSize]byte)[:]
}

// Put implements httputil.BufferPool.
func (b *buffers) Put(p []byte) { b.pool.Put((*[bufferSize]byte)(p)) }
