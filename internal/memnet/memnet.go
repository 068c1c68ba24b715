// Package memnet provides buffered in-memory connections, which work in a synctest bubble.
//
// It wraps gRPC's bufconn to correct a race. If a read deadline is changed just as it expires,
// bufconn's timer for the old deadline still makes later reads time out. An http.Server sets and
// clears a past deadline after each request, so the race can cancel the connection's next request.
// Writes are not retried, because bufconn does not report how much a failed write has sent.
package memnet

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"time"

	"google.golang.org/grpc/test/bufconn"
)

// Listener is a net.Listener that accepts the connections of its own Dial methods.
type Listener struct{ inner *bufconn.Listener }

var _ net.Listener = (*Listener)(nil)

// Listen returns a listener whose connections buffer size bytes in each direction.
func Listen(size int) *Listener { return &Listener{bufconn.Listen(size)} }

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) { return wrap(l.inner.Accept()) }

// Close implements net.Listener.
func (l *Listener) Close() error { return l.inner.Close() }

// Addr implements net.Listener.
func (l *Listener) Addr() net.Addr { return l.inner.Addr() }

// Dial connects to the listener. It blocks until the listener accepts or is closed.
func (l *Listener) Dial() (net.Conn, error) { return wrap(l.inner.Dial()) }

// DialContext is like Dial, but also returns when ctx ends.
func (l *Listener) DialContext(ctx context.Context) (net.Conn, error) {
	return wrap(l.inner.DialContext(ctx))
}

type conn struct {
	net.Conn

	mu           sync.Mutex
	readDeadline time.Time
}

func wrap(inner net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	return &conn{Conn: inner}, nil
}

// Read implements net.Conn. It retries once for each timer of an earlier deadline.
func (c *conn) Read(p []byte) (int, error) {
	for {
		n, err := c.Conn.Read(p)
		if !os.IsTimeout(err) {
			return n, err
		}
		if !c.clearStaleTimeout() {
			return n, os.ErrDeadlineExceeded // crypto/tls treats bufconn's own error as permanent
		}
	}
}

// clearStaleTimeout sets the read deadline again unless it has passed, and reports whether it did.
func (c *conn) clearStaleTimeout() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	expired := !c.readDeadline.IsZero() && !time.Now().Before(c.readDeadline)
	return !expired && c.Conn.SetReadDeadline(c.readDeadline) == nil
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readDeadline = t
	return c.Conn.SetReadDeadline(t)
}

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}
