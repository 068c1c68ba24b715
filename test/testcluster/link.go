package testcluster

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/client"
)

// Fault is the way in which a Link is cut.
type Fault string

// The faults of a Link.
const (
	// Drop loses all packets. The hosts retransmit and time out as Linux does.
	Drop Fault = "drop"
	// Stall holds all data until the link heals, as a proxy that hangs does.
	Stall Fault = "stall"
	// Reset closes all connections, and refuses new ones.
	Reset Fault = "reset"
)

const (
	// maxInTransit bounds the writes in transit in one direction. A writer blocks beyond it.
	maxInTransit = 256
	// TCP retransmits a SYN after synTimeout, and data after a round trip plus minDataTimeout. Both
	// timeouts double each time.
	synTimeout     = time.Second
	minDataTimeout = 200 * time.Millisecond
	// userTimeout is the TCP_USER_TIMEOUT that wire.DialOptions sets.
	userTimeout = 1500 * time.Millisecond
)

// Link simulates a wide-area network between some clients and the cluster. It delays bytes, not
// calls, so gRPC's handshakes, keepalives and reconnection all cross it.
type Link struct {
	cluster *Cluster
	rtt     time.Duration
	relays  sync.WaitGroup

	mu     sync.Mutex
	fault  Fault                           // empty while the link is up
	healed chan struct{}                   // closed when the fault ends
	conns  map[net.Conn]context.CancelFunc // the open ones, and what closes each
}

// NewLink returns a link with a round-trip time. It is closed when the test ends.
func (c *Cluster) NewLink(rtt time.Duration) *Link {
	l := &Link{cluster: c, rtt: rtt, conns: map[net.Conn]context.CancelFunc{}}
	c.t.Cleanup(func() {
		l.Cut(Reset)
		l.relays.Wait()
	})
	return l
}

// Client is like Cluster.Client, for a client at the far end of the link.
func (l *Link) Client(opts ...client.Option) *client.Client {
	l.cluster.t.Helper()
	return l.cluster.Client(append(opts, client.WithDialOptions(grpc.WithContextDialer(l.Dial)))...)
}

// Cut interrupts the link until Heal.
func (l *Link) Cut(f Fault) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.fault == "" {
		l.healed = make(chan struct{})
	}
	if l.fault = f; f == Reset {
		for _, abort := range l.conns {
			abort()
		}
	}
}

// Heal ends a cut.
func (l *Link) Heal() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.fault != "" {
		l.fault = ""
		close(l.healed)
	}
}

// Dial connects to an endpoint across the link. The node's first bytes arrive after three round
// trips, as with TCP and TLS 1.3.
func (l *Link) Dial(ctx context.Context, endpoint string) (net.Conn, error) {
	if !l.transmit(ctx, synTimeout, time.Hour) || !sleep(ctx, l.rtt*5/2) {
		return nil, fmt.Errorf("dial %s: the link is down", endpoint)
	}
	far, err := l.cluster.Dial(ctx, endpoint)
	if err != nil {
		return nil, err
	}
	conn, near := net.Pipe()
	ctx, abort := context.WithCancel(context.Background())
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns[conn] = abort
	l.relay(ctx, abort, near, far)
	l.relay(ctx, abort, far, near)
	l.relays.Go(func() {
		<-ctx.Done()
		_, _ = near.Close(), far.Close() // nothing is buffered
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.conns, conn)
	})
	return conn, nil
}

// relay starts to copy one direction of a connection. It calls abort when that direction ends.
func (l *Link) relay(ctx context.Context, abort func(), from, to net.Conn) {
	type segment struct {
		data []byte
		due  time.Time
	}
	inTransit := make(chan segment, maxInTransit)
	l.relays.Go(func() {
		defer close(inTransit)
		for buffer := make([]byte, connBuffer); ; {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			select {
			case inTransit <- segment{bytes.Clone(buffer[:n]), time.Now().Add(l.rtt / 2)}:
			case <-ctx.Done():
				return
			}
		}
	})
	l.relays.Go(func() {
		defer abort()
		for s := range inTransit {
			if !sleep(ctx, time.Until(s.due)) || !l.transmit(ctx, l.rtt+minDataTimeout, userTimeout) {
				return
			}
			if _, err := to.Write(s.data); err != nil {
				return
			}
		}
	})
}

// transmit waits until a packet gets through, and reports whether it does. A dropped packet is
// retransmitted after timeout, with exponential backoff, for at most limit.
func (l *Link) transmit(ctx context.Context, timeout, limit time.Duration) bool {
	for ; limit > 0 && ctx.Err() == nil; timeout *= 2 {
		l.mu.Lock()
		fault, healed := l.fault, l.healed
		l.mu.Unlock()
		switch fault {
		case Drop:
			sleep(ctx, min(timeout, limit))
			limit -= timeout
		case Stall:
			select {
			case <-healed:
			case <-ctx.Done():
			}
		default:
			return fault != Reset
		}
	}
	return false
}

// sleep waits for d, and reports false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
