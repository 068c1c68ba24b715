package cli_test

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/agent/localagent"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/transport/wire"
)

// echoAdminToken starts a server that fails each call with an error that quotes its admin token.
func echoAdminToken(t *testing.T) (address string) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		return status.Errorf(codes.InvalidArgument, "received %v",
			metadata.ValueFromIncomingContext(s.Context(), wire.AdminTokenHeader))
	}))
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}

// A command can call other nodes than its endpoint, such as the leader.
func TestAdminTokenGoesOnlyToItsNode(t *testing.T) {
	t.Setenv(localagent.StateDirEnv, t.TempDir())
	gateway, other := echoAdminToken(t), echoAdminToken(t)
	path, _ := cli.AdminTokenPath(gateway)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, endpoint := range []string{gateway, other} {
		target := cli.Target{Endpoints: []string{endpoint}, Timeout: cli.DefaultTimeout}
		for node, want := range map[string]string{gateway: "received [secret]", other: "received []"} {
			err := target.Call(t.Context(), func(ctx context.Context, c *client.Client) error {
				_, err := c.Admin().Status(ctx, node)
				return err
			})
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("endpoint %s, node %s: got %v, want %q", endpoint, node, err, want)
			}
		}
	}
}
