package transport

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// maxFind bounds the text of a search, in bytes.
const maxFind = 256 // as internal/overview has it

// onlyDenialsHeader marks a follower's request for the leader's denials. Earlier releases ignore
// it, and respond with the whole overview, which includes them.
const onlyDenialsHeader = "leased-only-denials"

// OverviewQuery is a request for a node's overview.
type OverviewQuery struct {
	By   access.Grants // the caller's permissions
	Find string
	// OnlyDenials requests a document with nothing but what this node has collected as the leader:
	// the denials, which ignore Find, and the regional limiters.
	OnlyDenials bool
}

// overviewFunc returns an overview as JSON.
type overviewFunc func(context.Context, OverviewQuery) ([]byte, error)

// overviewFunc returns QueryOverview or else Overview. It returns nil if neither is set.
func (c Config) overviewFunc() overviewFunc {
	if c.QueryOverview != nil || c.Overview == nil {
		return c.QueryOverview
	}
	return func(_ context.Context, q OverviewQuery) ([]byte, error) { return c.Overview(q.By, q.Find) }
}

// Overview answers from the node's own, possibly stale state, which the answer tells the age of. It
// shows what the caller may see.
func (s *clusterServer) Overview(
	ctx context.Context, req *leasedv1.OverviewRequest,
) (*leasedv1.OverviewResponse, error) {
	if s.overview == nil {
		return s.UnimplementedClusterServer.Overview(ctx, req)
	}
	if n := len(req.GetFind()); n > maxFind {
		return nil, invalid(fmt.Errorf("find: has %d bytes, at most %d", n, maxFind))
	}
	setTrailer(ctx, s.cluster.Leader())
	by, err := s.grants(ctx)
	if err != nil {
		return nil, err
	}
	json, err := s.overview(ctx, OverviewQuery{By: by, Find: req.GetFind(),
		OnlyDenials: hasHeader(ctx, onlyDenialsHeader)})
	if err != nil {
		return nil, toStatus(err)
	}
	return &leasedv1.OverviewResponse{Json: json}, nil
}

// WithWebViewer returns a context in which ReadLeaderOverview acts for a viewer of the web UI, who
// calls from a host with a token and the identity of a verified certificate. Both may be empty.
func WithWebViewer(
	ctx context.Context, host, token string, certificate access.Caller,
) context.Context {
	if token != "" {
		ctx = metadata.NewIncomingContext(ctx, metadata.Pairs(wire.TokenHeader, token))
	}
	return WithCaller(withProven(ctx, certificate), Caller{Name: host})
}

// ReadLeaderOverview asks the leader, at an API address, for an overview with its denials and the
// regional limiters that match find. It forwards the credentials of the caller in ctx, so the
// leader checks that caller's permissions.
func (s *Server) ReadLeaderOverview(ctx context.Context, address, find string) ([]byte, error) {
	if s.mayForward(ctx) != nil {
		return nil, errors.New(needsRights)
	}
	conn, err := s.peers.conn(address)
	if err != nil {
		return nil, err
	}
	ctx = metadata.AppendToOutgoingContext(passOn(ctx), onlyDenialsHeader, "1")
	// The search of a web viewer may be invalid UTF-8, which protobuf cannot carry.
	req := &leasedv1.OverviewRequest{Find: strings.ToValidUTF8(find, "?")}
	resp, err := leasedv1.NewClusterClient(conn).Overview(ctx, req)
	if err != nil { // only the code: the message may have addresses, which not every viewer may see
		return nil, errors.New(status.Code(err).String())
	}
	return resp.GetJson(), nil
}
