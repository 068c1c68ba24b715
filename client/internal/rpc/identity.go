package rpc

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// splitFor is how long calls are refused after endpoints were found to be of different clusters.
// Then they are asked again.
const splitFor = 10 * time.Second

// identity knows which cluster a client belongs to: the first that answers. Each call names it, so
// that a server of another cluster, which may have an endpoint's address by now, refuses it. If the
// endpoints are of two clusters when the client starts, nobody knows which one is meant. Then all
// calls are refused: a fleet whose processes chose by chance would be granted the budgets of both.
type identity struct {
	mu      sync.Mutex
	lineage // of the client's cluster
	ignored ignoredCluster
	by      string // the endpoint that named it
	split   string // what is wrong with the endpoints; empty: nothing
}

// GetRequestMetadata returns what is added to a call.
func (i *identity) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	added := map[string]string{wire.ProcessHeader: process(), wire.SourceHeader: source(),
		wire.RevisionHeader: wire.APIRevision}
	if i.cluster != "" {
		added[wire.ClusterHeader], added[wire.ClusterExactHeader] = i.cluster, "1"
	}
	return added, nil
}

// process returns the name of this program's life, by which nodes tell it from others. All clients
// of the program share it: one that opens them in a loop is still one program.
var process = sync.OnceValue(rand.Text)

// source returns the names of this program and its host, which nodes show beside its leases.
var source = sync.OnceValue(func() string {
	path, _ := os.Executable() // a name that is not known stays empty
	host, _ := os.Hostname()   // likewise
	_, program := filepath.Split(path)
	return wire.EncodeSource(program, host)
})

// RequireTransportSecurity reports false: the id is no secret.
func (*identity) RequireTransportSecurity() bool { return false }

// heard notes how an endpoint names its cluster, if it does. It reports whether that is the first
// cluster that the client hears of, and whether it is neither the client's nor its direct
// predecessor or successor.
func (i *identity) heard(endpoint string, named lineage) (first, other bool) {
	if named.cluster == "" {
		return false, false
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	switch {
	case i.cluster == "":
		i.lineage, i.by = named, endpoint
		return true, false
	case named.cluster == i.cluster:
		if named.before != "" && named.since >= i.since { // a member may not have applied the restore
			i.lineage = named
		}
	case named.cluster == i.before: // a member of the lost cluster, which refuses the client's calls
	case named.before == i.cluster: // a successor of the client's cluster: see followSuccessor
	default:
		return false, true
	}
	return false, false
}

// clusterID returns the ID of the client's cluster, which is empty until a node has responded.
func (i *identity) clusterID() string {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.cluster
}

// refusal returns why no call may be made now; nil if nothing is wrong.
func (i *identity) refusal() error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.split == "" {
		return nil
	}
	return &Refusal{Err: ErrInvalid, Message: i.split}
}

// ForgetCluster has the client belong to the cluster that answers next: its own is lost, and
// another one is about to take its place.
func (c *Cluster) ForgetCluster() {
	c.identity.mu.Lock()
	defer c.identity.mu.Unlock()
	c.identity.lineage, c.identity.by = lineage{}, ""
}

// heard notes how an endpoint names its cluster. The first time, the others are asked too. It
// reports whether the endpoint belongs to a successor that the client does not follow.
func (c *Cluster) heard(endpoint string, header metadata.MD) (foreign bool) {
	named := lineageOf(header)
	if first, _ := c.identity.heard(endpoint, named); first && len(c.endpoints.configured) > 1 {
		c.goUntilClosed(c.compareEndpoints)
	}
	foreign = !c.followSuccessor(endpoint, named)
	c.noteIgnored(endpoint, named)
	return foreign
}

// listen is the interceptor of single calls to an endpoint.
func (c *Cluster) listen(endpoint string) grpc.UnaryClientInterceptor {
	return func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn,
		invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
	) error {
		var header metadata.MD
		err := invoke(ctx, method, req, reply, cc, append(opts, grpc.Header(&header))...)
		switch {
		case ctx.Value(probeKey{}) != nil:
		case c.heard(endpoint, header):
			return discardResponse(err)
		case isOtherCluster(err) && c.identity.isOwn(header): // the client has just followed it
			return invoke(ctx, method, req, reply, cc, opts...)
		}
		return err
	}
}

// listenToStreams is the interceptor of streams to an endpoint.
func (c *Cluster) listenToStreams(endpoint string) grpc.StreamClientInterceptor {
	return func(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string,
		open grpc.Streamer, opts ...grpc.CallOption,
	) (grpc.ClientStream, error) {
		stream, err := open(ctx, desc, cc, method, opts...)
		if err != nil {
			return nil, err
		}
		return checkedStream{stream, sync.OnceValue(func() bool {
			header, _ := stream.Header() // RecvMsg returns the stream's error
			return c.heard(endpoint, header)
		})}, nil
	}
}

// checkedStream checks the server's cluster before it receives a message.
type checkedStream struct {
	grpc.ClientStream
	isForeign func() bool // see Cluster.heard
}

// RecvMsg receives a message.
func (s checkedStream) RecvMsg(message any) error {
	if s.isForeign() {
		return discardResponse(s.ClientStream.RecvMsg(message))
	}
	return s.ClientStream.RecvMsg(message)
}

// compareEndpoints asks each endpoint for its cluster, once or, if they differ, until they agree.
func (c *Cluster) compareEndpoints() {
	for {
		split := ""
		for _, endpoint := range c.endpoints.configured {
			if c.isClosed() {
				return
			}
			if other := c.askCluster(endpoint); other != "" {
				split = other
			}
		}
		c.identity.mu.Lock()
		c.identity.split = split
		c.identity.mu.Unlock()
		if split == "" || c.Pause(context.Background(), splitFor) != nil {
			return
		}
	}
}

// askCluster asks an endpoint for its cluster, on a connection of its own. It returns what is
// wrong, if that is another one than the client's. An endpoint that does not answer counts once it
// does: its server refuses calls for another cluster.
func (c *Cluster) askCluster(endpoint string) (wrong string) {
	cc, err := c.dial(endpoint)
	if err != nil {
		return ""
	}
	defer c.hangUp(cc)
	ctx, cancel := c.probeContext(c.callTimeout)
	defer cancel()
	var header metadata.MD
	// The header is all that counts: a server of another cluster refuses the call.
	_, _ = leasedv1.NewClusterClient(cc).ReadClock(
		ctx, &leasedv1.ReadClockRequest{}, grpc.Header(&header))
	named := lineageOf(header)
	c.followSuccessor(endpoint, named)
	if _, other := c.identity.heard(endpoint, named); !other {
		return ""
	}
	c.identity.mu.Lock()
	defer c.identity.mu.Unlock()
	return fmt.Sprintf("the endpoints belong to different clusters: %s is in %.8s, %s is in %.8s",
		c.identity.by, c.identity.cluster, endpoint, named.cluster)
}
