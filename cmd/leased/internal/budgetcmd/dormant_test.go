package budgetcmd

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
)

// strandSettings gives the keys of plannedBudget settings, and then removes its plans and a limit.
func strandSettings(t *testing.T, c *testcluster.Cluster, keyed bool) {
	t.Helper()
	applyPlannedBudget(t)
	wantLine(t, "key set saas acme --plan pro --limit calls=50", ".*")
	wantLine(t, "key block saas spammer", ".*")
	b := budget.Budget{Name: "saas", Keyed: keyed,
		Limits: []budget.Limit{{Metric: "tokens", Amount: 100, Per: time.Hour}}}
	if _, err := c.Admin().PutBudget(t.Context(), b); err != nil {
		t.Fatal(err)
	}
}

func TestDormantSettingsAreShown(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		strandSettings(t, c, true)
		expect(t, cli.ExitOK, "", "key get saas acme", `no settings\ndormant: plan pro, calls/1d=50\n`)
		expect(t, cli.ExitOK, "", "key get saas acme -o json",
			`"dormant": \{\s*"plan": "pro",\s*"overrides"`)
		expect(t, cli.ExitOK, "", "key list saas", `DORMANT\nacme .*"plan pro, calls/1d=50"\nspammer`)
		expect(t, cli.ExitOK, "", "key list saas -o json", `"dormant": ?\{\s*"plan": ?"pro"`)
		expect(t, cli.ExitOK, "", "budget get saas",
			`dormant: plan pro of 1 key, 1 override of removed limits`)
		expect(t, cli.ExitOK, "", "budget get saas -o json", `"dormant": \{\s*"plans"`)
		for _, line := range []string{"budget export", "key export saas"} {
			expect(t, cli.ExitOK, "", line, "dormant settings are not exported: plan pro of 1 key")
		}
		mustRun(t, leased(t, "", "budget", "export").Out, ".*", "budget", "apply", "-f", "-")
		expect(t, cli.ExitOK, "", "key set saas acme --limit tokens=7", `no settings -> tokens/1h=7\n$`)
		expect(t, cli.ExitOK, plannedBudget, "budget apply -f -", "saas: changed")
		expect(t, cli.ExitOK, "", "key get saas acme", `plan pro, calls/1d=50`)
	})
}

func TestDormantSettingsOfUnkeyedBudget(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		strandSettings(t, c, false)
		expect(t, cli.ExitOK, "", "budget get saas", `dormant: the settings of 2 keys \(1 blocked\)`)
		expect(t, cli.ExitOK, "", "key get saas spammer", `dormant: blocked`)
		expect(t, cli.ExitOK, "", "key list saas",
			`DORMANT\n.*\nacme .*"plan pro, calls/1d=50"\nspammer .*blocked\n`)
		expect(t, cli.ExitOK, "", "key list saas --limit 1", `more keys follow: use --after "acme"`)
		expect(t, cli.ExitUsage, "", "key block saas other", "no keys")
		expect(t, cli.ExitOK, "", "key unblock saas spammer",
			`"spammer": removes dormant settings: blocked`)
		expect(t, cli.ExitOK, "", "key clear saas acme --plan",
			`"acme": removes dormant settings: plan pro\n`)
		expect(t, cli.ExitOK, plannedBudget, "budget apply -f -", "saas: changed")
		expect(t, cli.ExitOK, "", "key get saas spammer", `"spammer": no settings\nMETRIC`)
		expect(t, cli.ExitOK, "", "key get saas acme", `"acme": calls/1d=50\nMETRIC`)
	})
}

// Clearing a key's last override in force once erased its dormant ones.
func TestClearOfOneLimitKeepsDormantOverrides(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		const tokens = ", {metric: t, amount: 9, per: 1h}"
		const file = "budgets: [{name: b, keyed: true, limits: [{metric: r, amount: 9, per: 1h}" +
			tokens + "]}]"
		mustApply(t, file)
		wantLine(t, "key set b ann --limit r=5 --limit t=0", ".*")
		mustApply(t, strings.Replace(file, tokens, "", 1))
		wantLine(t, "key clear b ann --limit r", ".*")
		mustApply(t, file)
		wantLine(t, "key get b ann", `(?s)key "ann": t/1h=0.*`)
	})
}
