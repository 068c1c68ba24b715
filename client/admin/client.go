package admin

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
)

// Client manages a cluster. It is safe for concurrent use. Create it with New; all calls on the
// zero Client fail with ErrClosed.
type Client struct {
	cluster *rpc.Cluster
	owned   bool // its connections are of nobody else
	exact   bool // see Exact
	closing sync.Once

	anyAlternative bool           // see AnyAlternative
	more           budget.Credits // see WaitingFor
}

// Option configures a Client.
type Option func(*rpc.Config)

// WithCallTimeout sets the timeout of one attempt of an RPC, including connection setup. It must be
// positive. The default is two seconds.
func WithCallTimeout(d time.Duration) Option { return func(c *rpc.Config) { c.CallTimeout = d } }

// WithTLS enables TLS with the certificates in a directory: see client.WithTLS.
func WithTLS(dir string) Option { return func(c *rpc.Config) { c.TLSDir = dir } }

// WithTLSSystemCA uses TLS with the system's CAs: see client.WithTLSSystemCA.
func WithTLSSystemCA() Option { return func(c *rpc.Config) { c.TLSSystemCA = true } }

// WithTLSCluster rejects nodes of other clusters that share the CA: see client.WithTLSCluster.
func WithTLSCluster(domain string) Option { return func(c *rpc.Config) { c.TLSCluster = domain } }

// WithToken authenticates the client with a token: see client.WithToken.
func WithToken(token string) Option { return func(c *rpc.Config) { c.Token.Text = token } }

// WithTokenFile is like WithToken, but reads the token from a file and reloads it when it changes.
func WithTokenFile(file string) Option { return func(c *rpc.Config) { c.Token.File = file } }

// WithDialOptions adds gRPC dial options; transport credentials among them replace those of
// WithTLS.
func WithDialOptions(opts ...grpc.DialOption) Option {
	return func(c *rpc.Config) { c.DialOptions = append(c.DialOptions, opts...) }
}

// New returns a client for the cluster whose nodes listen at endpoints. Each endpoint is host:port
// or a gRPC target with a scheme. One reachable endpoint is enough. New does not block: connections
// are established on demand. Errors match ErrInvalid.
func New(endpoints []string, opts ...Option) (*Client, error) {
	config := rpc.Config{Endpoints: endpoints, CallTimeout: rpc.DefaultCallTimeout}
	for _, set := range opts {
		set(&config)
	}
	if config.CallTimeout <= 0 {
		return nil, rpc.Invalidf("call timeout is %s, must be greater than 0", config.CallTimeout)
	}
	cluster, err := rpc.NewCluster(config)
	if err != nil {
		return nil, err
	}
	return &Client{cluster: cluster, owned: true}, nil
}

// On returns a client that shares the connections of another one. It is intended for package
// client.
func On(cluster *rpc.Cluster) *Client { return &Client{cluster: cluster} }

// Close cancels all calls and closes the connections. Connections shared with a client.Client stay
// open until that client is closed.
func (c *Client) Close() {
	if c.owned {
		c.closing.Do(c.cluster.Close)
	}
}

// call makes a call until it is decided.
func (c *Client) call(ctx context.Context, do func(context.Context, *rpc.Node) error) error {
	if c.cluster == nil {
		return ErrClosed
	}
	return c.cluster.Call(ctx, func(ctx context.Context, node *rpc.Node) error {
		return rpc.RefuseUnsupported(rpc.RefuseFull(do(ctx, node)))
	})
}
