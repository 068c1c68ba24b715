package gatewayserver

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/tokens"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/gateway/gatewayconfig"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/spelling"
	"github.com/leased-io/leased/internal/textfile"
)

// providerSource returns a provider by name.
type providerSource func(name string) (*dialect.Provider, error)

// loadMetering sets the overshoot mode and the prices, and returns the providers. Deployments share
// a provider, so that a request body that was parsed for one is valid for all of them.
func (s *Server) loadMetering(
	cfg *gateway.Config, file *gatewayconfig.File,
) (_ providerSource, err error) {
	cfg.Overshoot, err = llm.ParseOvershoot(cmp.Or(s.cfg.Overshoot, file.Overshoot, "bounded"))
	if err != nil {
		return nil, fmt.Errorf("--overshoot: %w", err)
	}
	if err := s.loadPrices(cfg, file); err != nil {
		return nil, fmt.Errorf("prices: %w", err)
	}
	var profiles dialect.Profiles
	if path := cmp.Or(s.cfg.Profiles, file.Profiles); path != "" {
		data, err := textfile.Read(path, os.Stdin, budgetfile.MaxFileBytes+1)
		if err == nil {
			profiles, err = dialect.LoadProfiles(bytes.NewReader(data))
		}
		if err != nil {
			return nil, fmt.Errorf("profiles: %s: %w", path, err)
		}
	}
	loaded := map[string]*dialect.Provider{}
	return func(name string) (*dialect.Provider, error) {
		if loaded[name] != nil {
			return loaded[name], nil
		}
		p, err := profiles.Named(name)
		if nearest := spelling.Nearest(name, profiles.Names()); err != nil && nearest != "" {
			err = fmt.Errorf("did you mean %s? %w", nearest, err)
		}
		if loaded[name] = p; err == nil && s.cfg.CountTokens {
			p.Count = tokens.Count
			tokens.Count("") // so that no request waits for the vocabulary
		}
		return p, err
	}, nil
}

// loadPrices sets the prices, if there is a price file.
func (s *Server) loadPrices(cfg *gateway.Config, file *gatewayconfig.File) (err error) {
	path, allowed := cmp.Or(s.cfg.Prices, file.Prices), file.AllowUnpriced
	if s.cfg.IsSet("allow-unpriced") {
		allowed = strings.FieldsFunc(s.cfg.AllowUnpriced,
			func(c rune) bool { return c == ',' || c == ' ' })
	}
	if path != "" {
		cfg.Prices, err = llm.LoadPrices(path, allowed...)
	} else if len(allowed) > 0 {
		err = errors.New("--allow-unpriced and allow_unpriced require a price file")
	}
	return err
}

// CheckPrices reports the missing prices. A routed model without a price is an error if the files
// show that a budget in dollars applies to all requests. The rest are warnings.
func (s *Server) CheckPrices() (warnings []string, err error) {
	cfg := s.GatewayConfig()
	missing := cfg.MissingPrices()
	if s.file != nil && len(missing) > 0 && slices.ContainsFunc(cfg.Limits, s.file.limitsAllSpend) {
		return nil, fmt.Errorf("%s: %s", s.cfg.File, strings.Join(missing, "\n"+s.cfg.File+": "))
	}
	return append(missing, cfg.PriceGaps()...), nil
}

// limitsAllSpend reports whether a limit applies a budget in dollars to all models.
func (f *configFile) limitsAllSpend(l gateway.Limit) bool {
	return len(l.Models) == 0 && slices.ContainsFunc(f.hierarchy(l.Budget), func(name string) bool {
		b, _ := f.definition(name)
		return slices.ContainsFunc(b.Limits,
			func(l budget.Limit) bool { return l.Metric == dialect.Microdollars })
	})
}
