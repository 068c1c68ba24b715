package main

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/internal/testcluster"
)

// TestReserveFromAShell: a script reserves, and another one settles. Used is what counts then.
func TestReserveFromAShell(t *testing.T) { inCluster(t, testReserveFromAShell) }

func testReserveFromAShell(t *testing.T, _ *testcluster.Cluster) {
	wantOut(t, leased(t, runtimeBudgets, "budget", "apply", "-f", "-"), ".*")
	reserve := func(args ...string) string {
		t.Helper()
		r := leased(t, "", append([]string{"reserve"}, args...)...)
		wantOut(t, r, "[0-9a-f]{32}\n")
		return strings.TrimSpace(r.out)
	}
	first := reserve("llm", "--cost", "tokens=4_000", "--cost", "requests=1", "--max-wait", "30s")
	second := reserve("llm", "--cost", "tokens=5000", "--for", "10m")
	wantError(t, leased(t, "", "reserve", "llm", "--cost", "tokens=1"), exitDenied,
		`budget "llm": denied: tokens per 24h0m0s has 0 left, retry after .*`)
	wantError(t, leased(t, "", "reserve", "llm", "--cost", "tokens=1", "--max-wait", "10ms"),
		exitDenied, `.*denied: tokens per 24h0m0s has 0 left, retry after .*`)
	for range 2 {
		wantOut(t, leased(t, "", "settle", first, "--used", "tokens=612"), "")
		wantOut(t, leased(t, "", "settle", second, "--cancel"), "")
	}
	if used := usedOf(t, "llm"); used[0] != 1 || used[1] != 612 {
		t.Errorf("got %d used, want 1 request and 612 tokens", used)
	}
	wantError(t, leased(t, "", "settle", first, "--used", "tokens=613"), exitSettled,
		`settle reservation: reservation already settled`)
	wantError(t, leased(t, "", "settle", strings.Repeat("0", 32)), exitNotFound,
		`settle reservation: unknown reservation: .*`)
	wantError(t, leased(t, "", "settle", "x"), exitUsage, `.* must be 32 hex digits`)
	wantError(t, leased(t, "", "reserve", "llm"), exitUsage, `reserve needs --cost METRIC=N.*`)
	wantError(t, leased(t, "", "reserve", "tenant", "--cost", "tokens=1"), exitNotFound,
		`no budget "tenant": did you mean tenants\?`)
	wantError(t, leased(t, "", "reserve", "llm", "--cost", "tokens=9001"), exitUsage,
		`budget "llm": cost 9001 exceeds the limit of 9000 tokens per 24h0m0s`)
}
