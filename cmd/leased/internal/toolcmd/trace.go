// Package toolcmd implements the commands demo, bench and trace.
//
// It owns their flags, their output and the HTML report file; packages demo, bench and twin do the
// work. The verdict of a trace check decides the exit code even if writing a report fails, and an
// HTML report replaces an existing file only when it is complete.
//
// Package main adds the commands to its tree.
package toolcmd

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

// NewTrace returns "leased trace".
func NewTrace() *cobra.Command {
	return cli.Group("trace", "Work with recorded traces", newCheck())
}

// checkCommand holds the flags of "leased trace check".
type checkCommand struct {
	opts      twin.Options
	from, to  string
	successor []string
	htmlPath  string
	named     accountFilter
	verbose   bool
	output    cli.Format
}

func newCheck() *cobra.Command {
	c := &checkCommand{opts: twin.Options{Slack: twin.DefaultSlack}}
	cmd := &cobra.Command{
		Use:   "check PATH...",
		Short: "Check a recorded run against the specification",
		Long: `Check the trace of one run against the specification. Each PATH is a trace file, or a
directory of *.jsonl files, which may be compressed. Pass the files of all nodes and all clients
together: missing events cannot be verified.

--from and --to select a period. Each takes a time in UTC, a day, a month, or an age such as 24h.
Every recorded admission of the period must be checked. The report gives that period, its limits,
and anything that no file records or that was outside the bound.

The exit code is the result: 0 valid, 1 violation, 3 unknown, 2 if the input is not a trace.

--html also writes a self-contained HTML report, whatever the result. It charts the busiest
accounts, and those that --budget and --key name. With both flags, an account must match both.`,
		Example: `  leased trace check trace
  leased trace check nodes clients --from 2026-03-14T12:00 --to 2026-03-14T18:00
  leased trace check trace --html report.html --budget users --key ann --key bob`,
		Args: cli.MinArgs("PATH"),
		RunE: c.run,
	}
	flags := cmd.Flags()
	flags.StringVar(&c.from, "from", "", "the start `time` (default all that is kept)")
	flags.StringVar(&c.to, "to", "", "the end `time`")
	cli.AddTimeRangeAliases(flags)
	flags.StringArrayVar(&c.successor, "successor", nil,
		"`path` of the node files of a cluster restored from this one")
	cli.DurationFlag(flags, &c.opts.Slack, "slack",
		"tolerance between two clock readings of one instant")
	flags.StringVar(&c.htmlPath, "html", "", "also write an HTML report of the run to this `file`")
	flags.StringArrayVar(&c.named.budgets, "budget", nil,
		"with --html, also chart the budget of this `name`; repeatable")
	flags.StringArrayVar(&c.named.keys, "key", nil,
		"with --html, also chart the accounts of this `key`; repeatable")
	flags.BoolVar(&c.verbose, "verbose", false,
		"also print the totals, and all limits and their changes")
	c.output.AddFlag(cmd)
	return cmd
}

func (c *checkCommand) run(cmd *cobra.Command, args []string) error {
	if err := c.parsePeriod(time.Now()); err != nil {
		return err
	}
	if c.named.isSet() && c.htmlPath == "" {
		return cli.UsageErrorf(
			"--budget and --key select the charts of the HTML report: add --html FILE")
	}
	files, err := traceFiles(args)
	if err != nil {
		return cli.UsageErrorf("%w", err)
	}
	if c.opts.Successor, err = traceFiles(c.successor); err != nil {
		return cli.UsageErrorf("--successor: %w", err)
	}
	html, err := cli.CreateHTMLFile(c.htmlPath)
	if err != nil {
		return err
	}
	defer html.Discard()
	stopProgress := showCheckProgress(cmd.ErrOrStderr(), &c.opts)
	report, checkErr := checkTrace(html, files, c.opts, c.named)
	stopProgress()
	if report == nil {
		return cli.UsageErrorf("%w", checkErr)
	}
	for _, warning := range c.named.warnings(report.Charts) {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning:", warning)
	}
	// The verdict comes first, because it decides the exit code.
	return errors.Join(verdictError(report), checkErr, c.print(cmd.OutOrStdout(), report))
}

func (c *checkCommand) parsePeriod(now time.Time) (err error) {
	if c.opts.From, err = cli.ParseTime("--from", c.from, now); err != nil {
		return err
	}
	if c.opts.To, err = cli.ParseTime("--to", c.to, now); err != nil {
		return err
	}
	if c.to != "" && !c.opts.From.Before(c.opts.To) {
		return cli.UsageErrorf("--from is %q: it must be before --to, %q", c.from, c.to)
	}
	return nil
}

func (c *checkCommand) print(w io.Writer, report *twin.Report) error {
	if c.output == cli.FormatJSON {
		return report.WriteJSON(w)
	}
	w = display.EscapeWriter{Writer: w}
	if err := report.WriteText(w); err != nil || !c.verbose {
		return err
	}
	return report.WriteDetails(w)
}

// traceFiles expands paths to a sorted list of distinct trace files.
func traceFiles(paths []string) ([]string, error) {
	var files []string
	for _, path := range paths {
		found, err := trace.Files(path)
		if err != nil {
			return nil, err
		}
		files = append(files, found...)
	}
	slices.Sort(files)
	return slices.Compact(files), nil
}

// verdictError returns the error, with its exit code, for a report whose verdict is not valid.
func verdictError(report *twin.Report) error {
	switch report.Verdict {
	case twin.Valid:
		return nil
	case twin.Invalid:
		return cli.Errorf(cli.ExitViolation, "the trace violates %w", report.Violation)
	}
	return cli.Errorf(cli.ExitUnknown,
		"the trace check is inconclusive: the report lists what is missing")
}
