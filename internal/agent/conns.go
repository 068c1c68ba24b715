package agent

import (
	"net"
	"sync"
)

// connSet is the open connections of a listener, whose MaxConnections bounds it.
type connSet struct {
	open sync.Map // of *trackedConn
}

// track returns a listener that adds its connections to the set.
func (s *connSet) track(l net.Listener) net.Listener { return trackedListener{l, s} }

// close closes the connections that are open.
func (s *connSet) close() {
	for key := range s.open.Range {
		if conn, ok := key.(*trackedConn); ok {
			_ = conn.Close() // its server may have closed it meanwhile
		}
	}
}

type trackedListener struct {
	net.Listener
	set *connSet
}

// Accept implements net.Listener.
func (l trackedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	tracked := &trackedConn{conn, l.set}
	l.set.open.Store(tracked, nil)
	return tracked, nil
}

type trackedConn struct {
	net.Conn
	set *connSet
}

// Close implements net.Conn.
func (c *trackedConn) Close() error {
	c.set.open.Delete(c)
	return c.Conn.Close()
}
