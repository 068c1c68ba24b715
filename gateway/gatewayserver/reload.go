package gatewayserver

import (
	"context"
	"errors"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin/configsync"
	"github.com/leased-io/leased/gateway"
)

// activateTimeout bounds writing and reading the budgets of a configuration file.
const activateTimeout = 30 * time.Second

// outagePoll is how often a gateway that writes its budgets checks for an outage.
const outagePoll = 100 * time.Millisecond

// openFromFile creates the gateway of a configuration file.
func (s *Server) openFromFile(ctx context.Context) (*gateway.Gateway, error) {
	ctx, cancel := context.WithTimeout(ctx, activateTimeout)
	defer cancel()
	cfg, err := s.activateFile(ctx, s.file)
	if err != nil {
		return nil, err
	}
	g, err := gateway.Open(ctx, cfg)
	if errors.Is(err, gateway.ErrBudgetMismatch) {
		err = invalidf("%w", err)
	}
	return g, err
}

func (s *Server) reload(ctx context.Context) error {
	next, err := s.loadConfigFile()
	if err != nil {
		return err
	}
	if next.server != s.file.server {
		return errors.New("a change of listen, tls, metrics_listen, access_log or authentication " +
			"requires a restart")
	}
	ctx, cancel := context.WithTimeout(ctx, activateTimeout)
	defer cancel()
	cfg, err := s.activateFile(ctx, next)
	if err != nil {
		return err
	}
	return s.gateway.Reload(ctx, cfg)
}

// activateFile is prepareFile, but does without a remote cluster that is down if the file defines
// all budgets that it uses. They are then written in the background.
func (s *Server) activateFile(ctx context.Context, file *configFile) (gateway.Config, error) {
	c := s.cfg.Gateway.Client
	writing, cancel := context.WithCancel(ctx)
	defer cancel()
	if s.isRemote && len(file.undefinedBudgets()) == 0 {
		go cancelOnOutage(writing, c, cancel)
	}
	cfg, err := s.prepareFile(writing, file)
	switch {
	case err == nil:
	case ctx.Err() == nil && writing.Err() != nil:
		s.log.Warn("the cluster is down: the budgets of the file apply, and are written later")
	default:
		return cfg, err
	}
	cfg.Budgets = file.budgets.Budgets
	return cfg, c.Assume(file.budgets.Budgets, file.budgets.Keys)
}

// cancelOnOutage calls cancel once an outage has lasted for longer than an election, unless ctx
// ends first.
func cancelOnOutage(ctx context.Context, c *client.Client, cancel context.CancelFunc) {
	poll := time.NewTicker(outagePoll)
	defer poll.Stop()
	for c.Outage() < client.DefaultMaxInterruption {
		select {
		case <-poll.C:
		case <-ctx.Done():
			return
		}
	}
	cancel()
}

// prepareFile writes a file's budgets to the cluster, and returns its complete configuration.
func (s *Server) prepareFile(ctx context.Context, file *configFile) (gateway.Config, error) {
	cfg := file.cfg
	cfg.Client = s.cfg.Gateway.Client
	cfg.Registerer, cfg.AccessLog = s.cfg.Gateway.Registerer, s.cfg.Gateway.AccessLog
	// A budget that is missing or does not fit must fail before anything is written.
	for _, name := range file.undefinedBudgets() {
		status, err := cfg.Client.Admin().GetBudget(ctx, name, "")
		if errors.Is(err, client.ErrUnknownBudget) {
			return cfg, unknownBudget(name, "define it in the file that the field budgets names, "+
				"or create it with 'leased budget apply'")
		} else if err != nil {
			return cfg, err
		}
		if err := cfg.CheckLabels(name, status.Budget.KeyTemplate()); err != nil {
			return cfg, invalidf("%w", err)
		}
	}
	if len(file.budgets.Budgets) == 0 && s.budgetSync == nil {
		return cfg, nil
	}
	return cfg, s.storeBudgets(ctx, configsync.Version{Files: file.budgets})
}
