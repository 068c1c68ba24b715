package admission

import (
	"context"
	"net"

	"google.golang.org/grpc/peer"

	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/transport/wire"
)

// onBehalfOf returns the context for a change that the service makes for an authorized caller. The
// cluster's audit log then names that caller beside the service's own client.
func (s *Service) onBehalfOf(ctx context.Context, c authz.Caller) context.Context {
	grants, _ := s.authorizer.Authenticate(ctx, c) // on error, the address still names the caller
	address := c.Address
	if from, isGRPC := peer.FromContext(ctx); isGRPC && from.Addr != nil && c != authz.Self() {
		address = from.Addr.String()
	}
	host, _, err := net.SplitHostPort(address)
	if err != nil && address != "" {
		host = "unix socket"
	}
	return wire.OnBehalfOf(ctx, c.AuditName(grants), host)
}
