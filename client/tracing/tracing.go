// Package tracing records the time that callers wait for a limiter as OpenTelemetry spans:
//
//	c, err := client.New(endpoints, tracing.With(otel.GetTracerProvider()))
//
// If a caller's context has a sampled span, the caller gets one span for its wait and one for the
// request to the cluster that it waits for. The nodes continue the trace: see
// docs/operations/monitoring.md. Callers that do not wait, or are not sampled, have no overhead.
package tracing

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/internal/rpc"
)

// With sends a client's spans to a tracer provider. Without it, the client creates no spans.
func With(p trace.TracerProvider) client.Option {
	return client.WithTracer(tracer{p.Tracer("github.com/leased-io/leased/client")})
}

type tracer struct{ trace.Tracer }

// Wait begins the span of a caller.
func (t tracer) Wait(ctx context.Context, budget string) rpc.Span {
	if !trace.SpanContextFromContext(ctx).IsSampled() {
		return nil
	}
	_, s := t.Start(ctx, "leased wait",
		trace.WithAttributes(attribute.String("leased.budget", budget)))
	return span{s}
}

type span struct{ trace.Span }

// End ends the span with how the wait ended.
func (s span) End(outcome string, err error) {
	s.SetAttributes(attribute.String("leased.outcome", outcome))
	if err != nil {
		s.SetStatus(codes.Error, err.Error())
	}
	s.Span.End()
}

// Call begins the span of a call within that of the first caller who waits, and links the others.
func (t tracer) Call(
	ctx context.Context, method string, waiting []rpc.Span,
) (context.Context, func(error)) {
	links := make([]trace.Link, 0, len(waiting))
	for _, w := range waiting[1:] {
		links = append(links, trace.Link{SpanContext: w.(span).SpanContext()})
	}
	ctx = trace.ContextWithSpan(ctx, waiting[0].(span).Span)
	ctx, s := t.Start(ctx, "leased "+method, trace.WithSpanKind(trace.SpanKindClient),
		trace.WithLinks(links...))
	header := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(ctx, header)
	return metadata.NewOutgoingContext(ctx, metadata.New(header)), func(err error) {
		if err != nil {
			s.SetStatus(codes.Error, err.Error())
		}
		s.End()
	}
}
