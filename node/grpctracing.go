package node

import (
	"go.opentelemetry.io/contrib/instrumentation/google.golang.org/grpc/otelgrpc"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc/stats"

	"github.com/leased-io/leased/transport/leasedv1"
)

// tracingOptions traces the gRPC calls that their callers trace. It skips the Exchange stream: a
// client sends a traced request as a unary call, so messages on the stream belong to no trace.
func tracingOptions(p trace.TracerProvider) []otelgrpc.Option {
	return []otelgrpc.Option{
		otelgrpc.WithTracerProvider(p),
		otelgrpc.WithPropagators(propagation.TraceContext{}),
		otelgrpc.WithFilter(func(call *stats.RPCTagInfo) bool {
			return call.FullMethodName != leasedv1.Leases_Exchange_FullMethodName
		}),
	}
}

// serverTracing traces the calls that a node answers. It returns nil without a provider.
func serverTracing(p trace.TracerProvider) stats.Handler {
	if p == nil {
		return nil
	}
	return otelgrpc.NewServerHandler(tracingOptions(p)...)
}

// forwardTracing traces the calls that a node forwards. It returns nil without a provider.
func forwardTracing(p trace.TracerProvider) stats.Handler {
	if p == nil {
		return nil
	}
	return otelgrpc.NewClientHandler(tracingOptions(p)...)
}
