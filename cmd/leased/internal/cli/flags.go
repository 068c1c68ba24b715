package cli

import (
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/node/daemon"
)

// durationValue is a flag value that accepts the periods of budget files, such as 1d.
type durationValue time.Duration

// DurationFlag registers a duration flag that sets d. The current value of d is the default.
func DurationFlag(flags *pflag.FlagSet, d *time.Duration, name, usage string) {
	flags.Var((*durationValue)(d), name, usage)
}

// Set implements pflag.Value.
func (d *durationValue) Set(s string) error {
	value, err := time.ParseDuration(s) // this also accepts negative values, and 0 without a unit
	if err != nil {
		if value, err = budgetfile.ParsePer(s); err != nil {
			return durationError(err)
		}
	}
	*d = durationValue(value)
	return nil
}

// durationError rewords an error of budget.ParsePer for a flag, which has no field align.
func durationError(err error) error {
	hint, found := strings.CutPrefix(err.Error(), budget.ErrPer.Error()+": ")
	if !found || strings.Contains(hint, "align") {
		hint = "want a duration with its unit, such as 30s, 1h30m or 1d"
	}
	return errors.New(hint)
}

func (d *durationValue) String() string { return budget.FormatPer(time.Duration(*d)) }

// Type implements pflag.Value.
func (d *durationValue) Type() string { return "duration" }

// integerValue is an integer flag that accepts the syntax of budget files, such as 30_000 or 1e6.
// It rejects 010, which pflag would parse as octal.
type integerValue struct{ pflag.Value }

// Set implements pflag.Value.
func (n integerValue) Set(text string) error {
	number, err := budgetfile.ParseAmount(text)
	switch {
	case err == nil:
		text = strconv.FormatInt(int64(number), 10)
	case !errors.Is(err, budgetfile.ErrAmount):
		return err // the text is ambiguous
	}
	if n.Value.Set(text) != nil { // pflag also accepts 0x10
		return fmt.Errorf("want %w", budgetfile.ErrAmount)
	}
	return nil
}

// wrapIntegerFlags wraps each integer flag of cmd and its descendants in an integerValue.
func wrapIntegerFlags(cmd *cobra.Command) {
	for _, flags := range []*pflag.FlagSet{cmd.Flags(), cmd.PersistentFlags()} {
		flags.VisitAll(func(f *pflag.Flag) {
			if slices.Contains([]string{"int", "int64", "uint64"}, f.Value.Type()) {
				f.Value = integerValue{f.Value}
			}
		})
	}
	for _, sub := range cmd.Commands() {
		wrapIntegerFlags(sub)
	}
}

// rejectEmptyValues rejects empty flags and arguments, which usually come from an unset shell
// variable: --key "$KEY" must not select all keys. The flags of serve may be empty, because unit
// files and charts pass all of them. Shell completion also passes an empty argument.
func rejectEmptyValues(cmd *cobra.Command, args []string) error {
	const why = "is empty: is a shell variable unset? Give a value or omit it"
	if cmd.Name() == "serve" || strings.HasPrefix(cmd.Name(), "__") {
		return nil
	}
	for i, arg := range args {
		if arg == "" {
			return UsageErrorf("argument %d %s", i+1, why)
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
			err = UsageErrorf("--%s %s", f.Name, why)
		}
	})
	return err
}

// LabelFlag is the value of the repeatable flag --label NAME=VALUE.
type LabelFlag map[string]string

// labelSeparator matches what looks like the start of another label inside a value.
var labelSeparator = regexp.MustCompile(`,[a-z][a-z0-9_]*=`)

// Type implements pflag.Value.
func (l LabelFlag) Type() string { return "name=value" }

// String implements pflag.Value.
func (l LabelFlag) String() string { return "" }

// Set implements pflag.Value.
func (l LabelFlag) Set(text string) error {
	name, value, ok := strings.Cut(text, "=")
	if _, twice := l[name]; !ok || name == "" || value == "" || twice {
		return errors.New("want NAME=VALUE, with each name at most once")
	}
	if at := labelSeparator.FindStringIndex(value); at != nil {
		return fmt.Errorf("ambiguous, could be one label or several: repeat "+
			"--label for %q", value[at[0]+1:])
	}
	l[name] = value
	return nil
}

// CheckListenAddress returns a usage error unless a flag's address is host:port or unix:PATH.
func CheckListenAddress(flag, address string) error {
	if path, ok := daemon.SocketPath(address); ok && path != "" {
		return nil
	} else if _, _, err := net.SplitHostPort(address); err != nil || ok {
		return UsageErrorf("%s is %q: want host:port or unix:PATH", flag, address)
	}
	return nil
}
