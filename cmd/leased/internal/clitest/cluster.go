package clitest

import (
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/test/testcluster"
)

// ClientOptions apply to the commands of the current test. ConnectTo sets and resets them.
var ClientOptions []client.Option

// WithClientOptions returns a context whose commands use ClientOptions.
func WithClientOptions(ctx context.Context) context.Context {
	return cli.WithClientOptions(ctx, ClientOptions)
}

// ConnectTo points the commands at endpoints until the test ends.
func ConnectTo(t *testing.T, endpoints []string, options ...client.Option) {
	t.Setenv(cli.EndpointsEnv, strings.Join(endpoints, ","))
	ClientOptions = options
	t.Cleanup(func() { ClientOptions = nil })
}

// StartCluster starts a cluster and points the commands at it.
func StartCluster(t *testing.T, cfg testcluster.Config) *testcluster.Cluster {
	t.Helper()
	c := testcluster.New(t, cfg)
	ConnectTo(t, c.Endpoints(), append(c.ClientOptions(), client.TokenInPlainText())...)
	return c
}

// InCluster runs a test in virtual time, against a single in-memory node.
func InCluster(t *testing.T, test func(*testing.T, *testcluster.Cluster)) {
	synctest.Test(t, func(t *testing.T) { test(t, StartCluster(t, testcluster.Config{})) })
}

// Offline fails the test if a command tries to connect.
func Offline(t *testing.T) {
	ConnectTo(t, nil, client.WithDialOptions(grpc.WithContextDialer(
		func(_ context.Context, address string) (net.Conn, error) {
			t.Errorf("a command connects to %s", address)
			return nil, net.ErrClosed
		})))
}

// Sleep advances virtual time. Only tests that record a real-time trace call it outside synctest.
func Sleep(d time.Duration) {
	time.Sleep(d)
}
