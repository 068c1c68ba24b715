package rpc

import (
	"context"
	"crypto/rand"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/transport/wire"
)

// identity binds connections to one cluster. Each call names that cluster, so that a node of
// another one, which may have the address by now, refuses it. A client that moves replaces its
// identity and all of its connections, so no stream outlives a move.
type identity struct {
	cluster    atomic.Pointer[string] // is set once; nil until a node has responded
	before     atomic.Pointer[string] // the cluster that it was restored from; nil if none is known
	generation Generation
	replaced   chan struct{} // is closed when the client has moved on
}

// clusterID returns the ID of the cluster, which is empty until a node has responded.
func (i *identity) clusterID() string {
	if id := i.cluster.Load(); id != nil {
		return *id
	}
	return ""
}

// Info identifies the cluster of a client.
type Info struct {
	ID        string   // empty until a node has responded
	Before    string   // the ID of the cluster that it was restored or recovered from, if any
	Endpoints []string // as configured; the caller must not modify them
}

// Info returns what the latest responses have said about the cluster. It does not block.
func (c *Cluster) Info() Info {
	i := c.identity.Load()
	info := Info{ID: i.clusterID(), Endpoints: c.configured}
	if before := i.before.Load(); before != nil {
		info.Before = *before
	}
	return info
}

// GetRequestMetadata returns what is added to a call.
func (i *identity) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	added := map[string]string{wire.ProcessHeader: process(), wire.SourceHeader: source(),
		wire.RevisionHeader: wire.APIRevision}
	if id := i.clusterID(); id != "" {
		added[wire.ClusterHeader], added[wire.ClusterExactHeader] = id, "1"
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

// clusterOf returns the cluster that the header of a response names, or "".
func clusterOf(header metadata.MD) string {
	if values := header.Get(wire.ClusterHeader); len(values) > 0 {
		return values[0]
	}
	return ""
}

// identify makes cluster the client's, unless it is empty or the client has one.
func (c *Cluster) identify(cluster string) {
	if cluster != "" && c.identity.Load().cluster.CompareAndSwap(nil, &cluster) {
		c.goUntilClosed(c.monitor)
	}
}

// identifyCall is an interceptor that takes the client's cluster from the first response.
func (c *Cluster) identifyCall(ctx context.Context, method string, req, reply any,
	cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
) error {
	var header metadata.MD
	err := invoke(ctx, method, req, reply, cc, append(opts, grpc.Header(&header))...)
	c.identify(clusterOf(header))
	i, before := c.identity.Load(), header[wire.ClusterBeforeHeader]
	if len(before) > 0 && before[0] != "" && clusterOf(header) == i.clusterID() {
		i.before.Store(&before[0])
	}
	return err
}

// identifyStream is identifyCall for streams.
func (c *Cluster) identifyStream(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn,
	method string, open grpc.Streamer, opts ...grpc.CallOption,
) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, cc, method, opts...)
	if err != nil || c.identity.Load().clusterID() != "" {
		return stream, err
	}
	return identifyingStream{stream, sync.OnceFunc(func() {
		header, _ := stream.Header() // RecvMsg returns the stream's error
		c.identify(clusterOf(header))
	})}, nil
}

// identifyingStream reads the header before it receives the first message.
type identifyingStream struct {
	grpc.ClientStream
	readHeader func()
}

// RecvMsg receives a message.
func (s identifyingStream) RecvMsg(message any) error {
	s.readHeader()
	return s.ClientStream.RecvMsg(message)
}

func isOtherCluster(err error) bool {
	return err != nil && wire.InfoOf(err).GetReason() == wire.ReasonOtherCluster
}

// OtherCluster reports whether the endpoint responded, but belongs to another cluster than the
// client. The commands status and doctor find this method with errors.As.
func (u *Undecided) OtherCluster() bool { return isOtherCluster(u.Cause) }
