package budgetcmd

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
)

// TestReserveAndSettle checks that a reservation is settled by its ID, and that the settled amount
// is charged.
func TestReserveAndSettle(t *testing.T) { clitest.InCluster(t, testReserveAndSettle) }

func testReserveAndSettle(t *testing.T, _ *testcluster.Cluster) {
	leased(t, runtimeBudgets, "budget", "apply", "-f", "-").WantOut(t, ".*")
	reserve := func(args ...string) string {
		t.Helper()
		r := leased(t, "", append([]string{"reserve"}, args...)...)
		r.WantOut(t, "[0-9a-f]{32}\n")
		return strings.TrimSpace(r.Out)
	}
	first := reserve("llm", "--cost", "tokens=4_000", "--cost", "requests=1", "--max-wait", "30s")
	second := reserve("llm", "--cost", "tokens=5000", "--for", "10m")
	leased(t, "", "reserve", "llm", "--cost", "tokens=1").WantError(t, cli.ExitDenied,
		`budget "llm": denied: tokens per 1d has 0 left, retry after .*`)
	leased(t, "", "reserve", "llm", "--cost", "tokens=1", "--max-wait", "10ms").WantError(t,
		cli.ExitDenied, `.*denied: tokens per 1d has 0 left, retry after .*`)
	for range 2 {
		leased(t, "", "settle", first, "--used", "tokens=612").WantOut(t, "")
		leased(t, "", "settle", second, "--cancel").WantOut(t, "")
	}
	if used := usedCredits(t, "llm"); used[0] != 1 || used[1] != 612 {
		t.Errorf("got %d used, want 1 request and 612 tokens", used)
	}
	leased(t, "", "settle", first, "--used", "tokens=613").WantError(t, cli.ExitSettled,
		`settle reservation: reservation already settled`)
	leased(t, "", "settle", strings.Repeat("0", 32)).WantError(t, cli.ExitNotFound,
		`settle reservation: unknown reservation: .*`)
	leased(t, "", "settle", "x").WantError(t, cli.ExitUsage, `.* must be 32 hex digits`)
	leased(t, "", "reserve", "llm").WantError(t, cli.ExitUsage, `reserve needs --cost METRIC=N.*`)
	leased(t, "", "reserve", "tenant", "--cost", "tokens=1").WantError(t, cli.ExitNotFound,
		`no budget "tenant": did you mean tenants\?`)
	leased(t, "", "reserve", "llm", "--cost", "tokens=9001").WantError(t, cli.ExitUsage,
		`budget "llm": cost 9001 exceeds the limit of 9000 tokens per 1d`)
}
