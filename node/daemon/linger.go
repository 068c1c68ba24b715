package daemon

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

// A lingering close ends after lingerTimeout, which is the time that an agent allows for a request,
// or once the client has sent nothing for lingerIdleTimeout.
const (
	lingerTimeout     = 10 * time.Second
	lingerIdleTimeout = 2 * time.Second
)

// lingerConn is a connection with a lingering close (RFC 9112, section 9.6). Closing a socket with
// unread data resets it, so a client that is still sending a rejected request would get a write
// error instead of the response.
type lingerConn struct {
	net.Conn
	aborted context.Context //nolint:containedctx // ends when the server aborts its connections
	unread  atomic.Bool     // a handler has returned, and its client may still be sending
}

type lingerListener struct {
	net.Listener
	aborted context.Context //nolint:containedctx // ends when the server aborts its connections
}

// Accept implements net.Listener.
func (l lingerListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &lingerConn{Conn: conn, aborted: l.aborted}, nil
}

// trackUnreadBodies makes a server maintain lingerConn.unread. It replaces s.ConnContext.
func trackUnreadBodies(s *http.Server) {
	type connKey struct{}
	handler, connState := s.Handler, s.ConnState
	s.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		return context.WithValue(ctx, connKey{}, conn)
	}
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handler.ServeHTTP(w, r)
		// A read timeout or a disconnect cancels the context.
		if mayHaveUnreadBody(r) && r.Context().Err() == nil {
			setUnread(r.Context().Value(connKey{}), true)
		}
	})
	s.ConnState = func(conn net.Conn, state http.ConnState) {
		if state == http.StateIdle {
			setUnread(conn, false)
		}
		if connState != nil {
			connState(conn, state)
		}
	}
}

func mayHaveUnreadBody(r *http.Request) bool {
	if r.ProtoMajor != 1 {
		return false
	}
	if r.ContentLength < 0 {
		return true // even an empty read of a chunked body can block
	}
	_, err := r.Body.Read(nil)
	return !errors.Is(err, io.EOF)
}

func setUnread(conn any, unread bool) {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	if c, ok := conn.(*lingerConn); ok {
		c.unread.Store(unread)
	}
}

// Close implements net.Conn. It blocks while the connection lingers, so that a listener's
// MaxConnections and a graceful shutdown include lingering connections.
func (c *lingerConn) Close() error {
	if c.unread.Swap(false) {
		_ = c.CloseWrite() // without a half-close, the client sees the end of the stream later
		c.discardInput()
	}
	return c.Conn.Close()
}

func (c *lingerConn) discardInput() {
	ctx, cancel := context.WithTimeout(c.aborted, lingerTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = c.Conn.Close() })()
	buffer := make([]byte, 8<<10)
	for c.SetReadDeadline(time.Now().Add(lingerIdleTimeout)) == nil {
		if _, err := c.Read(buffer); err != nil {
			return
		}
	}
}

// CloseWrite half-closes the socket. net/http and its reverse proxy look for this method.
func (c *lingerConn) CloseWrite() error {
	if conn, ok := c.Conn.(closeWriter); ok {
		return conn.CloseWrite()
	}
	return errors.ErrUnsupported
}

// SetLinger sets SO_LINGER, with which the gateway resets an incomplete HTTP/1.0 response.
func (c *lingerConn) SetLinger(seconds int) error {
	if conn, ok := c.Conn.(interface{ SetLinger(seconds int) error }); ok {
		return conn.SetLinger(seconds)
	}
	return errors.ErrUnsupported
}
