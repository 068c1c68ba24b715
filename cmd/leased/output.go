package main

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// format is how a command prints data: the value of --output.
type format string

const (
	formatText format = "text"
	formatJSON format = "json"
)

// Set, String and Type make format a flag.
func (f *format) Set(s string) error {
	switch format(s) {
	case formatText, formatJSON:
		*f = format(s)
		return nil
	}
	return fmt.Errorf("want text or json")
}

func (f *format) String() string { return string(*f) }

// Type names the flag's values in help texts.
func (f *format) Type() string { return "text|json" }

// addFlag gives cmd the --output flag.
func (f *format) addFlag(cmd *cobra.Command) {
	*f = formatText
	cmd.Flags().VarP(f, "output", "o", "output format")
	_ = cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(
		[]cobra.Completion{string(formatText), string(formatJSON)},
		cobra.ShellCompDirectiveNoFileComp))
}

// progress returns where cmd tells how far it is: standard output, unless that is for JSON alone.
func (f format) progress(cmd *cobra.Command) io.Writer {
	if f == formatJSON {
		return cmd.ErrOrStderr()
	}
	return cmd.OutOrStdout()
}

// printJSON writes v as indented JSON.
func printJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

// printLines writes each line.
func printLines(w io.Writer, lines ...string) error {
	for _, line := range lines {
		if _, err := fmt.Fprintln(w, line); err != nil {
			return err
		}
	}
	return nil
}

// oneLine folds an error's text into one line: joined errors become a list.
func oneLine(err error) string {
	text := strings.ReplaceAll(err.Error(), "leased: ", "") // of package client; a line has its own
	lines := strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == '\r' })
	for i := range lines {
		lines[i] = strings.TrimSpace(lines[i])
	}
	return visible(strings.Join(lines, "; "))
}

// counted returns a number of things in words, such as "1 budget" or "2 budgets".
func counted(n int, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return fmt.Sprintf("%d %ss", n, thing)
}
