package transport

import (
	"net"
	"testing"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
)

// TestActorOfAForwardedCall: the leader records the client's address, not the follower's.
func TestActorOfAForwardedCall(t *testing.T) {
	from := func(host string) *peer.Peer {
		return &peer.Peer{Addr: &net.TCPAddr{IP: net.ParseIP(host), Port: 1234}}
	}
	header, _ := metadata.FromOutgoingContext(passOn(peer.NewContext(t.Context(), from("fd00::1"))))
	atLeader := peer.NewContext(t.Context(), from("10.0.0.2"))
	if got := ActorOf(metadata.NewIncomingContext(atLeader, header), nil); got.Address != "fd00::1" {
		t.Errorf("forwarded: got %+v, want the client's address", got)
	}
	header.Delete(ForwardedHeader)
	if got := ActorOf(metadata.NewIncomingContext(atLeader, header), nil); got.Address != "10.0.0.2" {
		t.Errorf("direct: got %+v, want the peer's address", got)
	}
}
