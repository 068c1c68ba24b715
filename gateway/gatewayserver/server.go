// Package gatewayserver runs a gateway as a server under package daemon. It owns what package
// gateway leaves to its caller: the configuration file and its reloads, the credentials, the
// budgets in the cluster, the listeners, the access log and the spend journal.
//
// New validates all settings and files before Start opens a listener or a data directory. A failed
// reload keeps the previous configuration. Messages name the flags of 'leased gateway'.
//
// The Go API of this package may change in any release.
package gatewayserver

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/journal"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/node/daemon"
)

// Server is one gateway with its listeners.
type Server struct {
	cfg  Config // with the file's server settings, and the short form parsed into Gateway
	log  *slog.Logger
	file *configFile // the version at the start; nil in the short form
	tls  *tls.Config // nil: plaintext

	// These are set by Start.
	isRemote   bool // the cluster is not an embedded node
	daemon     *daemon.Daemon
	gateway    *gateway.Gateway
	budgetSync *budgetSync          // nil until the gateway has written budgets
	registry   *prometheus.Registry // nil: no metrics
	logFile    *daemon.LogFile      // nil unless the access log is a file
	reloader   *daemon.Reloader     // nil in the short form
}

// Start runs the gateway in a daemon, and returns once it accepts requests. d selects the cluster,
// and must have a client. The first front end is the listener for callers. stdout takes the access
// log if the settings say so. Unless Start fails, the caller must call Wait.
//
// The error matches client.ErrInvalid if the settings are at fault, and client.ErrUnknownBudget if
// a budget does not exist.
func (s *Server) Start(
	ctx context.Context, d daemon.Config, stdout io.Writer,
) (_ *daemon.Daemon, err error) {
	if err := s.openAccessLog(stdout); err != nil {
		return nil, invalidf("access log: %w", err)
	}
	if s.file != nil {
		s.reloader = daemon.NewReloader()
	}
	s.isRemote = d.Node == nil
	d.Open, d.Frontends = s.open, s.frontends()
	d.DrainDelay, d.DrainTimeout = s.cfg.StopDelay, s.cfg.StopTimeout
	if s.daemon, err = daemon.Start(ctx, d); err != nil {
		s.close()
	}
	return s.daemon, err
}

// Wait serves until ctx is cancelled, and then lets in-flight requests finish. On SIGHUP it reloads
// the configuration file, and calls reloaded or logs the failure.
func (s *Server) Wait(ctx context.Context, reloaded func()) error {
	defer s.close()
	var reloads sync.WaitGroup
	defer reloads.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	reload := func(bool) {
		if err := s.reload(ctx); err != nil {
			s.log.Error("reload failed: the previous configuration stays in use", "error", err)
			return
		}
		reloaded()
	}
	if s.reloader != nil {
		reloads.Go(func() { s.reloader.Run(ctx.Done(), 0, reload) })
	}
	return s.daemon.Wait(ctx)
}

// close releases what has to outlive the daemon.
func (s *Server) close() {
	if s.reloader != nil {
		s.reloader.Close()
	}
	if s.logFile != nil {
		_ = s.logFile.Close() // failed writes have been logged
	}
}

// open starts the spend journal. The daemon calls stop after the last request and before it closes
// the client, so that the gateway's limiters can return their credits.
func (s *Server) open(
	_ context.Context, _ *daemon.Daemon, c *client.Client,
) (stop func(context.Context) error, err error) {
	j, err := s.startJournal(c)
	if j == nil {
		return s.closeGateway, err
	}
	return func(ctx context.Context) error {
		return errors.Join(s.closeGateway(ctx), j.Close(ctx))
	}, nil
}

// startJournal returns nil if the gateway runs without a journal. Only a file that the user has
// named can fail the start.
func (s *Server) startJournal(c *client.Client) (j *journal.Journal, err error) {
	if s.cfg.SpendJournal != "" {
		if j, err = journal.Start(s.cfg.SpendJournal, c, s.log); err != nil {
			return nil, fmt.Errorf("--spend-journal: %w", err)
		}
		return j, nil
	}
	dir, err := s.cfg.SpendJournalDir()
	if err == nil {
		j, err = journal.StartInDir(dir, s.cfg.Credentials, c, s.log)
	}
	if err != nil {
		s.log.Warn("the gateway has no spend journal, so a restart during an outage loses spend: "+
			"set LEASED_STATE_DIR to a writable directory, or use --spend-journal", "error", err)
	}
	return j, nil
}

// openGateway writes the budgets and creates the gateway.
func (s *Server) openGateway(ctx context.Context, c *client.Client) error {
	s.cfg.Gateway.Client = c
	open := s.openShortForm
	if s.file != nil {
		open = s.openFromFile
	}
	return retryStart(ctx, s.cfg.StartTimeout, s.log, func() (err error) {
		s.gateway, err = open(ctx)
		return err
	})
}

func (s *Server) closeGateway(ctx context.Context) error {
	s.budgetSync.close()
	if s.gateway == nil {
		return nil
	}
	return s.gateway.Close(ctx)
}
