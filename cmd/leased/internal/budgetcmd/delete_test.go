package budgetcmd

import (
	"context"
	"io"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/test/testcluster"
)

// A script used to erase the settings of all keys without being asked.
func TestDeleteWithoutTerminalNeedsYesForKeySettings(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		setUpAPI(t)
		expect(t, cli.ExitUsage, "y\n", "budget delete api", "nothing was deleted: 1 key .*--yes")
		expect(t, cli.ExitOK, "", "budget delete api --dry-run --yes", "would be deleted")
		expect(t, cli.ExitOK, "", "key export api", "ann,pro")
		expect(t, cli.ExitConflict, "", "budget delete api --yes --expect-revision 999", "revision")
		expect(t, cli.ExitOK, "", "budget delete api --yes", "api: deleted")

		expect(t, cli.ExitOK, apiFile(""), "budget apply -f -", "")
		expect(t, cli.ExitOK, "", "budget delete api", "api: deleted")
	})
}

func TestDeleteAsksAgainOnlyForFurtherKeys(t *testing.T) {
	for edit, wantPrompts := range map[string]int{
		"key set api bob --plan pro":       2,
		"budget patch api --set calls=200": 1,
	} {
		clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
			setUpAPI(t)
			isTerminal = func(any) bool { return true }
			defer func() { isTerminal = display.IsTerminal }()
			var prompts strings.Builder
			answer := lateAnswer(func() { expect(t, cli.ExitOK, "", edit, "") })
			code := cli.Run(clitest.WithClientOptions(t.Context()), program,
				[]string{"budget", "delete", "api"}, cli.Streams{In: answer, Out: io.Discard, Err: &prompts})
			if got := strings.Count(prompts.String(), "[y/N]"); code != cli.ExitOK || got != wantPrompts {
				t.Errorf("%s: got exit code %d and %q, want %d prompts", edit, code, &prompts, wantPrompts)
			}
			expect(t, cli.ExitNotFound, "", "budget get api", "no budget")
		})
	}
}

// beforeFirstCall runs hook before the first call of a method. Its error fails that call.
func beforeFirstCall(method string, hook func() error) {
	called := false
	intercept := func(ctx context.Context, name string, req, reply any, cc *grpc.ClientConn,
		invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
	) error {
		if strings.HasSuffix(name, "/"+method) && !called {
			called = true
			if err := hook(); err != nil {
				return err
			}
		}
		return invoke(ctx, name, req, reply, cc, opts...)
	}
	clitest.ClientOptions = append(clitest.ClientOptions,
		client.WithDialOptions(grpc.WithChainUnaryInterceptor(intercept)))
}

func TestDeleteWithoutTerminalDuringAnEdit(t *testing.T) {
	for edit, want := range map[string]cli.ExitCode{
		"key set api bob --plan pro":       cli.ExitUsage,
		"budget patch api --set bytes=200": cli.ExitOK,
	} {
		clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
			expect(t, cli.ExitOK, apiFile(""), "budget apply -f -", "")
			beforeFirstCall("DeleteBudget", func() error {
				expect(t, cli.ExitOK, "", edit, "")
				return nil
			})
			expect(t, want, "", "budget delete api", "deleted")
		})
	}
}

func TestDeleteWithoutTerminalNeedsYesForUnreadableKeys(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		expect(t, cli.ExitOK, apiFile(""), "budget apply -f -", "")
		beforeFirstCall("CountKeys", func() error { return status.Error(codes.PermissionDenied, "no") })
		expect(t, cli.ExitUsage, "", "budget delete api", "nothing was deleted: .*cannot be read.*--yes")
		expect(t, cli.ExitOK, "", "budget get api", "bytes")
	})
}
