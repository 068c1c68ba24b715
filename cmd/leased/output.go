package main

import (
	"encoding/json"
	"fmt"
	"io"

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
