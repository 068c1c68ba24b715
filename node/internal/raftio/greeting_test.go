package raftio

import (
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/internal/memnet"
)

// TestGreetings: a connection that does not begin as it must is closed, and not waited for.
func TestGreetings(t *testing.T) { synctest.Test(t, testGreetings) }

func testGreetings(t *testing.T) {
	for said, want := range map[string]error{
		namedWord + `{"to":"mine","i":"n2"}` + "\nx":  nil,
		namedWord + `{"to":"yours","i":"n2"}` + "\nx": errOtherServer,
		namedWord + `{"to":"mine"}` + "\n":            io.EOF,
		namedWord + "{\n":                             errOtherServer,
		namedWord + strings.Repeat("x", maxGreeting):  errOtherServer,
		"GET / HTTP/1.1\r\nHost: x\r\n\r\n":           errOtherServer,
		"leased":                                      io.ErrUnexpectedEOF,
	} {
		here, there := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, there) }() // it ends with the pipe
		go func() {
			_, _ = io.WriteString(there, said) // it may be closed before the end
			if errors.Is(want, io.ErrUnexpectedEOF) {
				_ = there.Close()
			}
		}()
		conn := &greetedConn{Conn: here, of: NewConns(nil, Address{Disk: "mine"}, anyone{})}
		p := make([]byte, 1)
		n, err := conn.Read(p)
		if !errors.Is(err, want) || want == nil && (n != 1 || p[0] != 'x') {
			t.Errorf("%q: got %d, %v, want %v", said, n, err, want)
		}
		if _, err := here.Write(p); want != nil && err == nil {
			t.Errorf("%q: the connection is open", said)
		}
		_ = here.Close()
	}
}

// choosy is a server that refuses everybody who names itself.
type choosy struct{ anyone }

func (choosy) Check(Caller) error { return errors.New("it is of\nanother cluster") }

// TestCallersAreToldWhy: a server that refuses a connection says why, on one line.
func TestCallersAreToldWhy(t *testing.T) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	strict := newTestConns(lis, Address{"theirs", lis.Addr().String()}, choosy{})
	t.Cleanup(func() { _ = strict.Close() })
	go func() {
		for conn, err := strict.Accept(); err == nil; conn, err = strict.Accept() {
			_, _ = conn.Read(make([]byte, 1))
		}
	}()
	caller, _ := newTestTransport(t, "ours")
	err = caller.RequestVote("n1", raft.ServerAddress(strict.Addr().String()),
		&raft.RequestVoteRequest{}, new(raft.RequestVoteResponse))
	const want = "rejected the connection: it is of another cluster"
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v", err)
	}
	life, err := AskLife(nil, ParseAddress(strict.Addr().String()), socketTimeout)
	if life != "one" || err != nil {
		t.Errorf("its life: got %q, %v", life, err)
	}
}

// A connection that no API server accepted once kept its goroutine after Close, until a timeout.
func TestCloseEndsAHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conns := NewConns(memnet.Listen(1), Address{Disk: "mine"}, anyone{})
		here, _ := net.Pipe()
		result := make(chan error)
		go func() { result <- (&greetedConn{Conn: here, of: conns}).handOver() }()
		synctest.Wait()
		if err := errors.Join(conns.Close(), conns.Close()); err != nil {
			t.Error(err)
		}
		if err := <-result; !errors.Is(err, net.ErrClosed) {
			t.Errorf("got %v, want %v", err, net.ErrClosed)
		}
	})
}
