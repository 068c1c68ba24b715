package raftio

import (
	"net"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

func TestAddresses(t *testing.T) {
	for text, want := range map[string]Address{
		"h:1": {"", "h:1"}, "abc@h:1": {"abc", "h:1"}, "abc@[::1]:7": {"abc", "[::1]:7"},
	} {
		if got := ParseAddress(text); got != want || got.String() != text {
			t.Errorf("%s: got %+v, %q", text, got, got)
		}
	}
}

// anyone is a server that refuses nobody, and has seen nobody.
type anyone struct{}

func (anyone) Self() Caller        { return Caller{ID: "n1", Life: "one"} }
func (anyone) Check(Caller) error  { return nil }
func (anyone) Where(string) string { return "" }

// newTestTransport returns a network for the server of a disk, and its host:port.
func newTestTransport(t *testing.T, disk string) (*timedTransport, string) {
	t.Helper()
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	at := lis.Addr().String()
	network := serveTestTransport(lis, Address{disk, at})
	t.Cleanup(func() { _ = network.Close() })
	return network, at
}

// socketTimeout replaces exchangeTimeout in tests on sockets, which run in real time, perhaps on a
// busy machine. It only keeps a broken test from hanging.
const socketTimeout = time.Minute

func newTestConns(lis net.Listener, self Address, others Others) *Conns {
	conns := NewConns(lis, self, others)
	conns.timeout = socketTimeout
	return conns
}

func serveTestTransport(lis net.Listener, self Address) *timedTransport {
	return newTimedTransport(newTestConns(lis, self, anyone{}), hclog.NewNullLogger(), socketTimeout)
}

// TestVotesAreForOneDisk: a server answers requests that are meant for its own disk, or for none,
// and no others: not those of a candidate that knows its address from a configuration in which
// another server was there.
func TestVotesAreForOneDisk(t *testing.T) {
	voter, at := newTestTransport(t, "theirs")
	done := make(chan struct{})
	defer close(done)
	go grant(voter.Consumer(), done)
	candidate, _ := newTestTransport(t, "ours")
	for address, want := range map[string]bool{
		"theirs@" + at: true, at: true, "others@" + at: false, "their@" + at: false,
	} {
		var got raft.RequestVoteResponse
		err := candidate.RequestVote("n1", raft.ServerAddress(address), &raft.RequestVoteRequest{}, &got)
		if got.Granted != want || (err == nil) != want {
			t.Errorf("vote requested at %s: got %t, %v", address, got.Granted, err)
		}
	}
}
