package node

import (
	"bytes"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// scripted is a listener whose connections come from the hosts in it. An empty one stands for an
// error, as of a process without file descriptors.
type scripted struct {
	net.Listener
	hosts []string
}

func (s *scripted) Accept() (net.Conn, error) {
	host := s.hosts[0]
	s.hosts = s.hosts[1:]
	if host == "" {
		return nil, syscall.EMFILE
	}
	return &from{host: host}, nil
}

// from is a connection from a host.
type from struct {
	net.Conn
	host string
}

func (f *from) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(f.host), Port: 7} }

func (f *from) Close() error { return nil }

// TestAHostLeavesConnections: one that has as many as it may gets no other one until it closes one.
// At the limit of descriptors, nodes once refused clients without a word.
func TestAHostLeavesConnections(t *testing.T) {
	var log bytes.Buffer
	lis := limitConnections(&scripted{hosts: []string{"10.0.0.1", "10.0.0.1", "10.0.0.1", "10.0.0.2",
		"10.0.0.1", ""}}, 0, slog.New(slog.NewTextHandler(&log, nil))).(*limitedListener)
	lis.perHost = 2
	var open []net.Conn
	for _, want := range []string{"10.0.0.1", "10.0.0.1", "10.0.0.2"} {
		conn, err := lis.Accept()
		if err != nil || conn.(*limitedConn).host != want {
			t.Fatalf("got %v, %v, want a connection from %s", conn, err, want)
		}
		open = append(open, conn)
	}
	if !strings.Contains(log.String(), "the limit of 2 connections per host") {
		t.Errorf("logged %q", log.String())
	}
	_ = open[0].Close()
	if conn, err := lis.Accept(); err != nil || conn.(*limitedConn).host != "10.0.0.1" {
		t.Errorf("after one was closed: got %v, %v", conn, err)
	}
	lis.logged = lis.logged.Add(-2 * logFullEvery)
	if _, err := lis.Accept(); err == nil || !strings.Contains(log.String(), err.Error()) {
		t.Errorf("without a descriptor: got %v, logged %q", err, log.String())
	}
}

// TestPausedConnection: what a client sends is not read before its pause is over, and answers go
// out meanwhile. Its address is logged as it is.
func TestPausedConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := net.Pipe()
		lis := limitConnections(&scripted{hosts: []string{"10.0.0.1"}}, 0, slog.Default())
		conn, err := lis.Accept()
		if err != nil {
			t.Fatal(err)
		}
		conn.(*limitedConn).Conn.(*from).Conn = server
		address := conn.RemoteAddr().(*clientAddr)
		if address.String() != "10.0.0.1:7" || address.LogValue().Any() != address.Addr {
			t.Errorf("the address is %s, logged as %v", address, address.LogValue())
		}
		address.Pause(2 * time.Second)
		address.Pause(time.Second)
		go func() { _, _ = client.Write(make([]byte, 2*fewCalls)) }()
		began := time.Now()
		for i := range 2 {
			n, err := conn.Read(make([]byte, 2*fewCalls))
			if err != nil || n != fewCalls || time.Since(began) != 2*time.Second {
				t.Errorf("read %d: %d bytes, %v after %s, want %d after 2s", i, n, err,
					time.Since(began), fewCalls)
			}
		}
	})
}
