package servecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/agent/localagent"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
)

const (
	idleTimeoutEnv     = "LEASED_LOCAL_IDLE_TIMEOUT"
	defaultIdleTimeout = "10m"
	// localTimeout covers the shutdown of one agent and the start of the next on a busy host.
	localTimeout = 30 * time.Second
)

// LocalEnvVars are the environment variables of "leased local".
var LocalEnvVars = []cli.EnvVar{
	{localagent.StateDirEnv,
		"The absolute path of the state directory of the local agent, admin tokens and spend journals."},
	{idleTimeoutEnv, "How long a new local agent runs without use. The default is 10m."},
	{"XDG_STATE_HOME", "Without LEASED_STATE_DIR, the local agent uses its subdirectory leased."},
	{"HOME", "Without XDG_STATE_HOME, the local agent uses its subdirectory .local/state/leased."},
	{"LOCALAPPDATA", "On Windows, the default of XDG_STATE_HOME."},
}

type localFlags struct {
	stateDir string
	output   cli.Format
}

// NewLocal returns the "local" command.
func NewLocal() *cobra.Command {
	var f localFlags
	start := f.command("start", "Start or join the local agent, and print its status", f.start)
	status := f.command("status", "Print the addresses and files of the local agent", f.status)
	stop := f.command("stop", "Stop the local agent, and keep its counts",
		func(ctx context.Context, _ *cobra.Command, d localagent.Dir) error {
			return localError(localagent.Stop(ctx, d))
		})
	f.output.AddFlag(start)
	f.output.AddFlag(status)
	cmd := cli.Group("local", "Manage the agent of Client.local()", start, status, stop)
	cmd.Long = `Manage the local agent, which Client.local() of the Python and TypeScript clients
starts on demand. Its limits apply to one user on one host. It listens on a private socket, keeps
its counts in the user's state directory, and exits when it is idle.`
	cmd.PersistentFlags().StringVar(&f.stateDir, "state-dir", "",
		"state `directory` (env "+localagent.StateDirEnv+"; default: ~/.local/state/leased)")
	return cmd
}

func (f *localFlags) command(
	use, short string, run func(context.Context, *cobra.Command, localagent.Dir) error,
) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Args: cli.NoArgs, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if f.stateDir == "" {
				f.stateDir, err = localagent.DefaultStateDir(os.Getenv)
			} else {
				f.stateDir, err = filepath.Abs(f.stateDir)
			}
			if err != nil {
				return cli.UsageErrorf("%w", err)
			}
			d, err := localagent.OpenDir(f.stateDir)
			if err != nil {
				return localError(err)
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), localTimeout)
			defer cancel()
			return run(ctx, cmd, d)
		},
	}
}

func (f *localFlags) start(ctx context.Context, cmd *cobra.Command, d localagent.Dir) error {
	text := cmp.Or(os.Getenv(idleTimeoutEnv), defaultIdleTimeout)
	idle, err := time.ParseDuration(text)
	if err != nil || idle < time.Second {
		return cli.UsageErrorf("%s is %q: want a duration of at least 1s", idleTimeoutEnv, text)
	}
	binary, err := os.Executable()
	if err != nil {
		return localError(err)
	}
	s, err := localagent.Start(ctx, d, localagent.CurrentBuild(cmd.Root().Version), []string{
		binary, "agent", "--local-state-dir", f.stateDir, "--local-idle-timeout", idle.String()})
	if err != nil {
		return localError(err)
	}
	return f.print(cmd, s)
}

func (f *localFlags) status(ctx context.Context, cmd *cobra.Command, d localagent.Dir) error {
	s, err := localagent.Query(ctx, d)
	if err != nil {
		return localError(err)
	}
	return f.print(cmd, s)
}

func (f *localFlags) print(cmd *cobra.Command, s localagent.Status) error {
	if f.output == cli.FormatJSON {
		return cli.PrintJSON(cmd.OutOrStdout(), s)
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(),
		"pid       %d\nversion   %s\nurl       %s\nendpoint  %s\nlog       %s\n",
		s.PID, s.Version, s.URL, s.Endpoint, s.Log)
	return err
}

// localError adds the exit code to an error of package localagent, which may be nil.
func localError(err error) error {
	switch {
	case err == nil || errors.Is(err, context.Canceled):
		return err
	case errors.Is(err, localagent.ErrNotRunning):
		return cli.Errorf(cli.ExitUnavailable, "%w", err)
	}
	return cli.Errorf(cli.ExitFailed, "%w", err)
}
