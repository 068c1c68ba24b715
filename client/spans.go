package client

import (
	"context"

	"github.com/leased-io/leased/client/internal/rpc"
)

// maxSpans bounds the waiters whose spans a call is tied to, and maxLooked those that are looked
// at.
const (
	maxSpans  = 8
	maxLooked = 64
)

// WithTracer is for package client/tracing, whose function With is the option that programs use.
func WithTracer(t rpc.Tracer) Option { return func(o *options) { o.tracer = t } }

// spanOf begins the span of a caller who may have to wait; nil: it is not traced.
func (s *setup) spanOf(ctx context.Context) rpc.Span {
	if s.client.tracer == nil {
		return nil
	}
	return s.client.tracer.Wait(ctx, s.budget)
}

// spansLocked returns the spans of callers who wait.
func (l *Limiter) spansLocked() (spans []rpc.Span) {
	if l.client.tracer == nil {
		return nil
	}
	w := l.queue.first()
	for i := 0; w != nil && i < maxLooked && len(spans) < maxSpans; i, w = i+1, w.place.after() {
		if w.span != nil {
			spans = append(spans, w.span)
		}
	}
	return spans
}
