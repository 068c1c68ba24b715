package llm

import (
	"context"
	"io"

	"github.com/leased-io/leased/client/llm/dialect"
)

type parsedKey struct{}

// WithParsedRequest returns a context for a request whose body the sender has parsed already, for
// example to route it by model. The Transport then does not parse the body again, unless its
// provider would read it differently. The body must not have changed since.
func WithParsedRequest(ctx context.Context, r *dialect.Request) context.Context {
	return context.WithValue(ctx, parsedKey{}, r)
}

// parseRequest returns the request of WithParsedRequest, or else parses the body.
func parseRequest(ctx context.Context, call dialect.Call, body io.Reader) (dialect.Request, error) {
	if parsed, _ := ctx.Value(parsedKey{}).(*dialect.Request); parsed != nil {
		if r, ok := parsed.For(call); ok {
			return r, nil
		}
	}
	return call.ReadRequest(body)
}
