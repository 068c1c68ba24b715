package main

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leased-io/leased/budget"
)

// durationValue is a flag that takes what a period in a budget file may be, such as 1d.
type durationValue time.Duration

// durationFlag gives flags one that sets d, whose value is the default.
func durationFlag(flags *pflag.FlagSet, d *time.Duration, name, usage string) {
	flags.Var((*durationValue)(d), name, usage)
}

// Set, String and Type make durationValue a flag.
func (d *durationValue) Set(s string) error {
	value, err := time.ParseDuration(s) // which may be negative, or 0 without a unit
	if err != nil {
		if value, err = budget.ParsePer(s); err != nil {
			return err
		}
	}
	*d = durationValue(value)
	return nil
}

func (d *durationValue) String() string { return time.Duration(*d).String() }

// Type names the flag's values in help texts.
func (d *durationValue) Type() string { return "duration" }

// numberValue is a flag of a whole number that may be written as in a budget file: 30_000 or 1e6.
// By itself, pflag takes 010 for 8.
type numberValue struct{ pflag.Value }

// Set sets the flag.
func (n numberValue) Set(text string) error {
	number, err := budget.ParseAmount(text)
	switch {
	case err == nil:
		text = strconv.FormatInt(int64(number), 10)
	case !errors.Is(err, budget.ErrAmount):
		return err // it may mean two numbers
	}
	if n.Value.Set(text) != nil { // which knows 0x10, too
		return fmt.Errorf("want %w", budget.ErrAmount)
	}
	return nil
}

// readNumbers makes a numberValue of each flag of a whole number.
func readNumbers(cmd *cobra.Command) {
	for _, flags := range []*pflag.FlagSet{cmd.Flags(), cmd.PersistentFlags()} {
		flags.VisitAll(func(f *pflag.Flag) {
			if slices.Contains([]string{"int", "int64", "uint64"}, f.Value.Type()) {
				f.Value = numberValue{f.Value}
			}
		})
	}
	for _, sub := range cmd.Commands() {
		readNumbers(sub)
	}
}

// refuseEmpty refuses flags and arguments that are given but empty, as a shell writes a variable
// that is not set: --key "$KEY" must not stand for all keys. The flags of serve may be empty, since
// unit files and charts pass them all. A shell that completes a word passes an empty one.
func refuseEmpty(cmd *cobra.Command, args []string) error {
	const why = "is empty: is a shell variable unset? Give a value or omit it"
	if cmd.Name() == "serve" || strings.HasPrefix(cmd.Name(), "__") {
		return nil
	}
	for i, arg := range args {
		if arg == "" {
			return failf(exitUsage, "argument %d %s", i+1, why)
		}
	}
	var err error
	cmd.Flags().Visit(func(f *pflag.Flag) {
		empty := f.Value.Type() == "string" && f.Value.String() == ""
		if list, ok := f.Value.(interface{ GetSlice() []string }); ok {
			empty = len(list.GetSlice()) == 0
			for _, one := range list.GetSlice() {
				empty = empty || one == ""
			}
		}
		if empty && err == nil {
			err = failf(exitUsage, "--%s %s", f.Name, why)
		}
	})
	return err
}
