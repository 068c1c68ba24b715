package main

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leased-io/leased/budget/spelling"
	"github.com/leased-io/leased/cmd/leased/internal/display"
)

// endpointsEnv replaces the default of --endpoints. The environment is read only here.
const endpointsEnv = "LEASED_ENDPOINTS"

// tlsDirEnv replaces the default of --tls-dir, which all commands have that connect or listen.
const (
	tlsDirEnv   = "LEASED_TLS_DIR"
	tlsDirFlag  = "tls-dir"
	tlsDirUsage = "`directory` of ca.crt, tls.crt and tls.key (env " + tlsDirEnv + ")"
)

// run executes one command line and returns the exit code. Whatever went wrong is one line on
// the error stream.
func run(ctx context.Context, args []string, std streams) exitCode {
	started := false
	root := newRoot(os.Getenv(endpointsEnv))
	setDefault(root, tlsDirFlag, os.Getenv(tlsDirEnv))
	setDefault(root, tlsClusterFlag, os.Getenv(tlsClusterEnv))
	root.PersistentPreRunE = func(cmd *cobra.Command, args []string) error {
		started = true
		return refuseEmpty(cmd, args)
	}
	root.SetArgs(args)
	root.SetIn(std.in)
	root.SetOut(std.out)
	root.SetErr(std.err)
	cmd, err := root.ExecuteContextC(withToken(ctx, os.Getenv(tokenEnv)))
	switch {
	case err == nil:
		return exitOK
	case !started:
		// Flags and arguments are checked before a command starts: the error is cobra's.
		if cmd.Name() == "help" {
			cmd = cmd.Parent()
		}
		fmt.Fprintf(std.err, "leased: %s; see '%s --help'\n", display.OneLine(err), cmd.CommandPath())
		return exitUsage
	}
	code := codeOf(err)
	if code != exitUnread { // who has closed the output knows
		fmt.Fprintf(std.err, "leased: %s\n", display.OneLine(err))
	}
	return code
}

// setDefault gives a flag another default, in all commands that have it.
func setDefault(cmd *cobra.Command, name, value string) {
	for _, flags := range []*pflag.FlagSet{cmd.Flags(), cmd.PersistentFlags()} {
		if f := flags.Lookup(name); f != nil && value != "" {
			_ = f.Value.Set(value) // any text is right
			f.DefValue = value
		}
	}
	for _, sub := range cmd.Commands() {
		setDefault(sub, name, value)
	}
}

// unusedEnv returns the variables that are named as if they set a flag that was not given, and have
// no effect.
func unusedEnv(flags *pflag.FlagSet) (names []string) {
	flags.VisitAll(func(f *pflag.Flag) {
		name := "LEASED_" + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
		if name != tlsDirEnv && os.Getenv(name) != "" && !f.Changed {
			names = append(names, name)
		}
	})
	return names
}

// newRoot builds the command tree. endpoints is the default of --endpoints, comma-separated,
// or empty.
func newRoot(endpoints string) *cobra.Command {
	root := &cobra.Command{
		Use:   "leased",
		Short: "A distributed rate limiter built on Raft",
		Long: `leased is a distributed rate limiter built on Raft. The cluster holds global budgets
(requests, tokens) and grants short leases to limiters in your processes. Limiters admit requests
locally, and together they never admit more than the budget.

  leased demo                          run a demo cluster with traffic and a failover
  leased serve --bootstrap-expect 1    run a single-node cluster`,
		Args:               noCommand,
		SilenceErrors:      true,
		SilenceUsage:       true,
		DisableSuggestions: true,
		RunE:               func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
		Version:            buildVersion(),
	}
	root.SetVersionTemplate(versionLine())
	root.SetFlagErrorFunc(likelyFlag)
	gateway := newGateway(endpoints)
	gateway.AddCommand(newVirtualKey(endpoints))
	root.AddCommand(
		newServe(), newCert(), newDemo(), newBench(), newBudget(endpoints), newStatus(endpoints),
		newTop(endpoints), newDoctor(endpoints), newAudit(endpoints), newUsage(endpoints),
		newClusterCommand(endpoints), newTrace(), gateway, newVersion(),
		newReserve(endpoints), newSettle(endpoints), newAccess(endpoints),
		newAgent(endpoints), newThrottleKit(endpoints), newKey(endpoints),
		&cobra.Command{Use: "exit-codes", Short: "Exit codes", Long: exitHelp()},
		&cobra.Command{Use: "environment", Short: "Environment variables", Long: environmentHelp()},
	)
	readNumbers(root)
	root.InitDefaultHelpCmd()
	help, _, _ := root.Find([]string{"help"}) // it is there now
	help.Args = func(_ *cobra.Command, args []string) error {
		about, rest, err := root.Find(args)
		if err == nil && len(rest) > 0 && about.HasSubCommands() {
			err = about.ValidateArgs(rest) // or the help would be of what is above it
		}
		return err
	}
	return root
}

// noCommand refuses a command that there is not, and names the one that was meant.
func noCommand(cmd *cobra.Command, args []string) error {
	err := cobra.NoArgs(cmd, args)
	if err == nil {
		return nil
	}
	var names []string
	for _, sub := range cmd.Commands() {
		names = append(names, sub.Name())
	}
	if meant := spelling.Nearest(args[0], names); meant != "" {
		return fmt.Errorf("%w: did you mean %s?", err, meant)
	}
	return err
}

// group is a command that only holds others.
func group(use, short string, subs ...*cobra.Command) *cobra.Command {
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
			meant := ""
			if name := spelling.Nearest(args[0], names); name != "" {
				meant = "did you mean " + name + "? "
			}
			return fmt.Errorf("%s has no command %q: %savailable commands: %s",
				use, args[0], meant, strings.Join(names, ", "))
		}
		return fmt.Errorf("%s needs a command: %s", use, strings.Join(names, ", "))
	}
	// Without this, cobra prints the help of every call and calls that success.
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		about, _, err := cmd.Find(args[1:])
		if err != nil {
			return err
		}
		return about.Help()
	}
	cmd.AddCommand(subs...)
	return cmd
}
