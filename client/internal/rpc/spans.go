package rpc

import "context"

// Tracer makes the spans of callers who wait, and of the calls that they wait for. Package
// client/tracing has one for OpenTelemetry.
type Tracer interface {
	// Wait begins the span of a caller who may have to wait. It returns nil if nobody traces the
	// caller. One that is never ended is not told of.
	Wait(ctx context.Context, budget string) Span
	// Call begins the span of a call that callers wait for, at least one. The context has what a node
	// needs to go on with the trace. The function ends the span.
	Call(ctx context.Context, method string, waiting []Span) (context.Context, func(error))
}

// Span is that of a caller who waits.
type Span interface {
	End(outcome string, err error)
}
