package middleware

import (
	"context"
	"errors"
	"net/http"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/grpcapi"
)

// UnaryServerInterceptor returns the equivalent of Handler for gRPC. The headers are metadata.
func (l *Limiter) UnaryServerInterceptor() grpc.UnaryServerInterceptor {
	return func(
		ctx context.Context, request any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler,
	) (response any, err error) {
		err = l.serveCall(ctx, info.FullMethod, func(ctx context.Context, _ *responseMetadata) error {
			response, err = next(ctx, request)
			return err
		})
		return response, err
	}
}

// StreamServerInterceptor is like UnaryServerInterceptor. A stream counts as one request.
func (l *Limiter) StreamServerInterceptor() grpc.StreamServerInterceptor {
	return func(
		server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler,
	) error {
		handle := func(ctx context.Context, outgoing *responseMetadata) error {
			return next(server, &serverStream{stream, ctx, outgoing})
		}
		return l.serveCall(stream.Context(), info.FullMethod, handle)
	}
}

// serveCall decides on a call. If it is allowed, serveCall calls handle with the context for the
// handler, and returns its error.
func (l *Limiter) serveCall(
	ctx context.Context, method string, handle func(context.Context, *responseMetadata) error,
) error {
	incoming, _ := metadata.FromIncomingContext(ctx)
	request := grpcRequest(ctx, method, incoming)
	if p, ok := peer.FromContext(ctx); ok && p.Addr != nil {
		request.RemoteAddr = p.Addr.String()
	}
	d, exit, err := l.serve(request, method)
	if err == nil {
		defer exit()
		var outgoing *responseMetadata
		ctx, outgoing = addMetadata(ctx, l.forHeaders(d))
		defer outgoing.flush()
		if d.Outcome == admission.Allowed {
			return handle(ctx, outgoing)
		}
	}
	if l.config.RejectGRPC != nil {
		rejection, _ := rejectionOf(&d, err)
		if own := l.config.RejectGRPC(ctx, rejection); own != nil {
			return own
		}
	}
	return defaultStatus(d.Outcome, err)
}

// defaultStatus returns the error of a call that serve has not admitted.
func defaultStatus(outcome admission.Outcome, keyErr error) error {
	switch {
	case errors.Is(keyErr, ErrNoKey):
		return status.Error(codes.Unauthenticated, keyErr.Error())
	case keyErr != nil:
		return status.Error(codes.InvalidArgument, keyErr.Error())
	case outcome == admission.Denied:
		return status.Error(codes.ResourceExhausted, "rate limit exceeded")
	case outcome == admission.Unavailable:
		return status.Error(codes.Unavailable, "the rate limiter is unavailable")
	case outcome == admission.Overloaded:
		return status.Error(codes.Unavailable, "the rate limiter is overloaded")
	}
	return status.Error(codes.Internal, "the rate limiter is misconfigured")
}

func grpcRequest(ctx context.Context, method string, md metadata.MD) *Request {
	r := &Request{Context: ctx, Method: http.MethodPost, Path: method, Route: method,
		Header: make(http.Header, len(md))}
	for name, values := range md {
		r.Header[http.CanonicalHeaderKey(name)] = values
	}
	if authority := md[":authority"]; len(authority) > 0 {
		r.Host = authority[0]
	}
	return r
}

// UnaryClientInterceptor returns the equivalent of Transport for gRPC. Its errors also have a
// status.
func (l *Limiter) UnaryClientInterceptor() grpc.UnaryClientInterceptor {
	return func(
		ctx context.Context, method string, request, reply any, conn *grpc.ClientConn,
		next grpc.UnaryInvoker, opts ...grpc.CallOption,
	) error {
		exit, err := l.sendCall(ctx, method, conn)
		if err != nil {
			return err
		}
		defer exit()
		return next(ctx, method, request, reply, conn, opts...)
	}
}

// StreamClientInterceptor is like UnaryClientInterceptor. A stream counts as one request.
func (l *Limiter) StreamClientInterceptor() grpc.StreamClientInterceptor {
	return func(
		ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string,
		next grpc.Streamer, opts ...grpc.CallOption,
	) (grpc.ClientStream, error) {
		exit, err := l.sendCall(ctx, method, conn)
		if err != nil {
			return nil, err
		}
		finish := grpc.OnFinish(func(error) { exit() })
		stream, err := next(ctx, desc, conn, method, append([]grpc.CallOption{finish}, opts...)...)
		if err != nil {
			exit()
		}
		return stream, err
	}
}

func (l *Limiter) sendCall(
	ctx context.Context, method string, conn *grpc.ClientConn,
) (func(), error) {
	outgoing, _ := metadata.FromOutgoingContext(ctx)
	request := grpcRequest(ctx, method, outgoing)
	request.Host = conn.Target()
	exit, err := l.send(request, method)
	if err != nil {
		return nil, callError{err}
	}
	return exit, nil
}

// callError is the reason why a call was not sent.
type callError struct{ error }

func (e callError) Unwrap() error { return e.error }

// GRPCStatus is used by status.FromError.
func (e callError) GRPCStatus() *status.Status {
	code := grpcapi.Code(e.error)
	switch {
	case errors.Is(e.error, context.Canceled):
		code = codes.Canceled
	case errors.Is(e.error, ErrNoKey):
		code = codes.InvalidArgument
	}
	return status.New(code, e.Error())
}
