//go:build integration

package servecmd

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/leased-io/leased/agent/localagent"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
)

// startStandalone runs a gateway with an embedded node, and points the commands at that node.
func startStandalone(t *testing.T, dir string, flags ...string) *clitest.Daemon {
	t.Helper()
	t.Setenv(cli.EndpointsEnv, "")
	g := program.Start(t, `gateway is ready: .* is at (\S+)`, append([]string{"gateway",
		"--listen=127.0.0.1:0", "--upstream=http://upstream.invalid", "--rpm=5", "--data-dir", dir},
		flags...)...)
	t.Setenv(cli.EndpointsEnv, g.Addrs[0])
	return g
}

// switchUser gives the commands that follow a new state directory.
func switchUser(t *testing.T) { t.Setenv(localagent.StateDirEnv, t.TempDir()) }

// Any local process could change a standalone gateway's budgets and create virtual keys.
func TestStandaloneGatewayNeedsAdminToken(t *testing.T) {
	dir := t.TempDir()
	switchUser(t)
	g := startStandalone(t, dir)
	program.Expect(t, cli.ExitOK, "", "budget get llm", "requests")
	program.Expect(t, cli.ExitOK, "", "budget get llm --endpoints "+
		strings.Replace(g.Addrs[0], "127.0.0.1", "localhost", 1), "requests")
	inStateDir, _ := cli.AdminTokenPath(g.Addrs[0])
	inDataDir := filepath.Join(dir, "admin-token")
	for _, path := range []string{inStateDir, inDataDir} {
		if info, err := os.Stat(path); err != nil || runtime.GOOS != "windows" && info.Mode() != 0o600 {
			t.Errorf("%s: got %v, %v; want mode 0600", path, info, err)
		}
	}
	old, _ := os.ReadFile(inDataDir)

	switchUser(t)
	for _, line := range []string{"budget get llm", "budget delete llm", "budget list"} {
		program.Expect(t, cli.ExitNotAllowed, "", line, "--token-file DATA_DIR/admin-token")
	}
	program.Expect(t, cli.ExitOK, "", "budget get llm --token-file "+inDataDir, "requests")
	g.Stop(t)
	if _, err := os.Stat(inStateDir); err == nil {
		t.Error("the gateway has left its token in the state directory")
	}

	g = startStandalone(t, dir)
	switchUser(t)
	t.Setenv(cli.TokenEnv, string(old))
	program.Expect(t, cli.ExitNotAllowed, "", "budget get llm", "admin token")
	g.Stop(t)
}

func TestStandaloneGatewayWithoutNodeAuth(t *testing.T) {
	dir := t.TempDir()
	switchUser(t)
	startStandalone(t, dir).Stop(t)
	g := startStandalone(t, dir, "--node-auth=false")
	switchUser(t)
	program.Expect(t, cli.ExitOK, "", "budget get llm", "requests")
	g.Stop(t)
}

func TestStandaloneGatewayWithoutStateDirectory(t *testing.T) {
	dir := t.TempDir()
	t.Setenv(localagent.StateDirEnv, "not/absolute")
	g := startStandalone(t, dir)
	program.Expect(t, cli.ExitNotAllowed, "", "budget get llm", "admin token")
	program.Expect(t, cli.ExitOK, "", "budget get llm --token-file "+
		filepath.Join(dir, "admin-token"), "requests")
	if got := g.Shutdown(); got.Code != cli.ExitOK || !strings.Contains(got.Err, "--token-file") {
		t.Errorf("got %+v, want a warning that names --token-file", got)
	}
}

func TestAccessControlReplacesAdminToken(t *testing.T) {
	switchUser(t)
	g, dir := startStandalone(t, t.TempDir()), t.TempDir()
	ops, file := program.NewToken(t, dir, "ops"), filepath.Join(dir, "access.yaml")
	clitest.WriteFile(t, file,
		[]byte(`clients: [{name: ops, operate: true}, {name: "*", lease: llm}]`))
	program.Expect(t, cli.ExitOK, "", "access apply -f "+file+" --token-file "+ops, "")
	switchUser(t)
	program.Expect(t, cli.ExitOK, "", "budget get llm --token-file "+ops, "requests")
	program.Expect(t, cli.ExitNotAllowed, "", "budget delete llm", "lacks the change permission")
	g.Shutdown()
}
