package toolcmd

import (
	"fmt"
	"io"
	"slices"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/spec/twin/timeline"
)

// maxCharts is the most accounts that the checker charts.
const maxCharts = 50

// accountFilter holds --budget and --key, which name accounts to chart beside the busiest ones.
type accountFilter struct {
	budgets, keys []string
}

func (f accountFilter) isSet() bool { return len(f.budgets)+len(f.keys) > 0 }

// matches reports whether an account is named. With both flags, it must match both.
func (f accountFilter) matches(budget, key string) bool {
	return f.isSet() && (len(f.budgets) == 0 || slices.Contains(f.budgets, budget)) &&
		(len(f.keys) == 0 || slices.Contains(f.keys, key))
}

// warnings returns a sentence for each name that has no chart, or one that the charts ran out.
func (f accountFilter) warnings(charts []twin.Chart) []string {
	if f.isSet() && len(charts) >= maxCharts {
		return []string{fmt.Sprintf("The report has room for %d charts, so named accounts may be "+
			"missing. Name fewer with --budget and --key.", maxCharts)}
	}
	var budgets, keys, warnings []string
	for _, c := range charts {
		if f.matches(c.Budget, c.Key) {
			budgets, keys = append(budgets, c.Budget), append(keys, c.Key)
		}
	}
	check := func(flag string, names, charted []string, restricted bool, restriction string) {
		if !restricted {
			restriction = ""
		}
		for _, name := range names {
			if !slices.Contains(charted, name) {
				warnings = append(warnings, fmt.Sprintf(
					"%s %q matches no account%s that was used in the checked period.",
					flag, name, restriction))
			}
		}
	}
	check("--budget", f.budgets, budgets, len(f.keys) > 0, " of a named key")
	check("--key", f.keys, keys, len(f.budgets) > 0, " of a named budget")
	return warnings
}

// checkTrace checks a trace and writes its HTML report. If the returned report is nil, the error is
// about the trace files. Otherwise it is about the HTML file.
func checkTrace(h *cli.HTMLFile, files []string, opts twin.Options,
	named accountFilter) (*twin.Report, error) {
	if h == nil {
		return twin.Check(files, opts)
	}
	var history timeline.Timeline
	opts.Observe, opts.Chart = history.Observe, named.matches
	report, err := twin.Check(files, opts)
	if err != nil {
		return nil, err
	}
	return report, h.Commit(func(w io.Writer) error {
		return history.WriteHTML(w, report, named.warnings(report.Charts)...)
	})
}
