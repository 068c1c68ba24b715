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
			{"budget apply -f - --dry-run", `limit: {amount: \$5.00, per: 1d}`},
			{"budget apply -f - --dry-run -o json", `{metric: microdollars, amount: 5000000, per: 1d}`},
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

func TestCommandsTakeDollars(t *testing.T) {
	const file = `budgets: [{name: b, keyed: true, plans: {pro: [{amount: $50, burst: $2}]},
  limits: [{metric: requests, amount: 9, per: 1m}, {amount: $5, per: 24h, kind: bucket}]}]`
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		expect(t, 0, file, "budget apply -f - --dry-run", `pro: \[{amount: \$50.00, .* burst: \$2.00}`)
		mustApply(t, file)
		for _, step := range [][3]string{ // a command, and a query with its result
			{"key set b ann --limit $7", "key get b ann", `dollars/1d=\$7.00`},
			{"key set b ann --limit microdollars=$8:$1", "key get b ann", `=\$8.00 burst \$1.00`},
			{"key set b ann --limit dollars=$1,000.50", "key get b ann", `=\$1000.50`},
			{"budget set-limit b $9 --key ann", "key get b ann", `=\$9.00`},
			{"budget set-limit b microdollars $1_000 --key ann", "key get b ann", `=\$1000.00`},
			{"budget patch b --set $6", "budget export", `{kind: bucket, amount: \$6.00, per: 1d}`},
			{"budget patch b --plan pro --set $60", "budget export", `pro: \[{amount: \$60.00}`},
			{"reserve b --key bob --cost $1.25", "key get b bob", ` \$4.75 `},
			{"reserve b --key bob --cost dollars=$1", "key get b bob", ` \$3.75 `},
			{"key credit b bob $0.25", "key get b bob", ` \$4.00 `},
			{"key import b -", "key export b", `\nann,,,2000500000 .*\ncid,,,250000 `},
		} {
			expect(t, 0, "key,microdollars\nann,\"$2,000.50\"\ncid,$0.25\n", step[0], ".")
			expect(t, 0, "", step[1], step[2])
		}
		exported := expect(t, 0, "", "budget export", `ann: {limits: \[{amount: \$2000.50,`).Out
		expect(t, 0, exported, "budget diff -f -", cli.NoDrift)

		const otherMetric = `dollars are only for the metric microdollars, not "requests"`
		for line, want := range map[string]string{
			"key set b ann --limit requests=$5": otherMetric, "budget set-limit b requests $5": otherMetric,
			"key credit b ann $5 --limit requests": otherMetric, "key import b -": otherMetric,
			"reserve b --key ann --cost requests=$5": otherMetric, "key credit b ann $0": `more than \$0`,
			"key set b ann --limit $5:1": "the limit is in dollars",
			// A shell has expanded $5, $50 or $1.50 in these.
			"budget set-limit b": "single quotes", "budget set-limit b dollars": "single quotes",
			"budget set-limit b 0": "single quotes", "key credit b ann": "single quotes",
			"key credit b ann 0": "single quotes", "key credit b ann .50": "single quotes",
			"key set b ann --limit 0": "single quotes", "key set b ann --limit dollars=": `'\$5.00'`,
			"budget patch b --set microdollars=": "single quotes",
		} {
			expect(t, cli.ExitUsage, "key,requests\nann,$5\n", line, want)
		}
		wantLine(t, "budget patch b --add dollars/month=$100", ".*")
		expect(t, cli.ExitUsage, "", "key set b ann --limit $5", `--limit 'dollars/month=\$5'`)
		expect(t, cli.ExitUsage, "", "budget set-limit b $5", "must name one of")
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
