package transport

import (
	"context"
	"fmt"
	"strconv"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// Members compare their replicas through the metadata of a Status call. Earlier releases ignore the
// request's header, and so respond like a member that has no fingerprint for the index.
const (
	fingerprintIndexHeader = "leased-fingerprint-index"
	fingerprintTrailer     = "leased-fingerprint"
)

// sendFingerprint adds the fingerprint to a response, if the request asks for one.
func (s *Server) sendFingerprint(ctx context.Context) error {
	asked := metadata.ValueFromIncomingContext(ctx, fingerprintIndexHeader)
	if len(asked) == 0 || s.fingerprint == nil {
		return nil
	}
	index, err := strconv.ParseUint(asked[0], 10, 64)
	if err != nil {
		return invalid(fmt.Errorf("%s: is %.40q, must be a log index", fingerprintIndexHeader, asked[0]))
	}
	// If the trailer cannot be set, the call has ended.
	_ = grpc.SetTrailer(ctx, metadata.Pairs(fingerprintTrailer, s.fingerprint(index)))
	return nil
}

// ReadFingerprint asks server id, at an API address, for its Config.Fingerprint at a log index. The
// result is empty if the server has none. It fails if another server responds there, or one of
// another cluster, such as a cluster that was restored from this one's backup.
func (s *Server) ReadFingerprint(
	ctx context.Context, id, address string, index uint64,
) (string, error) {
	conn, err := s.replicas.conn(address)
	if err != nil {
		return "", err
	}
	ctx = metadata.AppendToOutgoingContext(ctx, fingerprintIndexHeader, strconv.FormatUint(index, 10))
	var header, trailer metadata.MD
	resp, err := leasedv1.NewClusterClient(conn).Status(ctx, &leasedv1.StatusRequest{},
		grpc.Header(&header), grpc.Trailer(&trailer))
	if err != nil {
		return "", err
	}
	own, _ := s.cluster.ClusterIDs()
	if cluster := firstValue(header, wire.ClusterHeader); resp.GetNode() != id || cluster != own {
		return "", fmt.Errorf("node %q of cluster %q responds at %s", resp.GetNode(), cluster, address)
	}
	return firstValue(trailer, fingerprintTrailer), nil
}

// firstValue returns the first value of a key, or "".
func firstValue(md metadata.MD, key string) string {
	if values := md.Get(key); len(values) > 0 {
		return values[0]
	}
	return ""
}
