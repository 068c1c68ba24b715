package budgetcmd

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/internal/overview"
)

func TestUsageInDollars(t *testing.T) {
	const money = overview.MoneyMetric // the web UI and this command must agree on the name
	for output, want := range map[cli.ReportFormat][]string{
		cli.ReportFormat(cli.FormatText): {"blue dollars $0.000007", "red dollars $9007199254.740993",
			"red tokens 5"},
		cli.ReportFormat(cli.FormatJSON): {`"metric":"microdollars","used":9007199254740993,`,
			`"used_dollars":9007199254.740993,`},
		cli.FormatCSV: {"red,microdollars,9007199254740993,false"},
	} {
		var out strings.Builder
		flags := &usageFlags{by: byTotal, groupBy: []string{"team"}, output: output}
		table, err := newUsageTable(&out, flags, "{team}/{model}")
		if err == nil {
			err = table.add([]admin.UsageRow{{Key: "red/a", Metric: money, Used: 1 << 53},
				{Key: "red/b", Metric: money, Used: 1}, {Key: "red/b", Metric: "tokens", Used: 5},
				{Key: "blue/a", Metric: money, Used: 7}})
		}
		if err != nil || table.close() != nil {
			t.Fatal(err)
		}
		for _, row := range want {
			if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), row) {
				t.Errorf("%s: got\n%s\nwant %s", output, &out, row)
			}
		}
	}
}

func TestUsageShowsUncertainCredits(t *testing.T) {
	for output, want := range map[cli.ReportFormat]string{
		cli.ReportFormat(cli.FormatText): "USED UNCERTAIN total blue calls 7 - total red calls 30 9",
		cli.ReportFormat(cli.FormatJSON): `"used":30,"uncertain":9}`,
		cli.FormatCSV:                    "7,false,0 total,red,calls,30,false,9",
	} {
		var out strings.Builder
		flags := &usageFlags{by: byTotal, groupBy: []string{"team"}, output: output, uncertain: true}
		table, err := newUsageTable(&out, flags, "{team}/{model}")
		if err == nil {
			err = table.add([]admin.UsageRow{{Key: "red/a", Metric: "calls", Used: 10, Uncertain: 4},
				{Key: "red/b", Metric: "calls", Used: 20, Uncertain: 5},
				{Key: "blue/a", Metric: "calls", Used: 7}})
		}
		if err != nil || table.close() != nil {
			t.Fatal(err)
		}
		if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
			t.Errorf("%s: got\n%s\nwant %s", output, &out, want)
		}
	}
}
