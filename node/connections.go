package node

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/leased-io/leased/transport"
)

const (
	// keptFiles is how many file descriptors the node keeps for its disk, raft and gossip.
	keptFiles = 256
	// hostConnections is how many connections one host may have: some 20 KB each. If an operator
	// allows more than twice as many in all, it is half of those.
	hostConnections = 10_000
	// fewCalls is how many bytes are read after a pause: some ten of the smallest calls.
	fewCalls = 512
	// logFullEvery is how often it is logged that clients are refused.
	logFullEvery = time.Minute
)

// limitedListener closes the connections of clients that are too many, in all or from one host. If
// they took all file descriptors, raft could not connect. Other nodes do not call here: see
// raftio.Conns.Calls.
//
// Nobody is told why. In TLS that would take a handshake, the most expensive part of a connection.
// In plain text a GOAWAY could say it, but clients of gRPC take a connection that says anything for
// a good one: they connect again at once, and not after pauses that grow.
type limitedListener struct {
	net.Listener
	most    int // 0: there is no bound but that of each host
	perHost int
	log     *slog.Logger

	mu     sync.Mutex
	open   int
	byHost map[string]int // of the hosts that have any

	logged time.Time // belongs to Accept, which is called from one goroutine
}

// limitConnections bounds the connections that lis accepts; most as in Config.MaxConnections.
func limitConnections(lis net.Listener, most int, log *slog.Logger) net.Listener {
	perHost := max(hostConnections, most/2)
	if most == 0 {
		if files := maxFiles(); files > 0 {
			most = max(files-keptFiles, files/2)
		}
	}
	return &limitedListener{Listener: lis, most: most, perHost: perHost, log: log,
		byHost: map[string]int{}}
}

// Accept returns the next connection that is within the bounds.
func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			if !errors.Is(err, net.ErrClosed) { // there is no file descriptor left, perhaps
				l.warn("failed to accept client connections", "error", err)
			}
			return nil, err
		}
		host := hostOf(conn.RemoteAddr())
		full := l.enter(host)
		if full == "" {
			return &limitedConn{Conn: conn, of: l, host: host}, nil
		}
		_ = conn.Close() // nothing was read from it
		l.warn("rejecting client connections", "reason", full, "from", conn.RemoteAddr())
	}
}

func hostOf(address net.Addr) string {
	if tcp, ok := address.(*net.TCPAddr); ok {
		return tcp.IP.String()
	}
	return address.String()
}

// enter counts a connection, or says why there may be no other one.
func (l *limitedListener) enter(host string) (full string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch own := l.byHost[host]; {
	case l.most > 0 && l.open >= l.most:
		return fmt.Sprintf("the limit of %d connections is reached", l.open)
	case own >= l.perHost:
		return fmt.Sprintf("the limit of %d connections per host is reached", own)
	}
	l.open++
	l.byHost[host]++
	return ""
}

func (l *limitedListener) leave(host string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open--
	if l.byHost[host]--; l.byHost[host] == 0 {
		delete(l.byHost, host)
	}
}

// warn logs, but not each time.
func (l *limitedListener) warn(what string, attributes ...any) {
	if time.Since(l.logged) > logFullEvery {
		l.logged = time.Now()
		l.log.Warn(what, attributes...)
	}
}

// limitedConn counts until it is closed.
type limitedConn struct {
	net.Conn
	of    *limitedListener
	host  string
	once  sync.Once
	pause time.Duration // before the next Read, whose goroutine alone has it
}

// Read reads what the client has sent: after a pause, if one is due, and then a few calls at most.
func (c *limitedConn) Read(p []byte) (int, error) {
	if c.pause > 0 {
		<-time.After(c.pause)
		c.pause = 0
		p = p[:min(len(p), fewCalls)]
	}
	return c.Conn.Read(p)
}

// Close closes the connection.
func (c *limitedConn) Close() error {
	c.once.Do(func() { c.of.leave(c.host) })
	return c.Conn.Close()
}

// RemoteAddr returns the client's address, which is a transport.Pauser.
func (c *limitedConn) RemoteAddr() net.Addr { return &clientAddr{c.Conn.RemoteAddr(), c} }

// clientAddr is the address of a client whose connection can be paused.
type clientAddr struct {
	net.Addr
	conn *limitedConn
}

var _ transport.Pauser = (*clientAddr)(nil)

// Pause has the next Read wait for at least so long.
func (a *clientAddr) Pause(d time.Duration) { a.conn.pause = max(a.conn.pause, d) }

// LogValue returns the address alone.
func (a *clientAddr) LogValue() slog.Value { return slog.AnyValue(a.Addr) }
