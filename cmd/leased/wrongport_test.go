package main

import (
	"io"
	"net"
	"sync"
	"testing"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
)

func listenLoopback(t *testing.T) net.Listener {
	t.Helper()
	lis, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return lis
}

// serveTCP returns the address of a server that calls handle and then closes each connection.
func serveTCP(t *testing.T, handle func(net.Conn)) string {
	lis := listenLoopback(t)
	var handlers sync.WaitGroup
	handlers.Go(func() {
		for conn, err := lis.Accept(); err == nil; conn, err = lis.Accept() {
			handlers.Go(func() {
				handle(conn)
				_ = conn.Close()
			})
		}
	})
	t.Cleanup(func() {
		_ = lis.Close()
		handlers.Wait()
	})
	return lis.Addr().String()
}

func TestEndpointIsNotAPIAddress(t *testing.T) {
	node := program.Start(t, `node n1 is ready: api \S+, raft (\S+), gossip (\S+), leader n1`,
		clitest.ServeArgs(t.TempDir())...)
	otherGRPC, lis := grpc.NewServer(), listenLoopback(t)
	go func() { _ = otherGRPC.Serve(lis) }()
	defer otherGRPC.Stop()
	otherProtocol := serveTCP(t, func(conn net.Conn) {
		_, _ = io.WriteString(conn, "SSH-2.0-test\r\n")
		_, _ = io.Copy(io.Discard, conn)
	})
	// A node at its connection limit closes new connections without reading from them.
	full := serveTCP(t, func(net.Conn) {})
	// A paused or starting node has a listener, but does not respond.
	paused := serveTCP(t, func(conn net.Conn) { _, _ = io.Copy(io.Discard, conn) })
	for _, addr := range []string{
		node.Addrs[0], node.Addrs[1], lis.Addr().String(), otherProtocol, full, paused,
	} {
		leased(t, "", "status", "--endpoints", addr, "--timeout", "200ms").WantError(t,
			cli.ExitUnavailable, `the request to `+addr+` did not complete.*`+unavailableHint)
	}
}
