package transport

import (
	"cmp"
	"context"
	"hash/fnv"
	"net"
	"net/url"
	"strings"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/transport/wire"
)

// Caller is the program that a call comes from. What callers share is bounded for each of them, so
// that one that misbehaves leaves room for the others. The zero Caller is the node itself.
type Caller struct {
	// Name is that of its certificate or, if it has none, the host that it calls from.
	Name string
	// Process tells programs apart that have the same certificate or host. The client library draws it
	// when the program starts. It is empty if the program sends none.
	Process string
}

// maxProcess bounds Caller.Process, in bytes. A longer one is ignored.
const maxProcess = 32

type callerKey struct{}

// CallerOf returns who makes the call that a context is of.
func CallerOf(ctx context.Context) Caller {
	c, _ := ctx.Value(callerKey{}).(Caller)
	return c
}

// WithCaller returns the context of a call that a program makes.
func WithCaller(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// Number returns a number for the caller, which is the same on every node. A program that has drawn
// a name keeps its number when it calls from another host. It is 0 only for the zero Caller.
func (c Caller) Number() uint64 {
	if c == (Caller{}) {
		return 0
	}
	h := fnv.New64a()
	_, _ = h.Write([]byte(cmp.Or(c.Process, c.Name))) // it never fails
	return max(1, h.Sum64())
}

// String returns the caller as ForwardedHeader has it.
func (c Caller) String() string { return c.Process + "/" + url.QueryEscape(c.Name) }

// callerFrom finds out who makes a call, from its headers.
func callerFrom(ctx context.Context, header metadata.MD) (c Caller) {
	from, ok := peer.FromContext(ctx)
	if !ok {
		return c
	}
	name, member := certs.CallerOf(from.AuthInfo)
	// Another node says for whom it calls. In plain text, every caller is believed.
	plain := name == "" && !certs.WithoutCertificate(from.AuthInfo)
	if by := header.Get(ForwardedHeader); len(by) == 1 && (member || plain) {
		if process, escaped, named := strings.Cut(by[0], "/"); named {
			if name, err := url.QueryUnescape(escaped); err == nil {
				return Caller{Name: name, Process: process}
			}
		}
	}
	if c.Name = name; name == "" {
		c.Name = hostOf(from.Addr)
	}
	if drawn := header.Get(wire.ProcessHeader); len(drawn) == 1 && len(drawn[0]) <= maxProcess &&
		!strings.Contains(drawn[0], "/") {
		c.Process = drawn[0]
	}
	return c
}

func hostOf(address net.Addr) string {
	host, _, err := net.SplitHostPort(address.String())
	if err != nil { // it is no TCP connection
		return address.String()
	}
	return host
}
