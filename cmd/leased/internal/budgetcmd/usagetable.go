package budgetcmd

import (
	"cmp"
	"encoding/json"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
)

// maxUsageGroups bounds the rows of one period of a report, which are sorted in memory.
const maxUsageGroups = 16 << 20

// usageTable adds up usage rows by period and group, and writes each period in key order.
type usageTable struct {
	*usageFlags
	out       *cli.RowWriter
	template  budget.Template
	gaps      []admin.UsageGap
	period    string
	gap       bool                    // period overlaps a gap
	sums      map[usageGroup]usageSum // of period
	estimated budget.Credits          // of the whole report

	hasUncertain bool // some row has uncertain credits
}

// usageSum is the usage of one row, its estimated part, and its uncertain credits.
type usageSum struct{ used, estimated, uncertain budget.Credits }

// usageGroup identifies a row within a period.
type usageGroup struct {
	// name is the key, or the values of the --group-by labels joined by labelSeparator.
	name, metric string
	// other is set for usage that is not attributed: it has no key, or lacks the labels.
	other bool
}

// labelSeparator is a control character, which no label value contains.
const labelSeparator = "\x00"

func newUsageTable(
	out io.Writer, u *usageFlags, template string, gaps ...admin.UsageGap,
) (*usageTable, error) {
	t := &usageTable{usageFlags: u, gaps: gaps, sums: map[usageGroup]usageSum{}}
	t.template, _ = budget.ParseTemplate(template) // the zero Template if the budget has no keys
	for _, label := range u.groupBy {
		if !slices.Contains(t.template.Labels(), label) {
			return nil, cli.UsageErrorf("--group-by is %q: it must be a label of the budget's key: %s",
				label, cmp.Or(strings.Join(t.template.Labels(), ", "), "the budget has no keys"))
		}
	}
	columns := []string{"period"}
	if columns = append(columns, u.groupBy...); len(u.groupBy) == 0 && !u.query.Sum {
		columns = append(columns, "key")
	}
	columns = append(columns, "metric", "used")
	if u.output == cli.FormatCSV && !u.query.Sum {
		columns = append(columns, "other")
	}
	if u.output == cli.FormatCSV && u.dollars {
		columns = append(columns, "used_dollars", "estimated_dollars")
	} else if u.output != cli.FormatCSV && u.estimates {
		columns = append(columns, "estimated")
	}
	if u.uncertain {
		columns = append(columns, "uncertain")
	}
	if t.hasNotes() {
		columns = append(columns, "note")
	}
	t.out = cli.NewRowWriter(out, u.output, columns...)
	return t, nil
}

// add adds rows, which must be sorted by time.
func (t *usageTable) add(rows []admin.UsageRow) error {
	for _, row := range rows {
		if period := t.periodOf(row.Start); period != t.period {
			if err := t.flush(); err != nil {
				return err
			}
			t.period, t.gap = period, t.inGap(row.Start)
		}
		g := t.groupOf(row)
		sum := t.sums[g]
		sum.used += min(row.Used, math.MaxInt64-sum.used)
		sum.estimated += min(row.Estimated, math.MaxInt64-sum.estimated)
		sum.uncertain += min(row.Uncertain, math.MaxInt64-sum.uncertain)
		t.hasUncertain = t.hasUncertain || row.Uncertain > 0
		t.estimated += min(row.Estimated, math.MaxInt64-t.estimated)
		if t.sums[g] = sum; len(t.sums) > maxUsageGroups {
			return cli.Errorf(cli.ExitFailed, "one period has more than %d rows: use --by day or a filter",
				maxUsageGroups)
		}
	}
	return nil
}

func (t *usageTable) periodOf(start time.Time) string {
	switch start = t.local(start); t.by {
	case byHour:
		return start.Format(time.RFC3339)
	case byDay:
		return start.Format(time.DateOnly)
	case byMonth:
		return start.Format("2006-01")
	}
	return byTotal
}

func (t *usageTable) groupOf(row admin.UsageRow) usageGroup {
	if row.Other || len(t.groupBy) == 0 {
		return usageGroup{t.names.display(t.template, row.Key), row.Metric, row.Other}
	}
	labels, ok := t.template.Match(t.names.display(t.template, row.Key))
	if !ok { // recorded under an earlier template
		return usageGroup{metric: row.Metric, other: true}
	}
	values := make([]string, len(t.groupBy))
	for i, name := range t.groupBy {
		values[i], _ = labels.Get(name)
	}
	return usageGroup{name: strings.Join(values, labelSeparator), metric: row.Metric}
}

func (g usageGroup) compare(h usageGroup) int {
	switch {
	case g.other == h.other:
		return cmp.Or(strings.Compare(g.name, h.name), strings.Compare(g.metric, h.metric))
	case g.other:
		return 1
	}
	return -1
}

// flush writes the current period.
func (t *usageTable) flush() error {
	for _, g := range slices.SortedFunc(maps.Keys(t.sums), usageGroup.compare) {
		if err := t.write(g); err != nil {
			return err
		}
	}
	clear(t.sums)
	return nil
}

// usageRowJSON is one row of a usage report.
type usageRowJSON struct {
	Period string            `json:"period"`
	Key    string            `json:"key,omitempty"`
	Labels map[string]string `json:"labels,omitempty"`
	Metric string            `json:"metric"`
	Used   budget.Credits    `json:"used"`
	Other  bool              `json:"other,omitempty"`
	// Gap is set if the period overlaps a gap in the history, so Used may be too low.
	Gap bool `json:"gap,omitempty"`
	// Estimated is part of Used, and Uncertain is not. Only rows of money have amounts in dollars.
	Estimated        budget.Credits `json:"estimated,omitempty"`
	UsedDollars      json.Number    `json:"used_dollars,omitempty"`
	EstimatedDollars json.Number    `json:"estimated_dollars,omitempty"`
	Uncertain        budget.Credits `json:"uncertain,omitempty"`
}

func (t *usageTable) write(g usageGroup) error {
	sum := t.sums[g]
	row := usageRowJSON{Period: t.period, Metric: g.metric, Used: sum.used, Other: g.other,
		Gap: t.gap, Estimated: sum.estimated, UsedDollars: money.JSON(sum.used, g.metric),
		EstimatedDollars: money.JSON(sum.estimated, g.metric), Uncertain: sum.uncertain}
	names := make([]string, max(1, len(t.groupBy)))
	copy(names, strings.Split(g.name, labelSeparator))
	if len(t.groupBy) == 0 {
		row.Key = g.name
	} else if !g.other {
		row.Labels = map[string]string{}
		for i, label := range t.groupBy {
			row.Labels[label] = names[i]
		}
	}
	cells := []any{t.period}
	for _, name := range names {
		switch {
		case t.query.Sum:
		case g.other && t.output != cli.FormatCSV:
			cells = append(cells, "(other)")
		default:
			cells = append(cells, cli.UserText(name))
		}
	}
	cells = append(cells, t.amountCells(row)...)
	if t.hasNotes() {
		note := "-"
		if t.gap {
			note = "gap"
		}
		cells = append(cells, note)
	}
	return t.out.Add(row, cells...)
}

// amountCells returns the cells of a row from its metric on, without the note.
func (t *usageTable) amountCells(row usageRowJSON) []any {
	if t.output == cli.FormatCSV {
		cells := []any{cli.UserText(row.Metric), row.Used}
		if !t.query.Sum {
			cells = append(cells, row.Other)
		}
		if t.dollars {
			cells = append(cells, row.UsedDollars, row.EstimatedDollars)
		}
		if t.uncertain {
			cells = append(cells, row.Uncertain)
		}
		return cells
	}
	cells := []any{cli.UserText(money.Unit(row.Metric)), money.Amount(row.Used, row.Metric)}
	shown := [...]bool{t.estimates, t.uncertain}
	for i, n := range [...]budget.Credits{row.Estimated, row.Uncertain} {
		if shown[i] && n == 0 {
			cells = append(cells, "-")
		} else if shown[i] {
			cells = append(cells, money.Amount(n, row.Metric))
		}
	}
	return cells
}

func (t *usageTable) close() error {
	if err := t.flush(); err != nil {
		return err
	}
	return t.out.Close()
}

// inGap reports whether the report's period that contains an instant overlaps a gap.
func (t *usageTable) inGap(at time.Time) bool {
	if t.by == byHour { // local hours do not sort as strings when clocks are set back
		return slices.ContainsFunc(t.gaps, func(g admin.UsageGap) bool {
			return g.From.Before(at.Add(time.Hour)) && !g.To.Before(at)
		})
	}
	period := t.periodOf(at)
	return slices.ContainsFunc(t.gaps, func(g admin.UsageGap) bool {
		return t.periodOf(g.From) <= period && period <= t.periodOf(g.To) // periods sort as strings
	})
}

// hasNotes reports whether the report has a column that marks gaps. CSV keeps its columns.
func (t *usageTable) hasNotes() bool { return len(t.gaps) > 0 && t.output != cli.FormatCSV }
