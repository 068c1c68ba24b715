package servecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin/configsync"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/gateway"
)

// activateTimeout bounds writing and reading the budgets of a configuration file.
const activateTimeout = 30 * time.Second

// openFromFile creates the gateway of a configuration file.
func (f *gatewayFlags) openFromFile(ctx context.Context) (*gateway.Gateway, error) {
	ctx, cancel := context.WithTimeout(ctx, activateTimeout)
	defer cancel()
	cfg, err := f.activateFile(ctx, f.file)
	if err != nil {
		return nil, err
	}
	g, err := gateway.Open(ctx, cfg)
	if errors.Is(err, gateway.ErrBudgetMismatch) {
		err = cli.UsageErrorf("%w", err)
	}
	return g, err
}

// reloadAndReport reloads the configuration file. It prints a success and logs a failure.
func (f *gatewayFlags) reloadAndReport(ctx context.Context, out io.Writer) {
	if err := f.reload(ctx); err != nil {
		f.cfg.Logger.Error("reload failed: the previous configuration stays in use", "error", err)
		return
	}
	fmt.Fprintf(out, "leased: gateway has reloaded %s\n", f.configFile)
}

func (f *gatewayFlags) reload(ctx context.Context) error {
	next, err := f.loadConfigFile()
	if err != nil {
		return err
	}
	if next.server != f.file.server {
		return errors.New("a change of listen, tls, metrics_listen, access_log or authentication " +
			"requires a restart")
	}
	ctx, cancel := context.WithTimeout(ctx, activateTimeout)
	defer cancel()
	cfg, err := f.activateFile(ctx, next)
	if err != nil {
		return err
	}
	return f.gateway.Reload(ctx, cfg)
}

// prepareFile writes a file's budgets to the cluster, and returns its complete configuration.
func (f *gatewayFlags) prepareFile(ctx context.Context, file *gatewayFile) (gateway.Config, error) {
	cfg := file.cfg
	cfg.Client, cfg.Logger = f.cfg.Client, f.cfg.Logger
	cfg.Registerer, cfg.AccessLog = f.cfg.Registerer, f.cfg.AccessLog
	// A budget that is missing or does not fit must fail before anything is written.
	for _, name := range file.usedBudgets() {
		if _, defined := file.definition(name); defined {
			continue
		}
		status, err := cfg.Client.Admin().GetBudget(ctx, name, "")
		if errors.Is(err, client.ErrUnknownBudget) {
			return cfg, cli.Errorf(cli.ExitNotFound, "budget %q does not exist: define it in the file "+
				"that the field budgets names, or create it with 'leased budget apply'", name)
		} else if err != nil {
			return cfg, err
		}
		if err := cfg.CheckLabels(name, status.Budget.KeyTemplate()); err != nil {
			return cfg, cli.UsageErrorf("%w", err)
		}
	}
	if len(file.budgets.Budgets) == 0 && f.budgetSync == nil {
		return cfg, nil
	}
	return cfg, f.storeBudgets(ctx, configsync.Version{Files: file.budgets})
}
