package transport

import (
	"context"
	"fmt"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/transport/internal/revision"
	"github.com/leased-io/leased/transport/wire"
)

func hasHeader(ctx context.Context, name string) bool {
	return len(metadata.ValueFromIncomingContext(ctx, name)) > 0
}

// revisionOf returns the API revision of a call's client. The error is a gRPC status.
func revisionOf(ctx context.Context) (revision.Revision, error) {
	stated := metadata.ValueFromIncomingContext(ctx, wire.RevisionHeader)
	if len(stated) == 0 {
		return inferRevision(ctx), nil
	}
	n, err := strconv.ParseInt(stated[0], 10, 32)
	if err != nil || n < 1 {
		return 0, invalid(fmt.Errorf("metadata %s: is %.20q, must be a positive integer, such as %d",
			wire.RevisionHeader, stated[0], revision.Latest))
	}
	return revision.Revision(n), nil
}

// inferRevision recognizes the releases that state no revision by the headers that they send.
// Followers of those releases forward these headers. Any other client counts as the first release.
func inferRevision(ctx context.Context) revision.Revision {
	switch source := SourceOf(ctx); {
	case source != nil && source.Program != "", hasHeader(ctx, wire.PlansHeader):
		return revision.Release88e7013e
	case CallerOf(ctx).Process != "", provenOf(ctx).HasToken:
		return revision.ReleaseAd3b822
	}
	return revision.Release5ca54ca
}

// isThirdParty reports whether a call has neither a stated revision nor the header that leased's
// clients send since ad3b822. Its inferred revision is then only a lower bound.
func isThirdParty(ctx context.Context) bool {
	return CallerOf(ctx).Process == "" && !hasHeader(ctx, wire.RevisionHeader)
}

// forwardRevision adds to a call to the leader what its client knows, and whether it exports.
func forwardRevision(ctx context.Context) context.Context {
	return forwardHeaders(ctx, wire.RevisionHeader, wire.PlansHeader, wire.ExportHeader)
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

// outdated returns the status of a call that would lose data. Its code is INVALID_ARGUMENT, which
// the clients of every release print and do not retry.
func outdated(ctx context.Context, loss error) error {
	message := fmt.Sprintf("upgrade this client: %v (a program with its own gRPC stubs states its "+
		"revision in the metadata %s)", loss, wire.RevisionHeader)
	if hasHeader(ctx, ForwardedHeader) && !hasHeader(ctx, wire.SourceHeader) &&
		!hasHeader(ctx, wire.RevisionHeader) {
		// A follower of ad3b822 or earlier drops the headers of later clients. The client follows
		// the leader's address in that follower's trailer, and is then judged by its own headers.
		return toStatus(fmt.Errorf("%w: call the leader directly, or %s", ErrNotLeader, message))
	}
	return refuse(row{codes.InvalidArgument, wire.ReasonOutdatedClient}, message)
}
