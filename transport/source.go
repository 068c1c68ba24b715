package transport

import (
	"context"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/wire"
)

// SourceOf identifies the process that makes a call. It returns nil for the node's own calls.
func SourceOf(ctx context.Context) *fsm.Source {
	c := fsm.Source{Certificate: wire.SourceName(provenOf(ctx).Name)}
	if header := metadata.ValueFromIncomingContext(ctx, wire.SourceHeader); len(header) > 0 {
		c.Program, c.Host = wire.DecodeSource(header[0])
	}
	// The peer of a forwarded call is the forwarding node.
	forwarded := len(metadata.ValueFromIncomingContext(ctx, ForwardedHeader)) > 0
	if from, ok := peer.FromContext(ctx); ok && from.Addr != nil && c.Host == "" && !forwarded {
		c.Host = wire.SourceName(hostOf(from.Addr))
	}
	if c == (fsm.Source{}) {
		return nil
	}
	return &c
}

// forwardSource adds the caller's program and host to a call to the leader.
func forwardSource(ctx context.Context) context.Context {
	c := SourceOf(ctx)
	if c == nil {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, wire.SourceHeader,
		wire.EncodeSource(c.Program, c.Host))
}
