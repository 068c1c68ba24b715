// Package grpcapi has what the gRPC front ends share: the caller's identity and the status codes.
//
// The Go API of this package may change in any release.
package grpcapi

import (
	"context"
	"errors"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
)

// tokenKey is the metadata key of a caller's token.
const tokenKey = "x-leased-token"

// Caller returns the sender of a request.
func Caller(ctx context.Context) authz.Caller {
	caller := authz.TokenCaller(Value(ctx, tokenKey))
	if from, found := peer.FromContext(ctx); found {
		if secure, isTLS := from.AuthInfo.(credentials.TLSInfo); isTLS {
			return caller.WithCertificate(&secure.State)
		}
	}
	return caller
}

// Value returns the first value of a key in a request's metadata, or "".
func Value(ctx context.Context, key string) string {
	if values := metadata.ValueFromIncomingContext(ctx, key); len(values) > 0 {
		return values[0]
	}
	return ""
}

// Clients retry, or fail open, only on Unavailable. So overload has that code too.
var outcomeCodes = map[admission.Outcome]codes.Code{
	admission.Denied:        codes.ResourceExhausted,
	admission.Unavailable:   codes.Unavailable,
	admission.Overloaded:    codes.Unavailable,
	admission.Forbidden:     codes.PermissionDenied,
	admission.Invalid:       codes.InvalidArgument,
	admission.UnknownBudget: codes.NotFound,
}

// Code returns the status code for an error of the admission service.
func Code(err error) codes.Code {
	if errors.Is(err, authz.ErrUnauthenticated) {
		return codes.Unauthenticated
	}
	outcome, _ := admission.Classify(err)
	return outcomeCodes[outcome]
}

// Error returns an error of the admission service as a status.
func Error(err error) error {
	return status.Error(Code(err), strings.TrimPrefix(err.Error(), "leased: "))
}
