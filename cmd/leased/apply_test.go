package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leased-io/leased/internal/testcluster"
)

// TestApplySeveralFiles: of several -f, all but the last were once not even read.
func TestApplySeveralFiles(t *testing.T) { inCluster(t, testApplySeveralFiles) }

func testApplySeveralFiles(t *testing.T, _ *testcluster.Cluster) {
	one := "budgets: [{name: one, parent: llm, limits: [{metric: tokens, amount: 5, per: 1h}]}]"
	wantOut(t, leased(t, one, "budget", "apply", "-f", "testdata/budgets.yaml", "-f", "-",
		"--dry-run"),
		`budget llm: would be created\n.*budget one: would be created\n  \+ parent: llm\n.*`+
			"3 of 3 budgets would be created or changed; nothing was applied\n")
	wantOut(t, leased(t, "", "budget", "list"), "no budgets: .*")
	wantError(t, leased(t, strings.Replace(one, "llm", "lml", 1), "budget", "apply",
		"-f", "testdata/budgets.yaml", "-f", "-"), exitUsage,
		`nothing was applied: -:1:31: budgets\[0\].parent: "lml" is not allowed: did you mean llm\? .*`)
	wantOut(t, leased(t, "", "budget", "list"), "no budgets: .*")
	// As the shell makes it of -f *.yaml.
	wantOut(t, leased(t, one, "budget", "apply", "-f", "testdata/budgets.yaml", "-"),
		"budget llm: created\nbudget tenants: created\nbudget one: created\n")
	wantError(t, leased(t, "", "budget", "apply", "budgets.yaml"), exitUsage,
		`pass the file with -f: leased budget apply -f budgets.yaml; see .*`)
}

// TestApplyNamesEndedOverrides: a new period ended the block of a tenant without any warning.
func TestApplyNamesEndedOverrides(t *testing.T) { inCluster(t, testApplyNamesEndedOverrides) }

func testApplyNamesEndedOverrides(t *testing.T, _ *testcluster.Cluster) {
	file := func(per string) string {
		return "budgets: [{name: tenants, keyed: true, limits: [{metric: bytes, amount: 9, per: 1s}, " +
			"{metric: calls, amount: 9, per: " + per + "}]}]"
	}
	wantOut(t, leased(t, file("1s"), "budget", "apply", "-f", "-"), ".*")
	wantOut(t, leased(t, "", "budget", "set-limit", "tenants", "calls", "0", "--key", "unpaid"), ".*")
	wantOut(t, leased(t, "", "budget", "set-limit", "tenants", "bytes", "5", "--key", "kept"), ".*")
	for _, flag := range []string{"--dry-run", "--dry-run=false"} {
		got := leased(t, file("2s"), "budget", "apply", "-f", "-", flag)
		if got.code != exitOK || !strings.Contains(got.err, `replaced: calls/1s=0 for key "unpaid";`) {
			t.Errorf("%s: got %+v, want a warning of one override", flag, got)
		}
	}
	wantOut(t, leased(t, file("3s"), "budget", "apply", "-f", "-"), ".*")
}

// TestApplyManyBudgets: a large file prints progress and a summary, not a line for each budget.
func TestApplyManyBudgets(t *testing.T) { inCluster(t, testApplyManyBudgets) }

func testApplyManyBudgets(t *testing.T, _ *testcluster.Cluster) {
	var file strings.Builder
	for i := range applyEvery + 1 {
		fmt.Fprintf(&file, "- {name: b%d, limits: [{metric: m, amount: 1, per: 1h}]}\n", i)
	}
	wantOut(t, leased(t, "budgets:\n"+file.String(), "budget", "apply", "-f", "-"),
		"1000 of 1001 budgets\n1001 budgets: 1001 created, 0 changed, 0 unchanged\n")
}
