// Table runs the benchmarks that bench/rows/*.tsv names and prints a table for each section. Each
// figure has its baseline beside it, measured in the same rounds.
//
//	go run ./bench/table [-only REGEXP] [-write | -render] [-budget 10m] [-rounds 5]
//
// With -write it stores the figures in bench/results.tsv and generates bench/README.md,
// docs/internals/benchmarks.md, the throughput chart, the performance table of README.md and the
// sizing table of docs/operations/deployment.md. With -render it only generates these.
//
// With -only it measures the rows whose "PACKAGE BENCHMARK" matches; -write then keeps the stored
// figures of the other rows. A target that is missed is not a failure: the table says so. It exits
// with 1 if a benchmark failed, and with 2 if a row is wrong or names what is not there.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"time"
)

// The exit codes.
const (
	exitDone   = 0
	exitFailed = 1
	exitInput  = 2
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := flag.NewFlagSet("table", flag.ContinueOnError)
	flags.SetOutput(stderr)
	r := runner{progress: stderr}
	flags.StringVar(&r.root, "root", ".", "the repository's root `directory`")
	dir := flags.String("rows", "bench/rows", "the `directory` of the rows")
	pick := flags.String("only", "", "measure the rows whose package and benchmark match `regexp`")
	write := flags.Bool("write", false, "store the results and generate the pages from them")
	stored := flags.Bool("render", false, "generate the pages from the stored results; do not measure")
	flags.DurationVar(&r.budget, "budget", 30*time.Minute, "how long all may take")
	flags.IntVar(&r.rounds, "rounds", 5, "how often each row is measured, if there is time")
	flags.StringVar(&r.benchtime, "benchtime", "200ms", "as of go test -benchtime")
	if err := flags.Parse(args); errors.Is(err, flag.ErrHelp) {
		return exitDone
	} else if err != nil {
		return exitInput
	}
	rows, err := ReadRows(*dir)
	switch {
	case err != nil:
	case *pick != "" && *stored:
		err = errors.New("-only cannot be combined with -render")
	case *stored:
		err = render(r.root, rows)
	default:
		err = r.table(ctx, rows, *pick, *write, stdout)
	}
	if err != nil {
		fmt.Fprintln(stderr, "bench:", err)
		if errors.Is(err, errBenchmarks) {
			return exitFailed
		}
		return exitInput
	}
	return exitDone
}

// errBenchmarks is returned when the table is printed, but lacks figures of benchmarks that
// failed.
var errBenchmarks = errors.New("benchmarks failed, see above")

func (r *runner) table(ctx context.Context, rows []*Row, pick string, write bool,
	stdout io.Writer,
) error {
	if r.rounds < 1 {
		return fmt.Errorf("-rounds is %d, want at least 1", r.rounds)
	}
	allRows := rows
	rows, err := selected(rows, pick)
	if err != nil {
		return err
	}
	if r.tmp, err = os.MkdirTemp("", "bench"); err != nil {
		return err
	}
	defer os.RemoveAll(r.tmp) //nolint:errcheck // what is left in the temporary directory is no harm
	groups := plan(rows)
	if err := r.measure(ctx, groups); err != nil {
		return err
	}
	figures := make(map[*Row]figure)
	for _, g := range groups {
		for _, row := range g.rows {
			figures[row] = sum(g, row)
		}
	}
	all := results{machine: machine(cpu(), time.Now())}
	failed := false
	for _, row := range rows {
		all.figures = append(all.figures, figures[row])
		failed = failed || figures[row].failed != nil
	}
	switch {
	case write && !failed && pick != "":
		return all.update(r.root, allRows)
	case write && !failed:
		return all.save(r.root)
	}
	_, err = stdout.Write(all.table())
	if err == nil && failed {
		err = errBenchmarks
	}
	return err
}

func selected(rows []*Row, pick string) ([]*Row, error) {
	re, err := regexp.Compile(pick)
	if err != nil {
		return nil, fmt.Errorf("-only: %w", err)
	}
	var found []*Row
	for _, row := range rows {
		if re.MatchString(row.Package + " " + row.Benchmark) {
			found = append(found, row)
		}
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("-only %q matches no row", pick)
	}
	return found, nil
}

// cpu returns the processor's name where Linux tells it.
func cpu() string {
	data, err := os.ReadFile("/proc/cpuinfo")
	if err != nil {
		return "unknown CPU"
	}
	for line := range strings.Lines(string(data)) {
		if key, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(key) == "model name" {
			return strings.TrimSpace(value)
		}
	}
	return "unknown CPU"
}
