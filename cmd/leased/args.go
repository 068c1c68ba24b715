package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leased-io/leased/budget/spelling"
)

// noArguments is for commands that take flags only.
func noArguments(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	return tooMany(cmd, "no arguments", args[0])
}

// oneArgument is for commands that take one. The second word of their use says what it is.
func oneArgument(cmd *cobra.Command, args []string) error {
	what := strings.Fields(cmd.Use)[1]
	switch len(args) {
	case 0:
		return fmt.Errorf("%s is missing", what)
	case 1:
		return nil
	}
	return tooMany(cmd, "one argument, "+what, args[1])
}

// tooMany refuses an argument. A blank makes one of what belongs to the flag before.
func tooMany(cmd *cobra.Command, takes, arg string) error {
	return fmt.Errorf("%s takes %s, but got %q: is a flag or a comma missing before it?",
		cmd.CommandPath(), takes, arg)
}

// likelyFlag says more of a flag that there is not.
func likelyFlag(cmd *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return err
	}
	if before := cmd.Flags().Args(); cmd.HasSubCommands() && len(before) > 0 {
		if wrong := cmd.ValidateArgs(before); wrong != nil { // the command was misspelt, whose flag it is
			return wrong
		}
	}
	name := unknown.GetSpecifiedName()
	if strings.Trim(name, "0123456789") == "" {
		return fmt.Errorf("%w: a negative number is not allowed here", err)
	}
	var names, begin []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		names = append(names, f.Name)
		if strings.HasPrefix(f.Name, name) {
			begin = append(begin, f.Name)
		}
	})
	if name == "json" && cmd.Flags().Lookup("output") != nil {
		return fmt.Errorf("%w: did you mean --output json?", err)
	}
	meant := spelling.Nearest(name, names)
	if meant == "" && len(begin) == 1 {
		meant = begin[0]
	}
	if meant != "" {
		return fmt.Errorf("%w: did you mean --%s?", err, meant)
	}
	return err
}
