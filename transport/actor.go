package transport

import (
	"cmp"
	"context"
	"net/url"
	"slices"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/transport/wire"
)

// addressHeader has the host of the client for which a node forwards a call. It is trusted like
// ForwardedHeader: from members, and from every caller of a node without TLS.
const addressHeader = "leased-address"

// ActorOf returns who makes a call, without the time. It is zero for the node's own calls.
func ActorOf(ctx context.Context, rights *access.Rights) fsm.Actor {
	by := provenOf(ctx)
	g, _ := rights.Of(by) // an unknown token has no name
	actor := fsm.Actor{Client: cmp.Or(g.Name, by.Name), Address: addressOf(ctx),
		ForClient:  unescapedHeader(ctx, wire.ForClientHeader),
		ForAddress: unescapedHeader(ctx, wire.ForAddressHeader)}
	_, remote := peer.FromContext(ctx)
	actor.Application = remote && !hasHeader(ctx, wire.OperatorHeader)
	if source := SourceOf(ctx); source != nil {
		actor.Program = source.Program
	}
	return actor.Bounded()
}

// unescapedHeader returns the first value of a header, or "" if it is missing or malformed.
func unescapedHeader(ctx context.Context, name string) (value string) {
	if values := metadata.ValueFromIncomingContext(ctx, name); len(values) > 0 {
		value, _ = url.QueryUnescape(values[0]) // empty on error
	}
	return value
}

// addressOf returns the host that a call first came from, or "" if that is unknown.
func addressOf(ctx context.Context) string {
	from, ok := peer.FromContext(ctx)
	if !ok || from.Addr == nil {
		return ""
	}
	name, member := certs.CallerOf(from.AuthInfo)
	trusted := member || name == "" && !certs.WithoutCertificate(from.AuthInfo)
	if !trusted || len(metadata.ValueFromIncomingContext(ctx, ForwardedHeader)) == 0 {
		return hostOf(from.Addr)
	}
	return unescapedHeader(ctx, addressHeader)
}

// forwardActor adds the caller's address, and what it says about itself, to a call to the leader.
func forwardActor(ctx context.Context) context.Context {
	ctx = forwardHeaders(ctx, wire.OperatorHeader, wire.ForClientHeader, wire.ForAddressHeader)
	return metadata.AppendToOutgoingContext(ctx, addressHeader, url.QueryEscape(addressOf(ctx)))
}

// withActor returns cmd with the caller as its Actor, if it is an administrative command.
func (p permitted) withActor(ctx context.Context, cmd fsm.Command) fsm.Command {
	if !cmd.Administrative() {
		return cmd
	}
	actor := ActorOf(ctx, p.Rights())
	actor.Wall = p.cluster.Wall().UnixNano()
	cmd.Actor = &actor
	return cmd
}

// withActors applies withActor to each command. It does not modify cmds.
func (p permitted) withActors(ctx context.Context, cmds []fsm.Command) []fsm.Command {
	copied := false
	for i := range cmds {
		if !cmds[i].Administrative() {
			continue
		}
		if !copied {
			cmds, copied = slices.Clone(cmds), true
		}
		cmds[i] = p.withActor(ctx, cmds[i])
	}
	return cmds
}
