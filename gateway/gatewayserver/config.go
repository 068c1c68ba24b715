package gatewayserver

import (
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/gateway/gatewayconfig"
	"github.com/leased-io/leased/internal/browserguard"
)

// Config configures a Server. Its fields are the flags of 'leased gateway', whose help texts
// describe the values.
type Config struct {
	// Gateway has the logger, and the settings that need no parsing, such as MaxWait.
	Gateway gateway.Config
	// Server has the listeners and the access log. Only a file can set its VirtualKeys.
	gatewayconfig.Server
	// File is the path of the configuration file. If it is empty, ShortForm applies.
	File string
	ShortForm
	// Source names the budget settings of the file or the flags. If it is empty, the file's path does.
	Source string
	// IsSet reports whether the user has set a flag, such as "max-wait". Such a flag overrides the
	// file.
	IsSet func(flag string) bool

	Overshoot, AllowUnpriced string
	Prices, Profiles         string // paths; empty: none
	CountTokens              bool

	// SpendJournal is the path of the journal. If it is empty, the gateway takes a file in the
	// directory that SpendJournalDir returns. Start requires one of the two.
	SpendJournal    string
	SpendJournalDir func() (string, error)
	// Credentials identifies the credentials for the cluster: see journal.StartInDir.
	Credentials string

	StartTimeout, StopDelay, StopTimeout time.Duration
}

// New validates the settings and reads their files. It writes nothing and contacts no cluster. The
// error has a line for each problem.
func New(c Config) (*Server, error) {
	s := &Server{cfg: c, log: c.Gateway.Logger}
	var errs []error
	if n := c.Gateway.SpendAlertPercent; n < 0 || n > 100 {
		errs = append(errs, fmt.Errorf("--spend-alert-percent is %d: it must be in 0..100", n))
	}
	if err := browserguard.Origins(c.Gateway.AllowedOrigins).Validate(); err != nil {
		errs = append(errs, fmt.Errorf("--allow-origin %w", err))
	}
	if c.File != "" {
		errs = append(errs, s.loadFirstFile())
	} else {
		errs = append(errs, s.parseUpstream(), s.parseKeySettings())
	}
	if _, _, err := net.SplitHostPort(s.cfg.Listen); err != nil {
		errs = append(errs,
			fmt.Errorf("--listen is %q: want host:port, such as 127.0.0.1:8080", s.cfg.Listen))
	}
	names := [...]string{"start-timeout", "stop-delay", "stop-timeout"}
	for i, d := range [...]time.Duration{c.StartTimeout, c.StopDelay, c.StopTimeout} {
		if d < 0 {
			errs = append(errs, fmt.Errorf("--%s is %s: it must not be negative", names[i], d))
		}
	}
	if err := errors.Join(append(errs, s.checkListeners())...); err != nil {
		return nil, err
	}
	return s, nil
}

// GatewayConfig returns the configuration that New has loaded.
func (s *Server) GatewayConfig() gateway.Config {
	if s.file != nil {
		return s.file.cfg
	}
	return s.cfg.Gateway
}
