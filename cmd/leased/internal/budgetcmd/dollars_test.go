package budgetcmd

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
)

func TestTablesShowDollarsAndMachineFormatsKeepIntegers(t *testing.T) {
	const file = `budgets: [{name: b, keyed: true,
  limits: [{metric: microdollars, amount: 5000000, per: 24h}]}]`
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		for _, step := range [][2]string{
			{"budget apply -f - --dry-run", `amount: 5000000, per: 1d} # \$5.00`},
			{"budget apply -f -", "created"},
			{"budget list", `b +dollars +window +\$5.00 `},
			{"reserve b --key red --cost microdollars=1250000", "."},
			{"key get b red", `\ndollars +window +\$5.00 .* \$1.25 +\$3.75 `},
			{"key get b red -o json", `(?s)"left": 3750000,.*"left_dollars": 3.75`},
			{"key list b", ` dollars/1d +\$5.00 +\$0.00 +\$1.25 +\$3.75 `},
			{"key list b -o csv", `microdollars/1d/window,5000000,0,1250000,3750000,false\r?\n`},
			{"usage b", `red +dollars +\$1.25\n`},
			{"usage b --sum -o csv", `microdollars,1250000\r?\n`}, // scripts read the last column
			{"usage b --sum -o csv --dollars", `microdollars,1250000,1.25,0.00\r?\n`},
			{"key credit b red 500000", `\ndollars/1d +\$0.50 +\$3.75 +\$4.25 `},
			{"budget set-limit b microdollars 9000000 --key red", "changed"},
			{"key get b red", ` dollars/1d=\$9.00`},
			{"budget get b", `key "red" +\$9.00 +\$5.00 `},
			{"key export b", `,9000000`},
		} {
			expect(t, 0, file, step[0], step[1])
		}
	})
}

// Spend beyond the limit was missing from USED, and from the integers of 'key list'.
func TestOverspendIsShown(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, cluster *testcluster.Cluster) {
		expect(t, 0, `budgets: [{name: b, keyed: true,
  limits: [{metric: microdollars, amount: 5000000, per: 24h}]}]`, "budget apply -f -", "created")
		id, all := client.NewReservationID(), cluster.Client().Reservations()
		_, err := all.TryReserve(t.Context(), id, "b", client.Cost{money.Metric: 4e6},
			client.WithKey("red"))
		if err == nil {
			_, err = all.Settle(t.Context(), id, client.Cost{money.Metric: 7e6})
		}
		if err != nil {
			t.Fatal(err)
		}
		expect(t, 0, "", "key list b -o csv", `,5000000,7000000,0,0,`)
		expect(t, 0, "", "key list b -o json", `"spent":7000000,.*"spent_dollars":7.00`)
		expect(t, 0, "", "key get b red", ` \$7.00 +\$0.00 `)
		expect(t, 0, "", "budget get b --key red", ` \$7.00 +\$0.00 `)
	})
}

func TestUsageMarksEstimates(t *testing.T) {
	page := admin.UsagePage{Rows: []admin.UsageRow{
		{Key: "red/a", Metric: money.Metric, Used: 3e6, Estimated: 1e6},
		{Key: "red/b", Metric: money.Metric, Used: 1e6, Estimated: 5e5},
		{Key: "red/b", Metric: "tokens", Used: 5}}}
	for output, want := range map[cli.ReportFormat]string{
		cli.ReportFormat(cli.FormatText): "ESTIMATED total red dollars $4.00 $1.50 total red tokens 5 -",
		cli.ReportFormat(cli.FormatJSON): `:1500000,"used_dollars":4.00,"estimated_dollars":1.50}`,
		cli.FormatCSV:                    "4000000,false,4.00,1.50 total,red,tokens,5,false,,",
	} {
		var out strings.Builder
		flags := &usageFlags{by: byTotal, groupBy: []string{"team"}, output: output, dollars: true}
		flags.estimates, _ = flags.mayHaveEstimates(t.Context(), nil, "b", page)
		table, err := newUsageTable(&out, flags, "{team}/{model}")
		if err != nil || table.add(page.Rows) != nil || table.close() != nil {
			t.Fatal(err)
		}
		if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
			t.Errorf("%s: got\n%s\nwant %s", output, &out, want)
		}
	}
}
