package budgetcmd

import (
	"regexp"
	"strings"
	"testing"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
)

func TestDryRunReportsUsage(t *testing.T) {
	const (
		use    = "reserve api --key ann --cost m=50"
		hourly = "amount: 50, per: 1h, kind: sliding"
		daily  = "amount: 99, per: 1d, kind: sliding"
	)
	// The edits are applied in order, and command runs after the first. The last is a dry run.
	for name, c := range map[string]struct{ edits, command, want string }{
		"lower amount": {daily + ">amount: 9, per: 1d, kind: sliding", use, `of 1 key for .*"ann"`},
		"enough left":  {hourly + ">" + daily, use, "^$"},
		// The reservation stays open for a tenth of the day, and then counts for an hour.
		"two replaced": {"amount: 99, per: 1s;" + daily + ">amount: 99, per: 2s;" + hourly, use,
			`m/1h may deny all requests of 1 key for up to 3h`},
		"added": {hourly + ">" + hourly + ";" + daily, use, "m/1d starts unused"},
		"added, then pruned": {hourly + ">" + hourly + ";" + daily + ">" + daily, use,
			`removing m/1h serves requests of 1 key that it denies now: "ann"`},
		"period rolled back": {"amount: 60, per: 1h>amount: 1, per: 1m>amount: 60, per: 1h",
			"key set api ann --limit m=100", `m/1m=1 for key "ann" becomes m/1h=100\n`},
	} {
		t.Run(name, func(t *testing.T) {
			clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
				var files []string
				for limits := range strings.SplitSeq(c.edits, ">") {
					files = append(files, "budgets: [{name: api, keyed: true, limits: [{metric: m, "+
						strings.ReplaceAll(limits, ";", "}, {metric: m, ")+"}]}]")
				}
				expect(t, cli.ExitOK, files[0], "budget apply -f -", "")
				expect(t, cli.ExitOK, "", c.command, "")
				for _, file := range files[1 : len(files)-1] {
					expect(t, cli.ExitOK, file, "budget apply -f -", "")
				}
				got := leased(t, files[len(files)-1], "budget", "apply", "-f", "-", "--prune", "--dry-run")
				if got.Code != cli.ExitOK || !regexp.MustCompile(c.want).MatchString(got.Err) {
					t.Errorf("got %+v, want %s", got, c.want)
				}
			})
		})
	}
}
