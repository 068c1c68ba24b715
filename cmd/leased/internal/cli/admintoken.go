package cli

import (
	"context"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/leased-io/leased/agent/localagent"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/transport/wire"
)

// AdminTokenPath returns the file in the user's state directory where a standalone gateway puts
// the admin token of its node, which listens at address.
func AdminTokenPath(address string) (string, error) {
	dir, err := localagent.DefaultStateDir(os.Getenv)
	return filepath.Join(dir, "gateways", url.QueryEscape(address)+".token"), err
}

// FindAdminToken returns the endpoints to dial, and an option that sends the admin token if they
// name a standalone gateway of this user. The gateway may start or restart later.
func FindAdminToken(endpoints []string) ([]string, client.Option) {
	if len(endpoints) != 1 {
		return endpoints, client.WithDialOptions()
	}
	// localhost also resolves to ::1, where another user may listen and collect the token.
	if port, ok := strings.CutPrefix(endpoints[0], "localhost:"); ok &&
		readAdminToken("127.0.0.1:"+port) != "" {
		endpoints = []string{"127.0.0.1:" + port}
	}
	return endpoints, WithAdminToken(readAdminToken)
}

func readAdminToken(address string) string {
	path, err := AdminTokenPath(address)
	if err != nil {
		return ""
	}
	token, _ := os.ReadFile(path) // a node that needs the token says so
	return strings.TrimSpace(string(token))
}

// WithAdminToken returns an option that sends each node the token for its address, if there is one.
func WithAdminToken(tokenFor func(address string) string) client.Option {
	return client.WithDialOptions(grpc.WithPerRPCCredentials(adminTokens(tokenFor)))
}

type adminTokens func(address string) string

var _ credentials.PerRPCCredentials = adminTokens(nil)

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (f adminTokens) GetRequestMetadata(
	_ context.Context, uri ...string,
) (map[string]string, error) {
	address, _, _ := strings.Cut(strings.TrimPrefix(uri[0], "https://"), "/")
	if token := f(address); token != "" {
		return map[string]string{wire.AdminTokenHeader: token}, nil
	}
	return nil, nil
}

// RequireTransportSecurity reports false: a token goes only to an address of this host.
func (adminTokens) RequireTransportSecurity() bool { return false }
