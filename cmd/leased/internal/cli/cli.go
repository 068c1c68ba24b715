// Package cli runs a leased command line, and provides what several command groups share.
//
// It owns the exit codes, the connection, log and output flags, the environment variables that set
// their defaults, and the messages for invalid usage. It defines no command.
//
// A command writes its result to standard output and returns an error instead of printing it. Run
// prints a line for each problem, and maps the error to an exit code, whose number never changes.
//
// Package main calls Run. The command groups (budgetcmd, accesscmd, clustercmd, devcmd, servecmd
// and toolcmd) build their commands from the rest.
package cli

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/spelling"
)

// Environment variables that Run reads.
const (
	EndpointsEnv  = "LEASED_ENDPOINTS"   // the default of --endpoints
	TLSDirEnv     = "LEASED_TLS_DIR"     // the default of --tls-dir
	TLSClusterEnv = "LEASED_TLS_CLUSTER" // the default of --tls-cluster
	TokenEnv      = "LEASED_TOKEN"       // the access token, unless --token-file is set
	InsecureEnv   = "LEASED_INSECURE"    // the default of --insecure
)

// InsecureFlag lets a server listen beyond loopback without authentication.
const InsecureFlag = "insecure"

// EnvVar documents an environment variable. It is an alias so that tables can omit field names.
type EnvVar = struct{ Name, Meaning string }

// Run executes one command line and returns its exit code. It prints an error to
// std.Err. newRoot builds the command tree, given the comma-separated default of --endpoints.
func Run(
	ctx context.Context, newRoot func(endpoints string) *cobra.Command, args []string, std Streams,
) ExitCode {
	started := false
	root := newRoot(os.Getenv(EndpointsEnv))
	setDefault(root, TLSDirFlag, os.Getenv(TLSDirEnv))
	setDefault(root, tlsClusterFlag, os.Getenv(TLSClusterEnv))
	setDefault(root, InsecureFlag, os.Getenv(InsecureEnv))
	root.PersistentPreRunE = func(cmd *cobra.Command, args []string) error {
		started = true
		if f := cmd.Flags().Lookup(InsecureFlag); f != nil {
			if _, err := strconv.ParseBool(f.DefValue); err != nil {
				return UsageErrorf("%s is %q: want true or false", InsecureEnv, f.DefValue)
			}
		}
		return rejectEmptyValues(cmd, args)
	}
	root.SetArgs(args)
	root.SetIn(std.In)
	root.SetOut(std.Out)
	root.SetErr(std.Err)
	cmd, err := root.ExecuteContextC(context.WithValue(ctx, tokenKey{}, os.Getenv(TokenEnv)))
	switch {
	case err == nil:
		return ExitOK
	case !started:
		// Cobra rejected the flags or arguments before it started the command.
		if cmd.Name() == "help" {
			cmd = cmd.Parent()
		}
		fmt.Fprintf(std.Err, "leased: %s; see '%s --help'\n", display.OneLine(err), cmd.CommandPath())
		return ExitUsage
	}
	code := ExitCodeOf(err)
	if code != ExitBrokenPipe { // Unix programs exit silently after a broken pipe
		for _, line := range display.ErrorLines(err) {
			fmt.Fprintf(std.Err, "leased: %s\n", line)
		}
	}
	return code
}

// setDefault overrides the default of a flag in cmd and its descendants, unless value is empty.
func setDefault(cmd *cobra.Command, name, value string) {
	for _, flags := range []*pflag.FlagSet{cmd.Flags(), cmd.PersistentFlags()} {
		if f := flags.Lookup(name); f != nil && value != "" {
			_ = f.Value.Set(value) // strings are always valid, and Run checks the one boolean
			f.DefValue = value
		}
	}
	for _, sub := range cmd.Commands() {
		setDefault(sub, name, value)
	}
}

// NewRoot returns the "leased" command with the given subcommands, which must be complete: flags
// that are added later do not get the integer syntax of budget files.
func NewRoot(commands ...*cobra.Command) *cobra.Command {
	root := &cobra.Command{
		Use:                "leased",
		Args:               suggestCommand,
		SilenceErrors:      true,
		SilenceUsage:       true,
		DisableSuggestions: true,
		RunE:               func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SetFlagErrorFunc(suggestFlag)
	root.AddCommand(commands...)
	wrapIntegerFlags(root)
	root.InitDefaultHelpCmd()
	help, _, _ := root.Find([]string{"help"}) // InitDefaultHelpCmd has added it
	help.Args = func(_ *cobra.Command, args []string) error {
		topic, rest, err := root.Find(args)
		if err == nil && len(rest) > 0 && topic.HasSubCommands() {
			err = topic.ValidateArgs(rest) // otherwise cobra prints the parent's help
		}
		return err
	}
	return root
}

// Group returns a command that only holds subcommands.
func Group(use, short string, subs ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short}
	names := make([]string, len(subs))
	for i, sub := range subs {
		names[i] = sub.Name()
	}
	cmd.Args = func(_ *cobra.Command, args []string) error {
		if len(args) > 0 && args[0] == "help" {
			return nil
		}
		if len(args) > 0 {
			hint := ""
			if name := spelling.Nearest(args[0], names); name != "" {
				hint = "did you mean " + name + "? "
			}
			return fmt.Errorf("%s has no command %q: %savailable commands: %s",
				use, args[0], hint, strings.Join(names, ", "))
		}
		return fmt.Errorf("%s needs a command: %s", use, strings.Join(names, ", "))
	}
	// Without RunE, cobra prints the help and succeeds for any arguments.
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		topic, _, err := cmd.Find(args[1:])
		if err != nil {
			return err
		}
		return topic.Help()
	}
	cmd.AddCommand(subs...)
	return cmd
}
