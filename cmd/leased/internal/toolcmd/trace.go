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
	"slices"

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

func newCheck() *cobra.Command {
	var (
		output   cli.Format
		htmlPath string
		opts     twin.Options
	)
	cmd := &cobra.Command{
		Use:   "check PATH...",
		Short: "Check a recorded run against the specification",
		Long: `Check the trace of one run against the specification. Each PATH is a trace file, or a
directory of *.jsonl and *.jsonl.zst files. Pass the files of all nodes and all client processes
together: missing events cannot be verified.

The exit code is the result: 0 valid, 1 violation, 3 unknown, 2 if the input is not a trace.
--html also writes a self-contained HTML report, whatever the result.`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			files, err := traceFiles(args)
			if err != nil {
				return cli.UsageErrorf("%w", err)
			}
			html, err := cli.CreateHTMLFile(htmlPath)
			if err != nil {
				return err
			}
			defer html.Discard()
			report, checkErr := checkTrace(html, files, opts)
			if report == nil {
				return cli.UsageErrorf("%w", checkErr)
			}
			if output == cli.FormatJSON {
				err = report.WriteJSON(cmd.OutOrStdout())
			} else {
				err = report.WriteText(display.EscapeWriter{Writer: cmd.OutOrStdout()})
			}
			// The verdict comes first, because it decides the exit code.
			return errors.Join(verdictError(report), checkErr, err)
		},
	}
	opts.Slack = twin.DefaultSlack
	cli.DurationFlag(cmd.Flags(), &opts.Slack, "slack",
		"tolerance between two clock readings of one instant")
	cmd.Flags().StringVar(&htmlPath, "html", "", "also write an HTML report of the run to this `file`")
	output.AddFlag(cmd)
	return cmd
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
