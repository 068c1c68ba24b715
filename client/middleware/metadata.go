package middleware

import (
	"context"
	"net/http"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/ratelimithttp"
)

// responseMetadata collects the RateLimit headers of the interceptors of one gRPC call, so that the
// response has those of the tightest limit. gRPC cannot replace metadata, so they are set as late
// as possible: when the handler returns, or may send its own.
//
// It is also the context of the call.
type responseMetadata struct {
	context.Context //nolint:containedctx // it is a context

	mu      sync.Mutex
	header  http.Header
	pending bool // gRPC does not have header yet
}

type responseMetadataKey struct{}

// addMetadata adds a decision to the metadata of a call. It returns the context for the handler.
// The caller must call flush when the handler has returned.
func addMetadata(ctx context.Context, d *admission.Decision) (context.Context, *responseMetadata) {
	m, stacked := ctx.Value(responseMetadataKey{}).(*responseMetadata)
	if !stacked {
		m = &responseMetadata{Context: ctx, header: http.Header{}}
		ctx = m
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	before := m.header.Get(ratelimithttp.HeaderLimit)
	ratelimithttp.SetHeaders(m.header, d)
	m.pending = m.pending || d.Outcome != admission.Allowed ||
		m.header.Get(ratelimithttp.HeaderLimit) != before
	return ctx, m
}

// Value flushes when the call's transport stream is looked up, as grpc.SendHeader does. A wrapper
// of that stream would break grpc.SetSendCompressor, which needs the original.
func (m *responseMetadata) Value(key any) any {
	if key == (responseMetadataKey{}) {
		return m
	}
	value := m.Context.Value(key)
	if _, isStream := value.(grpc.ServerTransportStream); isStream {
		m.flush()
	}
	return value
}

// flush passes the headers to gRPC, unless it has them.
func (m *responseMetadata) flush() {
	m.mu.Lock()
	var md metadata.MD
	if m.pending {
		md, m.pending = make(metadata.MD, len(m.header)), false
		for name, values := range m.header {
			md.Set(name, values...)
		}
	}
	m.mu.Unlock()
	_ = grpc.SetHeader(m.Context, md) // it fails if the client has gone
}

// serverStream flushes the metadata of a call before the stream sends its headers.
type serverStream struct {
	grpc.ServerStream
	ctx      context.Context //nolint:containedctx // the stream returns it
	metadata *responseMetadata
}

func (s *serverStream) Context() context.Context { return s.ctx }

func (s *serverStream) SendHeader(md metadata.MD) error {
	s.metadata.flush()
	return s.ServerStream.SendHeader(md)
}

func (s *serverStream) SendMsg(message any) error {
	s.metadata.flush()
	return s.ServerStream.SendMsg(message)
}
