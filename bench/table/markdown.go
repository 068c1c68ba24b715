package main

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"time"
)

// head is the introduction of the full table.
const head = `# All benchmark results

This page lists every measurement with the project's internal target.
[Benchmarks](../docs/internals/benchmarks.md) is the summary for users, and
[performance](../docs/internals/performance.md) explains the results.

` + "`make bench`" + ` runs the benchmarks listed in [rows](rows), which takes about 30 minutes.
It stores the figures in [results.tsv](results.tsv) and generates this page from them.
` + "`make bench ONLY='client BenchmarkLimiterAllow'`" + ` prints only the matching rows.

Each result is the median of up to five rounds. Its baseline is a lower-level operation or another
system, measured in the same rounds. The ratio is the median of each round's result / baseline.
Parentheses show the minimum and maximum over the rounds. A row marked *relative* shows only its
ratio. Figures have two significant digits. A target applies to the unrounded ratio, or to the
result if the row has no baseline.

`

// machine says what the figures were taken on.
func machine(cpu string, date time.Time) string {
	return fmt.Sprintf("%s: %s, %d cores, %s/%s, %s.", date.Format("2006-01-02"), cpu,
		runtime.NumCPU(), runtime.GOOS, runtime.GOARCH, runtime.Version())
}

// heads are the first two lines of each table.
var heads = [][]string{
	{"measurement", "result", "baseline", "ratio", "target", "benchmark", "note"},
	{"---", "---:", "---:", "---:", "---", "---", "---"},
}

// writeTables writes a table for each section.
func writeTables(w io.Writer, figures []figure) {
	for len(figures) > 0 {
		section := figures[0].row.Section
		var rows [][]string
		for len(figures) > 0 && figures[0].row.Section == section {
			rows = append(rows, cells(figures[0]))
			figures = figures[1:]
		}
		fmt.Fprintf(w, "\n## %s\n\n", section)
		writeTable(w, rows)
	}
}

// writeTable writes the rows below the heads, without the columns that are empty in all of them.
func writeTable(w io.Writer, rows [][]string) {
	for _, line := range slices.Concat(heads, rows) {
		for i, cell := range line {
			if slices.ContainsFunc(rows, func(row []string) bool { return row[i] != "" }) {
				fmt.Fprintf(w, "| %s ", strings.ReplaceAll(cell, "|", `\|`))
			}
		}
		fmt.Fprintln(w, "|")
	}
}

// cells returns what a figure's line says.
func cells(f figure) []string {
	value, floor, ratio := "", "", ""
	note := f.row.Note
	switch {
	case f.failed != nil:
		note = joined("the benchmark failed", note)
	case f.absent != "":
		note = joined(f.absent, note)
	default:
		value = human(f.value, f.row.Metric)
		if f.row.Floor == "" {
			value += between(human(f.low, f.row.Metric), human(f.high, f.row.Metric))
		} else {
			floor = human(f.floor, f.row.FloorMetric)
			ratio = significant(f.ratio) + between(significant(f.low), significant(f.high))
		}
		if f.row.Relative() {
			value, floor = "", ""
		}
	}
	target := strings.Trim(f.target()+" "+f.verdict(), none+" ")
	return []string{f.row.What, value, floor, ratio, target,
		"`" + f.row.Package + " " + f.row.Benchmark + "`", note}
}

// target writes the row's target as the figures that it is of.
func (f figure) target() string {
	if t := f.row.Target; t.Op != "" && f.row.Floor == "" {
		return t.Op + withUnit(t.Bound, f.row.Metric, grouped)
	}
	return f.row.Target.String()
}

// between writes a range in brackets, only if it is one. It stands behind a figure between the two,
// and has no unit unless they differ in that.
func between(low, high string) string {
	if low == high {
		return ""
	}
	if number, unit, ok := strings.Cut(low, " "); ok && strings.HasSuffix(high, " "+unit) {
		low, high = number, strings.TrimSuffix(high, " "+unit)
	}
	return " (" + low + " to " + high + ")"
}

func joined(a, b string) string {
	if b == "" {
		return a
	}
	return a + "; " + b
}
