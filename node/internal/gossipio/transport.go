// Package gossipio has a node's transports for memberlist. Guard validates all inbound gossip, and
// Transport carries gossip over TLS between members of a cluster.
//
// Memberlist sends packets and opens streams, and can encrypt both with keys that all members
// share. Here, the certificates that members have anyway protect both: there is no second secret to
// distribute, to replace and to lose, and only a member can gossip. So packets travel on
// connections, too, one to each other member. A packet that has to wait is dropped, as a network
// would.
//
// While a cluster changes to TLS, members that do not know it yet are gossiped with as before.
package gossipio

import (
	"context"
	"encoding/binary"
	"io"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/leased-io/leased/internal/certs"
)

const (
	// streamKind and packetsKind are the first byte on an encrypted connection.
	streamKind  = 's'
	packetsKind = 'p'
	// maxPacket bounds a packet in bytes. Memberlist's are smaller.
	maxPacket = 1<<16 - 1
	// maxConns bounds the connections that others have opened: a few for each member.
	maxConns = 64
	// plainFor is how long a member that took no TLS is not asked again. Until then it gets plain
	// text, if that is allowed.
	plainFor = 5 * time.Minute
)

// Transport is a network for memberlist.
type Transport struct {
	*memberlist.NetTransport
	gate    *certs.Gate
	plain   bool          // plain text is allowed
	timeout time.Duration // of an exchange
	streams chan net.Conn
	packets chan *memberlist.Packet
	stop    chan struct{} // closed by Shutdown
	once    sync.Once
	tasks   sync.WaitGroup

	mu       sync.Mutex
	accepted map[net.Conn]bool    // at most maxConns
	lines    map[string]*line     // by address; at most maxLines
	speak    map[string]time.Time // until when an address gets plain text
}

var _ memberlist.NodeAwareTransport = (*Transport)(nil)

// New wraps the network that memberlist has by default. plain says that plain text is allowed.
func New(
	network *memberlist.NetTransport, gate *certs.Gate, plain bool, timeout time.Duration,
) *Transport {
	t := &Transport{
		NetTransport: network, gate: gate, plain: plain, timeout: timeout,
		streams: make(chan net.Conn), packets: make(chan *memberlist.Packet),
		stop: make(chan struct{}), accepted: map[net.Conn]bool{}, lines: map[string]*line{},
		speak: map[string]time.Time{},
	}
	t.tasks.Go(t.relay)
	return t
}

// StreamCh has the streams that others open, and PacketCh what they send.
func (t *Transport) StreamCh() <-chan net.Conn { return t.streams }

// PacketCh has the packets that others send.
func (t *Transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// relay passes on what comes from the network.
func (t *Transport) relay() {
	for {
		select {
		case conn := <-t.NetTransport.StreamCh():
			t.accept(conn)
		case p := <-t.NetTransport.PacketCh():
			if t.plain { // packets outside of a connection are not encrypted
				t.deliver(p)
			}
		case <-t.stop:
			return
		}
	}
}

func (t *Transport) deliver(p *memberlist.Packet) {
	select {
	case t.packets <- p:
	case <-t.stop:
	}
}

// accept has a connection begin, and gives it to memberlist or reads packets from it.
func (t *Transport) accept(raw net.Conn) {
	t.mu.Lock()
	full := len(t.accepted) >= maxConns
	if !full {
		t.accepted[raw] = true
	}
	t.mu.Unlock()
	if full {
		_ = raw.Close() // nothing was read from it
		return
	}
	t.tasks.Go(func() {
		handed := t.receive(raw)
		t.mu.Lock()
		delete(t.accepted, raw)
		t.mu.Unlock()
		if !handed {
			_ = raw.Close() // it has ended or was refused
		}
	})
}

// receive reports whether memberlist has the connection now.
func (t *Transport) receive(raw net.Conn) (handed bool) {
	if raw.SetDeadline(time.Now().Add(t.timeout)) != nil {
		return false
	}
	conn, ok := t.gate.Server(raw, members).(*certs.Conn)
	if !ok || conn.Begin() != nil { // which was logged
		return false
	}
	kind := []byte{streamKind}
	if conn.Encrypted() {
		t.knowsTLS(conn.RemoteAddr())
		if _, err := io.ReadFull(conn, kind); err != nil {
			return false
		}
	}
	switch kind[0] {
	case packetsKind:
		t.readPackets(conn)
	case streamKind:
		select {
		case t.streams <- conn:
			return true
		case <-t.stop:
		}
	}
	return false
}

// readPackets reads packets until the connection ends, or has been idle for too long.
func (t *Transport) readPackets(conn net.Conn) {
	size := make([]byte, 2)
	for conn.SetDeadline(time.Now().Add(2*idleFor)) == nil {
		if _, err := io.ReadFull(conn, size); err != nil {
			return
		}
		packet := make([]byte, binary.BigEndian.Uint16(size))
		if _, err := io.ReadFull(conn, packet); err != nil {
			return
		}
		t.deliver(&memberlist.Packet{Buf: packet, From: conn.RemoteAddr(), Timestamp: time.Now()})
	}
}

// DialTimeout opens a stream.
func (t *Transport) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	return t.dial(address, timeout, streamKind)
}

// DialAddressTimeout opens a stream.
func (t *Transport) DialAddressTimeout(
	to memberlist.Address, timeout time.Duration,
) (net.Conn, error) {
	return t.dial(to.Addr, timeout, streamKind)
}

// dial connects to a member. The connection is for packets only if it is encrypted.
func (t *Transport) dial(address string, timeout time.Duration, kind byte) (net.Conn, error) {
	connect := func() (net.Conn, error) {
		dialer := net.Dialer{Timeout: timeout}
		return dialer.DialContext(context.Background(), "tcp", address)
	}
	if t.speaksPlain(address) {
		return connect()
	}
	conn, err := t.gate.Dial(connect, timeout)
	if err != nil {
		return nil, err
	}
	if _, encrypted := conn.(*certs.Conn); !encrypted {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.speak[address] = time.Now().Add(plainFor)
		return conn, nil
	}
	if _, err := conn.Write([]byte{kind}); err != nil {
		_ = conn.Close() // the first error says what is wrong
		return nil, err
	}
	return conn, nil
}

func (t *Transport) speaksPlain(address string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	until, ok := t.speak[address]
	if ok && time.Now().After(until) {
		delete(t.speak, address)
		return false
	}
	return ok
}

// knowsTLS notes that a host has spoken TLS by now.
func (t *Transport) knowsTLS(from net.Addr) {
	host, _, _ := net.SplitHostPort(from.String()) // it has the form of a TCP address
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.speak, func(address string, _ time.Time) bool {
		other, _, _ := net.SplitHostPort(address)
		return other == host
	})
}

// Shutdown ends everything.
func (t *Transport) Shutdown() error {
	err := t.NetTransport.Shutdown() // while relay still takes what it has accepted
	t.once.Do(func() { close(t.stop) })
	t.mu.Lock()
	for conn := range t.accepted {
		_ = conn.Close() // its reader ends
	}
	t.mu.Unlock()
	t.tasks.Wait()
	return err
}

// members is the port that other members gossip with. One that speaks plain text is told why it is
// refused in memberlist's own form of an error: a type, and a map with one text in MessagePack.
var members = certs.Members("gossip", func(why string) string {
	head := []byte{typeError, 0x81, 0xa5, 'E', 'r', 'r', 'o', 'r', 0xda}
	return string(binary.BigEndian.AppendUint16(head, uint16(len(why)))) + why
})
