package testcluster

import (
	"context"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
)

// Endpoint returns a node's API address.
func (c *Cluster) Endpoint(id string) string { return c.member(id).api }

// Endpoints returns the API addresses of all nodes, including those that are down.
func (c *Cluster) Endpoints() (all []string) {
	for _, m := range c.members {
		all = append(all, m.api)
	}
	return all
}

// Dial connects to an endpoint, as a client does.
func (c *Cluster) Dial(ctx context.Context, endpoint string) (net.Conn, error) {
	if c.memory != nil {
		return c.memory.dial(ctx, fromClient, endpoint)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", endpoint)
}

// ClientOptions returns the options that client.New needs to reach the cluster.
func (c *Cluster) ClientOptions() []client.Option {
	switch {
	case c.memory != nil:
		return []client.Option{client.WithDialOptions(grpc.WithContextDialer(c.Dial))}
	case c.cfg.TLS:
		return []client.Option{client.WithTLS(c.CertDir("client"))}
	}
	return nil
}

// Client returns a new client of all nodes. It is closed when the test ends.
func (c *Cluster) Client(opts ...client.Option) *client.Client {
	c.t.Helper()
	made, err := client.New(c.Endpoints(), append(c.ClientOptions(), opts...)...)
	c.check(err)
	c.t.Cleanup(func() {
		_ = made.Close(context.Background()) // fails if the test left the cluster down
	})
	return made
}

// Admin returns a new admin client of all nodes. It is closed when the test ends.
func (c *Cluster) Admin(opts ...client.Option) *admin.Client {
	c.t.Helper()
	return c.Client(opts...).Admin()
}

// Put creates or updates budgets.
func (c *Cluster) Put(budgets ...budget.Budget) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	operator := c.Client()
	for _, b := range budgets {
		_, err := operator.Admin().PutBudget(ctx, b)
		c.check(err)
	}
	c.check(operator.Close(ctx))
}

// Conn returns a new plaintext gRPC connection to one node. It is closed when the test ends.
func (c *Cluster) Conn(id string) *grpc.ClientConn {
	c.t.Helper()
	conn, err := grpc.NewClient("passthrough:///"+c.Endpoint(id), grpc.WithContextDialer(c.Dial),
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	c.check(err)
	c.t.Cleanup(func() { _ = conn.Close() }) // fails only if the test has closed it
	return conn
}
