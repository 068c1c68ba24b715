package transport

import (
	"context"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/wire"
)

// TestSourceOf: the leader sees the same source whether a call is direct or forwarded, and never
// takes the forwarding node for the client's host.
func TestSourceOf(t *testing.T) {
	call := func(host byte, header metadata.MD) context.Context {
		from := &peer.Peer{Addr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, host), Port: 1}}
		ctx := metadata.NewIncomingContext(peer.NewContext(t.Context(), from), header)
		return withProven(ctx, access.Caller{Name: "web"})
	}
	for header, want := range map[string]fsm.Source{
		"":                                  {Host: "127.0.0.7"},
		"%zz/%":                             {Host: "127.0.0.7"},
		wire.EncodeSource("a/b c", "web-1"): {Program: "a/b c", Host: "web-1"},
		"%1B%FFx/" + strings.Repeat("%E4%B8%96", 30): {Program: "x", Host: strings.Repeat("世", 21)},
	} {
		want.Certificate = "web"
		direct := call(7, metadata.Pairs(wire.SourceHeader, header))
		forwarded, _ := metadata.FromOutgoingContext(passOn(direct))
		for _, ctx := range []context.Context{direct, call(2, forwarded)} {
			if got := SourceOf(ctx); got == nil || *got != want {
				t.Errorf("%q: got %+v, want %+v", header, got, want)
			}
		}
	}
	if got := SourceOf(t.Context()); got != nil {
		t.Errorf("the node's own call has source %+v", got)
	}
}
