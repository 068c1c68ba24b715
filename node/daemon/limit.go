package daemon

import (
	"net"

	"golang.org/x/net/netutil"
)

// limitListener is netutil.LimitListener with connections that keep CloseWrite. Without a
// half-close, a client that reads until EOF would wait for the end of a lingering close. Accept
// must not be called concurrently.
type limitListener struct {
	net.Listener
	sockets *socketListener
}

func newLimitListener(l net.Listener, maxConnections int) net.Listener {
	sockets := &socketListener{Listener: l}
	return limitListener{netutil.LimitListener(sockets, maxConnections), sockets}
}

type closeWriter interface{ CloseWrite() error }

// Accept implements net.Listener.
func (l limitListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if socket, ok := l.sockets.last.(closeWriter); ok && err == nil {
		return struct {
			net.Conn
			closeWriter
		}{conn, socket}, nil
	}
	return conn, err
}

// socketListener records the last connection that it accepted.
type socketListener struct {
	net.Listener
	last net.Conn
}

// Accept implements net.Listener.
func (l *socketListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	l.last = conn
	return conn, err
}
