package transport

import (
	"context"
	"fmt"
	"net/url"
	"strings"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/transport/wire"
)

// CertificateHeader has the name in the certificate of the client for whom another node calls.
// Only members are believed. A client's token needs no such trust: it is passed on as it came.
const CertificateHeader = "leased-certificate"

// ofMember begins the CertificateHeader of a member's certificate.
const ofMember = "member/"

// tokenOnlyHeader marks a forwarded call whose client has no certificate. It only takes permissions
// away, so it is accepted from any caller.
const tokenOnlyHeader = "leased-token-only"

type provenKey struct{}

// provenOf returns what the caller of a call has proven of itself.
func provenOf(ctx context.Context) access.Caller {
	c, _ := ctx.Value(provenKey{}).(access.Caller)
	return c
}

// withProven returns the context of a call whose caller has proven something.
func withProven(ctx context.Context, c access.Caller) context.Context {
	if c == (access.Caller{}) {
		return ctx
	}
	return context.WithValue(ctx, provenKey{}, c)
}

func provenFrom(ctx context.Context, header metadata.MD) (c access.Caller) {
	if from, ok := peer.FromContext(ctx); ok {
		c.Name, c.Member = certs.CallerOf(from.AuthInfo)
		c.TokenOnly = certs.WithoutCertificate(from.AuthInfo)
	}
	if c.Member && len(header.Get(ForwardedHeader)) > 0 {
		c = access.Caller{}
		if by := header.Get(CertificateHeader); len(by) == 1 {
			escaped, member := strings.CutPrefix(by[0], ofMember)
			if name, err := url.QueryUnescape(escaped); err == nil {
				c = access.Caller{Name: name, Member: member}
			}
		}
	}
	if token := header.Get(wire.TokenHeader); len(token) > 0 {
		c.Token, c.HasToken = access.HashToken(token[0]), true
	}
	c.TokenOnly = c.TokenOnly || len(header.Get(tokenOnlyHeader)) > 0
	return c
}

// passOn adds to a call to the leader what its caller has proven.
func passOn(ctx context.Context) context.Context {
	ctx = metadata.AppendToOutgoingContext(ctx, ForwardedHeader, CallerOf(ctx).String())
	ctx = forwardSource(ctx)
	ctx = forwardActor(ctx)
	ctx = forwardHeaders(ctx, wire.RevisionHeader)
	by := provenOf(ctx)
	if by.Name != "" {
		name := url.QueryEscape(by.Name)
		if by.Member {
			name = ofMember + name
		}
		ctx = metadata.AppendToOutgoingContext(ctx, CertificateHeader, name)
	}
	if by.TokenOnly {
		ctx = metadata.AppendToOutgoingContext(ctx, tokenOnlyHeader, "1")
	}
	if token := metadata.ValueFromIncomingContext(ctx, wire.TokenHeader); len(token) > 0 {
		ctx = metadata.AppendToOutgoingContext(ctx, wire.TokenHeader, token[0])
	}
	return ctx
}

// mayForward returns why a call is not forwarded. A leader of an earlier release ignores
// tokenOnlyHeader, and allows everything while no rights are in force. This node may also just be
// behind, so the client is sent to the leader instead of being denied.
func (s *Server) mayForward(ctx context.Context) error {
	if provenOf(ctx).TokenOnly && s.coordinator.Rights() == nil {
		return toStatus(fmt.Errorf("%w: %s", ErrNotLeader, needsRights))
	}
	return nil
}

// forwardHeaders copies the first value of some headers to a call to the leader.
func forwardHeaders(ctx context.Context, names ...string) context.Context {
	for _, name := range names {
		if values := metadata.ValueFromIncomingContext(ctx, name); len(values) > 0 {
			ctx = metadata.AppendToOutgoingContext(ctx, name, values[0])
		}
	}
	return ctx
}

func hasHeader(ctx context.Context, name string) bool {
	return len(metadata.ValueFromIncomingContext(ctx, name)) > 0
}
