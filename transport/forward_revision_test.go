package transport

import (
	"slices"
	"testing"

	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/transport/wire"
)

// A leader of release 0.5.0 would otherwise take the client for an older one.
func TestFollowersForwardTheAPIRevision(t *testing.T) {
	ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs(wire.RevisionHeader, "5"))
	sent, _ := metadata.FromOutgoingContext(passOn(ctx))
	if got := sent.Get(wire.RevisionHeader); !slices.Equal(got, []string{"5"}) {
		t.Errorf("got %q, want 5", got)
	}
}
