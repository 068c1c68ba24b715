package budgetcmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
)

// confirmation holds the flags of a command that can deny callers or erase settings.
type confirmation struct{ dryRun, yes bool }

// isTerminal is display.IsTerminal, except in tests.
var isTerminal = display.IsTerminal

func (c *confirmation) addFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.dryRun, "dry-run", false, "show the changes without applying them")
	c.addYesFlag(cmd)
}

func (c *confirmation) addYesFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&c.yes, "yes", "y", false,
		"do not prompt before removals, or changes that deny requests")
}

// prompts reports whether the command asks before a harmful change.
func (c *confirmation) prompts(cmd *cobra.Command) bool {
	return !c.dryRun && !c.yes && isTerminal(cmd.InOrStdin()) && isTerminal(cmd.ErrOrStderr())
}

// confirm prints the warnings about a change and, on a terminal, asks whether to continue. Callers
// keep it outside of the timeout, which is for the cluster's responses.
func (c *confirmation) confirm(cmd *cobra.Command, warnings []string) error {
	if err := cli.PrintLines(cmd.ErrOrStderr(), warnings...); err != nil ||
		len(warnings) == 0 || !c.prompts(cmd) {
		return err
	}
	fmt.Fprint(cmd.ErrOrStderr(), "apply it? [y/N] ")
	answer, err := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
	if err != nil || !strings.HasPrefix(strings.ToLower(strings.TrimSpace(answer)), "y") {
		return cli.UsageErrorf("nothing was applied")
	}
	return nil
}

// previewer returns the warnings about a change, and changes nothing.
type previewer func(ctx context.Context, c *client.Client, resetTimeout func()) ([]string, error)

// preview confirms a change whose warnings take further requests. It makes them only for a dry run
// or a prompt, so scripts need no further permission.
func (c *confirmation) preview(cmd *cobra.Command, target *cli.Target, warn previewer) error {
	if !c.dryRun && !c.prompts(cmd) {
		return nil
	}
	var warnings []string
	err := target.CallBatch(cmd.Context(),
		func(ctx context.Context, cl *client.Client, resetTimeout func()) (err error) {
			warnings, err = warn(ctx, cl, resetTimeout)
			return err
		})
	// A client that may make the change need not be allowed to read all that it affects.
	_, unplanned := errors.AsType[plan.FileError](err)
	if err != nil && !c.dryRun && (unplanned || cli.ExitCodeOf(err) == cli.ExitNotAllowed) {
		warnings, err = []string{"the effects of the change are not known: " + err.Error()}, nil
	}
	if err != nil {
		return err
	}
	return c.confirm(cmd, warnings)
}

// printDryRun prints the last line of a dry run.
func printDryRun(cmd *cobra.Command, name, outcome string) error {
	return cli.PrintLines(cmd.OutOrStdout(),
		fmt.Sprintf("budget %s: would be %s; nothing was applied", name, outcome))
}
