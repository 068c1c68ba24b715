package certs

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"time"
)

// Gate decides how a node's connections begin. A nil Gate takes and speaks plain text, and does
// not look at the first byte.
type Gate struct {
	store    *Store // nil: plain text only
	optional bool
	// tokenAuth says that clients of the API need no certificate.
	tokenAuth bool
	log       *QuietLog
	turns     *turns // of handshakes with clients
}

// NewGate returns a node's gate. Without a store it speaks plain text only. If TLS is optional, it
// takes both, and speaks plain text with members that do not take its TLS.
func NewGate(store *Store, optional bool, log *slog.Logger) *Gate {
	return &Gate{store: store, optional: optional, log: NewQuietLog(log), turns: newTurns()}
}

// AllowTokenAuth lets clients connect to the API without a certificate. The server must then
// authenticate their calls: see WithoutCertificate. It must be called before the gate is used.
func (g *Gate) AllowTokenAuth() { g.tokenAuth = true }

// Port is what a gate has to know of a port.
type Port struct {
	Name string
	// Refusal is what is said, in plain text, to one who speaks what the node does not. %s is the
	// reason, on one line.
	Refusal func(why string) string
	// members says that only members may connect.
	members bool
	// web says that anybody may connect, without a certificate and in plain text as well.
	web bool
}

// Web is the port that browsers and probes call. Browsers use TLS to present a token or a
// client certificate.
var Web = Port{Name: "http", Refusal: api.Refusal, web: true}

// Members is a port of members only.
func Members(name string, refusal func(why string) string) Port {
	return Port{Name: name, Refusal: refusal, members: true}
}

var (
	errSpeaksTLS = errors.New("the peer uses TLS, but this node uses plain text: start this node " +
		"with --tls-dir, or the peer without certificates")
	errSpeaksPlain = errors.New("the peer uses plain text, but this node requires TLS: give the " +
		"peer certificates")
)

// Server returns an accepted connection, which begins when it is first used. If it is refused, the
// log says why, but not each time.
func (g *Gate) Server(raw net.Conn, port Port) net.Conn {
	if g == nil {
		return raw
	}
	return &Conn{Conn: raw, begin: func(raw net.Conn) (stream, error) {
		s, err := g.receive(raw, port)
		switch {
		case err != nil && isOver(err): // a port that is only looked at, by a balancer or a scanner
			g.log.debug("connection closed before the handshake", port.Name, raw.RemoteAddr(), err)
		case err != nil:
			g.log.Warn("connection refused", port.Name, raw.RemoteAddr(), err)
		case s.tls == nil && g.store != nil && !port.web:
			g.log.Warn("accepted a plain text connection", port.Name, raw.RemoteAddr(), nil)
		}
		return s, err
	}}
}

func (g *Gate) receive(raw net.Conn, port Port) (stream, error) {
	first := make([]byte, 1)
	if _, err := io.ReadFull(raw, first); err != nil {
		return stream{}, err
	}
	conn := &peeked{Conn: raw, first: first}
	wrong := error(nil)
	switch encrypted := first[0] == recordHandshake; {
	case encrypted && g.store == nil:
		wrong = errSpeaksTLS
	case !encrypted && g.store != nil && !g.optional && !port.web:
		wrong = errSpeaksPlain
	case !encrypted:
		return stream{ReadWriter: conn}, nil
	}
	if wrong != nil {
		_, _ = io.WriteString(raw, port.Refusal(wrong.Error())) // it is refused anyway
		awaitHangUp(raw)
		return stream{}, wrong
	}
	set := g.store.now()
	var secure *tls.Conn
	var err error
	begin := func(conn net.Conn) {
		secure = tls.Server(conn, set.server(port, g.tokenAuth))
		err = secure.HandshakeContext(context.Background()) // the deadline bounds it
	}
	if port.members {
		begin(conn)
	} else {
		g.turns.take(conn, begin)
	}
	if err == nil && port.members {
		_, err = secure.Write(welcome)
	}
	if err != nil {
		g.store.again()
		awaitHangUp(raw)
		return stream{}, set.explain(err, called)
	}
	return stream{ReadWriter: secure, tls: secure, set: set, by: called}, nil
}

// welcome is what a member says to another one after the handshake. In TLS 1.3 a caller does not
// know before the first answer whether its certificate was taken.
var welcome = []byte{1}

// Dial connects to another member within a time; connect opens a connection. If TLS is optional and
// fails, it connects again and speaks plain text, and the log says why, but not each time.
func (g *Gate) Dial(connect func() (net.Conn, error), timeout time.Duration) (net.Conn, error) {
	raw, err := connect()
	if err != nil || g == nil || g.store == nil {
		return raw, err
	}
	conn, err := g.greet(raw, timeout)
	if err == nil {
		return conn, nil
	}
	_ = raw.Close() // the handshake's error says more
	if !g.optional || errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, err
	}
	if raw, again := connect(); again == nil {
		g.log.Warn("connecting to a member in plain text", "", raw.RemoteAddr(), err)
		return raw, nil
	}
	return nil, err
}

func (g *Gate) greet(raw net.Conn, timeout time.Duration) (*Conn, error) {
	if err := raw.SetDeadline(time.Now().Add(timeout)); err != nil {
		return nil, err
	}
	set := g.store.now()
	secure := tls.Client(raw, set.client(set.takesMember))
	err := secure.HandshakeContext(context.Background()) // the deadline bounds it
	if err == nil {
		_, err = io.ReadFull(secure, make([]byte, len(welcome)))
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = problemf(err, "the peer closed the connection during the TLS handshake: it is shutting "+
			"down or uses plain text")
	}
	if err != nil {
		g.store.again()
		return nil, set.explain(err, calling)
	}
	conn := began(raw, stream{ReadWriter: secure, tls: secure, set: set, by: calling})
	return conn, raw.SetDeadline(time.Time{})
}

// began returns a connection that has begun.
func began(raw net.Conn, s stream) *Conn {
	c := &Conn{Conn: raw, stream: s}
	c.once.Do(func() {})
	return c
}

// server is the configuration of a connection that others open.
func (s *set) server(port Port, tokenAuth bool) *tls.Config {
	c := &tls.Config{
		Certificates:     []tls.Certificate{*s.own},
		ClientCAs:        s.roots,
		ClientAuth:       tls.RequireAndVerifyClientCert,
		MinVersion:       tls.VersionTLS12,
		NextProtos:       []string{"h2"},
		VerifyConnection: s.checkClient,
		// A session that is resumed would outlive the CA that was taken out.
		SessionTicketsDisabled: true,
	}
	switch {
	case port.web:
		c.ClientAuth, c.NextProtos = tls.VerifyClientCertIfGiven, []string{"http/1.1"}
	case port.members:
		c.MinVersion, c.NextProtos = tls.VersionTLS13, nil
		c.VerifyConnection = s.checkMember
	case tokenAuth:
		c.ClientAuth = tls.VerifyClientCertIfGiven
	}
	return c
}

// client is the configuration of a connection that this side opens. takes judges the other side's
// certificate, in place of the library, which only compares it with one name.
func (s *set) client(takes func(tls.ConnectionState) error) *tls.Config {
	return &tls.Config{
		InsecureSkipVerify: true,
		VerifyConnection:   takes,
		MinVersion:         tls.VersionTLS12,
		// The library sends none if the other side does not name its CA, and that one says then that
		// there is none.
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			if s.own == nil {
				return &tls.Certificate{}, nil
			}
			return s.own, nil
		},
	}
}
