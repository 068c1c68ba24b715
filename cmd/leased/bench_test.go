//go:build integration

package main

import (
	"testing"

	"github.com/leased-io/leased/agent/localagent"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
)

// The node told bench to pass --token-file, which bench does not have.
func TestBenchFindsAdminToken(t *testing.T) {
	t.Setenv(localagent.StateDirEnv, t.TempDir())
	t.Setenv(cli.EndpointsEnv, "")
	g := program.Start(t, `gateway is ready: .* is at (\S+)`, "gateway", "--listen=127.0.0.1:0",
		"--upstream=http://upstream.invalid", "--rpm=5", "--data-dir", t.TempDir())
	program.Expect(t, cli.ExitOK, "",
		"bench --duration 1s --rate 100 --limiters 2 --endpoints "+g.Addrs[0], "NOT CHECKED")
	g.Stop(t)
}
