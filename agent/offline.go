package agent

import (
	"context"
	"errors"
	"log/slog"
	"net"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/client"
)

var errOffline = errors.New("the cluster has not responded since the agent started")

// newOfflineClient returns the admission.Config.Offline for an agent whose client is c, or nil if
// the agent needs none.
func (a *Agent) newOfflineClient(c *client.Client) (*client.Client, error) {
	if len(a.sources) == 0 || !c.HasCredentials() {
		return nil, nil
	}
	refuse := func(context.Context, string) (net.Conn, error) { return nil, errOffline }
	return client.New([]string{"passthrough:///cluster"},
		client.WithDialOptions(grpc.WithContextDialer(refuse)),
		client.WithLogger(slog.New(slog.DiscardHandler)))
}
