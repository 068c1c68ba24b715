package agent

import (
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// One reservedFraction-th of a listener's connections is kept free for new callers.
	reservedFraction = 8
	// idleSweepInterval is how long a connection must have been idle before it makes room. A client
	// that is about to reuse a connection would see its closing as an error.
	idleSweepInterval = 500 * time.Millisecond
)

// The states of a connection in keepAlives.
const (
	connBusy  int32 = iota // it has a request, or has not sent its first one
	connIdle               // since the last sweep
	connStale              // it was idle at the last sweep, and has been since
)

// keepAlives keeps idle HTTP connections from filling a listener. While the listener is crowded,
// responses close their connections, and connections that stay idle are closed.
type keepAlives struct {
	limit    int64    // more open connections are a crowd
	states   sync.Map // *atomic.Int32 by net.Conn; the listener's MaxConnections bounds it
	open     atomic.Int64
	sweeping atomic.Bool // a sweep is scheduled or running
}

func newKeepAlives(maxConnections int) *keepAlives {
	return &keepAlives{limit: int64(maxConnections - maxConnections/reservedFraction)}
}

func (k *keepAlives) crowded() bool { return k.open.Load() > k.limit }

// observe is http.Server.ConnState.
func (k *keepAlives) observe(conn net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		k.states.Store(conn, new(atomic.Int32))
		k.open.Add(1)
		k.scheduleSweep()
	case http.StateActive:
		k.set(conn, connBusy)
	case http.StateIdle:
		k.set(conn, connIdle)
	default:
		k.forget(conn)
	}
}

func (k *keepAlives) set(conn net.Conn, to int32) {
	if state, found := k.states.Load(conn); found {
		state.(*atomic.Int32).Store(to)
	}
}

func (k *keepAlives) forget(conn net.Conn) {
	if _, found := k.states.LoadAndDelete(conn); found {
		k.open.Add(-1)
	}
}

func (k *keepAlives) scheduleSweep() {
	if k.crowded() && k.sweeping.CompareAndSwap(false, true) {
		time.AfterFunc(idleSweepInterval, k.sweep)
	}
}

// sweep closes stale connections until the listener is no longer crowded.
func (k *keepAlives) sweep() {
	for key, value := range k.states.Range {
		conn, state := key.(net.Conn), value.(*atomic.Int32)
		if !state.CompareAndSwap(connIdle, connStale) && state.Load() == connStale && k.crowded() {
			k.forget(conn)
			_ = conn.Close() // its server may have closed it meanwhile
		}
	}
	k.sweeping.Store(false)
	k.scheduleSweep()
}
