package budgetcmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
)

// TestApplySeveralFiles checks that apply reads every -f flag.
func TestApplySeveralFiles(t *testing.T) { clitest.InCluster(t, testApplySeveralFiles) }

func testApplySeveralFiles(t *testing.T, _ *testcluster.Cluster) {
	one := "budgets: [{name: one, parent: llm, limits: [{metric: tokens, amount: 5, per: 1h}]}]"
	leased(t, one, "budget", "apply", "-f", budgetsFile, "-f", "-", "--dry-run").WantOut(t,
		`budget llm: would be created\n.*budget one: would be created\n  \+ parent: llm\n.*`+
			"3 of 3 budgets would be created or changed; nothing was applied\n")
	leased(t, "", "budget", "list").WantOut(t, "no budgets: .*")
	leased(t, strings.Replace(one, "llm", "lml", 1), "budget", "apply",
		"-f", budgetsFile, "-f", "-").WantError(t, cli.ExitUsage,
		`nothing was applied: -:1:31: budgets\[0\].parent: "lml" is not allowed: did you mean llm\? .*`)
	leased(t, "", "budget", "list").WantOut(t, "no budgets: .*")
	// The shell expands -f *.yaml to this form.
	leased(t, one, "budget", "apply", "-f", budgetsFile, "-").WantOut(t,
		"budget llm: created\nbudget tenants: created\nbudget one: created\n")
	leased(t, "", "budget", "apply", "budgets.yaml").WantError(t, cli.ExitUsage,
		`pass the file with -f: leased budget apply -f budgets.yaml; see .*`)
}

// TestApplyNamesAffectedOverrides checks that apply warns if a changed limit rescales or ends
// overrides.
func TestApplyNamesAffectedOverrides(t *testing.T) {
	clitest.InCluster(t, testApplyNamesAffectedOverrides)
}

func testApplyNamesAffectedOverrides(t *testing.T, _ *testcluster.Cluster) {
	file := func(metric, per string) string {
		return "budgets: [{name: tenants, keyed: true, limits: [{metric: bytes, amount: 9, per: 1s}, " +
			"{metric: " + metric + ", amount: 9, per: " + per + "}]}]"
	}
	leased(t, file("calls", "1s"), "budget", "apply", "-f", "-").WantOut(t, ".*")
	for _, set := range []string{"calls 0 --key unpaid", "calls 7 --key large", "bytes 5 --key kept"} {
		expect(t, cli.ExitOK, "", "budget set-limit tenants "+set, "")
	}
	for _, apply := range []string{"budget apply -f - --dry-run", "budget apply -f -"} {
		expect(t, cli.ExitOK, file("calls", "2s"), apply,
			`^budget tenants: .* new limits: calls/1s=7 for key "large" becomes calls/2s=14\nbudget`)
	}
	expect(t, cli.ExitOK, "", "budget get tenants", `"large" +14 .*"unpaid" +0`)
	for _, apply := range []string{"budget apply -f - --dry-run", "budget apply -f -"} {
		expect(t, cli.ExitOK, file("requests", "2s"), apply,
			`limits return: calls/2s=0 for key "unpaid", calls/2s=14 for key "large";`)
	}
	leased(t, file("requests", "3s"), "budget", "apply", "-f", "-").WantOut(t, ".*")
}

// TestApplyManyBudgets: a large file prints progress and a summary, not a line for each budget.
func TestApplyManyBudgets(t *testing.T) { clitest.InCluster(t, testApplyManyBudgets) }

func testApplyManyBudgets(t *testing.T, _ *testcluster.Cluster) {
	var file strings.Builder
	for i := range budgetsPerProgressLine + 1 {
		fmt.Fprintf(&file, "- {name: b%d, limits: [{metric: m, amount: 1, per: 1h}]}\n", i)
	}
	leased(t, "budgets:\n"+file.String(), "budget", "apply", "-f", "-").WantOut(t,
		"1000 of 1001 budgets\n1001 budgets: 1001 created, 0 changed, 0 unchanged\n")
}

func TestApplyKeepsCredits(t *testing.T) { clitest.InCluster(t, testApplyKeepsCredits) }

func testApplyKeepsCredits(t *testing.T, _ *testcluster.Cluster) {
	file := func(limit string) string {
		return "budgets: [{name: api, keyed: true, limits: [{amount: 100, " + limit + "}]}]"
	}
	leased(t, file("metric: calls, align: month"), "budget", "apply", "-f", "-").WantOut(t, ".*")
	expect(t, cli.ExitOK, "", "key credit api paid 500", "")
	leased(t, file("metric: calls, align: month, zone: Europe/Berlin"),
		"budget", "apply", "-f", "-").WantOut(t, "budget api: changed.*")
	expect(t, cli.ExitOK, "", "key get api paid", " 600 ")
}

func TestApplyInvalidFiles(t *testing.T) {
	clitest.Offline(t)
	for name, tc := range map[string]struct{ file, want string }{
		"malformed": {"budgets: [", `nothing was applied: -:2:1: .*`},
		"limit -1": {"budgets:\n- name: a\n  limits:\n  - {metric: tokens, amount: -1, per: 1m}\n",
			`nothing was applied: -:4:30: budgets\[0\].limits\[0\].amount: -1 is not allowed; use ` +
				`0..9007199254740992`},
		"two problems": {"budgets:\n- name: a\n  limits:\n  - {metric: t, amount: 1, per: 60}\n" +
			"- name: a\n  limits: []\n", `nothing was applied:\nleased: -:4:.*\nleased: -:5:.*\nleased: ` +
			`-:6:.*`},
		"nothing": {"", `nothing was applied: -: budgets: missing; want 1 or more budgets`},
	} {
		t.Run(name, func(t *testing.T) {
			leased(t, tc.file, "budget", "apply", "-f", "-").WantError(t, cli.ExitUsage, tc.want)
		})
	}
	r := leased(t, "", "budget", "apply", "-f", "testdata/missing.yaml")
	r.WantError(t, cli.ExitUsage,
		`read budgets: open testdata/missing.yaml: no such file or directory`)
}

// TestBrokenPipe checks that 'leased budget apply | grep -q created' applies every budget although
// grep exits early, and that a broken pipe prints no error.
func TestBrokenPipe(t *testing.T) { clitest.InCluster(t, testBrokenPipe) }

func testBrokenPipe(t *testing.T, _ *testcluster.Cluster) {
	file := "budgets:\n"
	for _, name := range []string{"a", "b", "c", "d"} {
		file += "- {name: " + name + ", limits: [{metric: requests, amount: 1, per: 1s}]}\n"
	}
	for _, c := range []struct {
		args string
		want cli.ExitCode
	}{
		{"budget apply -f -", cli.ExitOK},
		{"budget list", cli.ExitBrokenPipe},
		{"budget list -o json", cli.ExitBrokenPipe},
	} {
		var stderr strings.Builder
		std := cli.Streams{In: strings.NewReader(file), Out: clitest.ClosedPipe{}, Err: &stderr}
		got := cli.Run(clitest.WithClientOptions(t.Context()), program, strings.Fields(c.args), std)
		if got != c.want || stderr.Len() > 0 {
			t.Errorf("%s: got %d, %s", c.args, got, stderr.String())
		}
	}
	if r := leased(t, "", "budget", "list"); strings.Count(r.Out, "requests") != 4 {
		t.Errorf("got %s", r.Out)
	}
}
