package agent

import (
	"net"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/leased-io/leased/client/admission/overload"
)

// connSet is the open connections of a listener, whose MaxConnections bounds it.
type connSet struct {
	open   sync.Map // of *trackedConn
	count  atomic.Int64
	opened func(count int64) // called for each new connection
	gate   *overload.Gate
	turns  chan struct{} // that of gatedRegistrar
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

// warnIfFull logs that a gRPC listener has no room. Its clients keep their connections, so further
// ones may wait for long.
func (a *Agent) warnIfFull(connections int64) {
	if connections >= int64(a.config.maxConnections(GRPC)) {
		a.fullWarning.do(func() {
			a.config.Logger.Warn("further gRPC connections must wait: see --max-connections",
				"connections", connections)
		})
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
	tracked := &trackedConn{Conn: conn, set: l.set}
	l.set.open.Store(tracked, nil)
	l.set.opened(l.set.count.Add(1))
	return tracked, nil
}

type trackedConn struct {
	net.Conn
	set        *connSet
	backlogged bool // the latest Read has filled its buffer
}

// Read implements net.Conn. gRPC starts a goroutine for each call as fast as it can read, so Read
// applies backpressure: it lets the calls of a full buffer start, and under overload it queues
// behind the calls that wait for their turn.
func (c *trackedConn) Read(p []byte) (int, error) {
	if c.backlogged || c.set.gate.IsFull() {
		runtime.Gosched()
	}
	n, err := c.Conn.Read(p)
	if c.backlogged = n == len(p); c.set.gate.IsFull() {
		c.set.turns <- struct{}{}
		<-c.set.turns
	}
	return n, err
}

// Close implements net.Conn.
func (c *trackedConn) Close() error {
	if _, wasOpen := c.set.open.LoadAndDelete(c); wasOpen {
		c.set.count.Add(-1)
	}
	return c.Conn.Close()
}
