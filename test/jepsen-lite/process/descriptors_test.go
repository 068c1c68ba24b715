//go:build linux

package process

import (
	"net"
	"os"
	"slices"
	"testing"
)

// TestExpectedConnections: a soak failed because a node had opened four more connections on demand.
// Those are not leaks; a connection beyond its bound, or one that the peer has closed, is.
func TestExpectedConnections(t *testing.T) {
	const own, api, raft, closeWait = "0100007F:1000", "0100007F:2000", "0100007F:2A00", "08"
	listener := socket{local: own, state: tcpListen}
	for _, test := range []struct {
		name        string
		socket      socket
		count, want int
	}{
		{"accepted", socket{own, "0100007F:9000", tcpEstablished}, 8, 8},
		{"accepted and closed by the peer", socket{own, "0100007F:9000", closeWait}, 3, 0},
		{"dialed twice", socket{"0100007F:9000", api, tcpEstablished}, 2, 1},
		{"a Raft pool", socket{"0100007F:9000", raft, tcpEstablished}, 4, 4},
		{"beyond a Raft pool", socket{"0100007F:9000", raft, tcpEstablished}, 9, raftConns},
		{"to a removed member", socket{"0100007F:9000", raft, closeWait}, 3, 0},
	} {
		sockets := append(slices.Repeat([]socket{test.socket}, test.count), listener)
		if got := expectedConnections(sockets, []int{0x2a00}); got != test.want {
			t.Errorf("%s: got %d, want %d", test.name, got, test.want)
		}
	}
}

// TestCountDescriptors reads real sockets: three connections to one port are six descriptors, of
// which the accepted three and one dialed are expected.
func TestCountDescriptors(t *testing.T) {
	before, _, err := countDescriptors(os.Getpid(), nil)
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	for range 3 {
		dialed, err := net.Dial("tcp4", listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = dialed.Close() })
		accepted, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = accepted.Close() })
	}
	after, others, err := countDescriptors(os.Getpid(), nil)
	if err != nil || after-before != 4 || others < 3 {
		t.Errorf("got %v more connections and %v other descriptors, %v; want 4, and at least 3",
			after-before, others, err)
	}
}
