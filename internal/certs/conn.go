package certs

import (
	"crypto/tls"
	"io"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// recordHandshake is the first byte of a TLS connection. No protocol that is spoken here in plain
// text begins with it.
const recordHandshake = 0x16

// Conn is a connection that begins when it is first used: with a TLS handshake, if it is not to
// carry plain text. Its deadlines are those of the connection below. Close does not wait until the
// other side has been told.
type Conn struct {
	net.Conn
	begin func(net.Conn) (stream, error)

	once   sync.Once
	stream stream
	err    error
}

// stream is what a connection carries once it has begun.
type stream struct {
	io.ReadWriter
	tls *tls.Conn // nil: plain text
	// These explain what fails.
	set *set
	by  role
}

// Begin does what a first Read would, and returns what came of it.
func (c *Conn) Begin() error {
	c.once.Do(func() { c.stream, c.err = c.begin(c.Conn) })
	return c.err
}

// Read reads what the other side has sent.
func (c *Conn) Read(p []byte) (int, error) {
	if err := c.Begin(); err != nil {
		return 0, err
	}
	n, err := c.stream.Read(p)
	if _, refused := alertOf(err); refused && c.stream.set != nil {
		err = c.stream.set.explain(err, c.stream.by)
	}
	return n, err
}

// Write sends to the other side.
func (c *Conn) Write(p []byte) (int, error) {
	if err := c.Begin(); err != nil {
		return 0, err
	}
	return c.stream.Write(p)
}

// Encrypted reports whether a connection that has begun uses TLS.
func (c *Conn) Encrypted() bool { return c.stream.tls != nil }

// State returns the state of the TLS of a connection that has begun; nil: it carries plain text.
func (c *Conn) State() *tls.ConnectionState {
	if c.stream.tls == nil {
		return nil
	}
	state := c.stream.tls.ConnectionState()
	return &state
}

// authInfo is what gRPC is told of a connection that has begun: the other side's certificate.
func (c *Conn) authInfo() (credentials.AuthInfo, error) {
	if c.stream.tls == nil {
		_, info, err := insecure.NewCredentials().ServerHandshake(c)
		return info, err
	}
	return credentials.TLSInfo{
		State: c.stream.tls.ConnectionState(),
		CommonAuthInfo: credentials.CommonAuthInfo{
			SecurityLevel: credentials.PrivacyAndIntegrity,
		},
	}, nil
}

// peeked is a connection whose first byte was read already.
type peeked struct {
	net.Conn
	first []byte // empty once it was read again
}

func (p *peeked) Read(to []byte) (int, error) {
	if len(p.first) == 0 || len(to) == 0 {
		return p.Conn.Read(to)
	}
	n := copy(to, p.first)
	p.first = p.first[n:]
	return n, nil
}

const (
	// hangUpAfter is how long the other side has to read why it is refused. Without that, what it sent
	// meanwhile would have the system cut the connection, and it might never see the answer.
	hangUpAfter = 500 * time.Millisecond
	// maxUnread bounds what is read until then, in bytes.
	maxUnread = 64 << 10
)

// awaitHangUp waits, within bounds, until the other side has read an answer and hung up.
func awaitHangUp(conn net.Conn) {
	if conn.SetDeadline(time.Now().Add(hangUpAfter)) == nil {
		_, _ = io.CopyN(io.Discard, conn, maxUnread) // it may end in any way
	}
}
