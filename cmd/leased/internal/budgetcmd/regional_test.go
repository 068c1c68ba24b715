package budgetcmd

import (
	"testing"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
)

func TestRegionalSetting(t *testing.T) { clitest.InCluster(t, testRegionalSetting) }

func testRegionalSetting(t *testing.T, _ *testcluster.Cluster) {
	const (
		plain    = "budgets:\n- name: b\n  limits: [{metric: m, kind: sliding, amount: 9, per: 1s}]\n"
		regional = plain + "  regional: {survive: 2m}\n"
		setting  = "regional: {survive: 2m, percent: 50}"
	)
	expect(t, cli.ExitOK, plain, "budget apply -f -", "created")
	expect(t, cli.ExitOK, regional, "budget apply --dry-run -f -", `\+ `+setting)
	expect(t, cli.ExitOK, regional, "budget apply -f -", "changed")
	expect(t, cli.ExitOK, regional, "budget diff -f -", cli.NoDrift)
	expect(t, cli.ExitDrift, plain, "budget diff -f -", "- "+setting)
	expect(t, cli.ExitUsage, "", "budget patch b --set m=1", "raise regional.percent to 100")
	expect(t, cli.ExitOK, "", "budget patch b --set m=20", "")
	expect(t, cli.ExitOK, "", "budget export", setting)
	expect(t, cli.ExitOK, "", "budget get b", "regional: .* for 2m .* 50 %")
	expect(t, cli.ExitOK, "", "budget list --output json", `"survive": "2m",\s+"percent": 50`)
}
