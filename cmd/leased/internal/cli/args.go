package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leased-io/leased/internal/spelling"
)

// NoArgs validates the arguments of a command that takes only flags.
func NoArgs(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	return extraArgError(cmd, "no arguments", args[0])
}

// OneArg validates the arguments of a command that takes exactly one. The second word of cmd.Use
// names the argument.
func OneArg(cmd *cobra.Command, args []string) error {
	what := strings.Fields(cmd.Use)[1]
	switch len(args) {
	case 0:
		return RequireArgs(args, what)
	case 1:
		return nil
	}
	return extraArgError(cmd, "one argument, "+what, args[1])
}

// RequireArgs returns an error that names the missing arguments if there are fewer args than names.
func RequireArgs(args []string, names ...string) error {
	if len(args) >= len(names) {
		return nil
	}
	missing := names[len(args):]
	last := len(missing) - 1
	problem := missing[0] + " is missing"
	if last > 0 {
		problem = strings.Join(missing[:last], ", ") + " and " + missing[last] + " are missing"
	}
	if len(args) > 0 { // the user may have omitted an earlier argument instead
		problem += fmt.Sprintf(" after %s %q", names[len(args)-1], args[len(args)-1])
	}
	return errors.New(problem)
}

// MinArgs validates the arguments of a command that takes the required arguments and any
// number of others.
func MinArgs(required ...string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error { return RequireArgs(args, required...) }
}

// MaxArgs validates the arguments of a command that takes at most n, including the required ones.
func MaxArgs(n int, required ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > n {
			return extraArgError(cmd, fmt.Sprintf("at most %d arguments", n), args[n])
		}
		return RequireArgs(args, required...)
	}
}

// extraArgError reports an unexpected argument. The usual cause is a space in a flag's value.
func extraArgError(cmd *cobra.Command, takes, arg string) error {
	return fmt.Errorf("%s takes %s, but got %q: check for a missing flag or comma before it",
		cmd.CommandPath(), takes, arg)
}

// suggestFlag adds a suggestion to the error for an unknown flag.
func suggestFlag(cmd *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return err
	}
	if before := cmd.Flags().Args(); cmd.HasSubCommands() && len(before) > 0 {
		if argErr := cmd.ValidateArgs(before); argErr != nil { // the subcommand is misspelled
			return argErr
		}
	}
	name := unknown.GetSpecifiedName()
	if strings.Trim(name, "0123456789") == "" {
		return fmt.Errorf("%w: a negative number is not allowed here", err)
	}
	var names, prefixed []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		names = append(names, f.Name)
		if strings.HasPrefix(f.Name, name) {
			prefixed = append(prefixed, f.Name)
		}
	})
	if name == "json" && cmd.Flags().Lookup("output") != nil {
		return fmt.Errorf("%w: did you mean --output json?", err)
	}
	closest := spelling.Nearest(name, names)
	if closest == "" && len(prefixed) == 1 {
		closest = prefixed[0]
	}
	if closest != "" {
		return fmt.Errorf("%w: did you mean --%s?", err, closest)
	}
	return err
}

// suggestCommand rejects an unknown command and suggests the closest name.
func suggestCommand(cmd *cobra.Command, args []string) error {
	err := cobra.NoArgs(cmd, args)
	if err == nil {
		return nil
	}
	var names []string
	for _, sub := range cmd.Commands() {
		names = append(names, sub.Name())
	}
	if closest := spelling.Nearest(args[0], names); closest != "" {
		return fmt.Errorf("%w: did you mean %s?", err, closest)
	}
	return err
}
