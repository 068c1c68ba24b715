package servecmd

import (
	"runtime"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leased-io/leased/agent"
	"github.com/leased-io/leased/agent/localagent"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/node/daemon"
)

// localMode makes "leased agent" the local agent of a state directory.
type localMode struct {
	stateDir    string
	idleTimeout time.Duration

	instance *localagent.Instance // nil for any other agent
	listener int                  // the index of the private listener
}

func (m *localMode) addFlags(flags *pflag.FlagSet) {
	flags.StringVar(&m.stateDir, "local-state-dir", "",
		"run as the local agent of this state `directory`: see 'leased local'")
	cli.DurationFlag(flags, &m.idleTimeout, "local-idle-timeout",
		"with --local-state-dir, exit after this long without use; 0 means never")
}

// runLocal is run for a local agent, which listens on TCP only where a flag asks for it.
func (f *agentFlags) runLocal(cmd *cobra.Command) (err error) {
	m := &f.local
	if m.stateDir == "" || m.idleTimeout < 0 {
		return cli.UsageErrorf("--local-idle-timeout is %s: it needs --local-state-dir, "+
			"and must not be negative", m.idleTimeout)
	}
	cfg := localagent.Config{Build: localagent.CurrentBuild(cmd.Root().Version),
		IdleTimeout: m.idleTimeout, Loopback: runtime.GOOS == "windows"}
	if cfg.Logger, err = f.Logger(cmd.ErrOrStderr()); err != nil {
		return err
	}
	if cfg.Dir, err = localagent.OpenDir(m.stateDir); err != nil {
		return localError(err)
	}
	if m.instance, err = localagent.Open(cmd.Context(), cfg); err != nil {
		return localError(err)
	}
	defer m.instance.Close()
	if !cmd.Flags().Changed("data-dir") {
		f.dataDir = m.instance.DataDir()
	}
	if !cmd.Flags().Changed("http-listen") {
		f.cfg.Listeners = f.cfg.Listeners[1:]
	}
	m.listener = len(f.cfg.Listeners)
	f.cfg.Listeners = append(f.cfg.Listeners, agent.Listener{Flag: "--local-state-dir",
		Address: m.instance.ListenAddress(), Kind: agent.HTTP, Middleware: m.instance.Middleware})
	return f.run(cmd)
}

// configure isolates the node of a local agent, as far as the flags allow.
func (m *localMode) configure(cmd *cobra.Command, cfg *daemon.Config) error {
	if m.instance == nil {
		return nil
	}
	cfg.Listen = localagent.Listen
	switch {
	case cfg.Node == nil || cfg.Node.TLSDir != "" || cmd.Flags().Changed("data-dir"):
		return nil
	case cmd.Flags().Changed("node-listen"):
		cfg.Node.Isolation = &node.Isolation{}
		return nil
	}
	return localError(m.instance.IsolateNode(cmd.Context(), cfg.Node))
}
