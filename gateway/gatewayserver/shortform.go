package gatewayserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin/configsync"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/gateway/gatewayconfig"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/documents"
)

// shortFormTimeout bounds writing the budget. It is long enough for an election and a retry.
const shortFormTimeout = 10 * time.Second

// ShortForm describes one deployment and its budget, instead of a configuration file.
type ShortForm struct {
	Upstream, Provider, KeyFile string
	AWSCredentials, AWSRegion   string
	Budget, Each                string
	// RPM and TPM are the requests and tokens per minute. If both are 0, the budget must exist.
	RPM, TPM int64
}

// MissingBudgetError says how to create the budget. It matches client.ErrUnknownBudget.
func (f ShortForm) MissingBudgetError() error {
	return unknownBudget(f.Budget,
		"create it with --rpm, --tpm or both, such as --rpm 500 --tpm 30000")
}

// parseUpstream parses the settings of the short form's deployment.
func (s *Server) parseUpstream() (err error) {
	cfg := &s.cfg.Gateway
	if s.cfg.Upstream == "" {
		return errors.New("--upstream is required without --config: the provider's base URL, " +
			"such as https://api.openai.com")
	}
	if cfg.Upstream, err = url.Parse(s.cfg.Upstream); err != nil || cfg.Upstream.Host == "" {
		return fmt.Errorf("--upstream is %q: want a URL such as https://api.openai.com",
			s.cfg.Upstream)
	}
	providers, err := s.loadMetering(cfg, &gatewayconfig.File{})
	if err != nil {
		return err
	}
	cfg.Provider, err = providers(cmp.Or(s.cfg.Provider, gateway.ProviderOf(cfg.Upstream)))
	if err != nil {
		return fmt.Errorf("--provider: %w", err)
	}
	if cfg.AWS, err = newSigner(s.cfg.AWSCredentials, s.cfg.AWSRegion, cfg.Upstream); err != nil {
		return fmt.Errorf("--aws-%w", err)
	}
	return nil
}

// parseKeySettings parses --each and --key-file, which do not depend on the upstream.
func (s *Server) parseKeySettings() (err error) {
	var errs []error
	if s.cfg.Each != "" {
		if s.cfg.Gateway.Each, err = gateway.ParseEach(s.cfg.Each); err != nil {
			errs = append(errs, fmt.Errorf("--each: %w", err))
		}
	}
	if s.cfg.KeyFile != "" {
		key, err := openAPIKeyFile(s.cfg.KeyFile)
		if err != nil {
			return errors.Join(append(errs, fmt.Errorf("--key-file: %w", err))...)
		}
		s.cfg.Gateway.CurrentKey = key.current
	}
	return errors.Join(errs...)
}

// openShortForm writes the budget, opens its limiter, and creates the gateway.
func (s *Server) openShortForm(ctx context.Context) (*gateway.Gateway, error) {
	cfg := &s.cfg.Gateway
	c := cfg.Client
	keyed := cfg.Each != gateway.Each{}
	err := s.storeShortForm(ctx)
	if err != nil {
		return nil, err
	}
	if keyed {
		cfg.Keyed, err = c.Keyed(ctx, s.cfg.Budget)
	} else {
		cfg.Limiter, err = c.Limiter(ctx, s.cfg.Budget, c.Internal().WithoutBurstReserve())
	}
	if errors.Is(err, client.ErrUnknownBudget) {
		return nil, s.cfg.MissingBudgetError()
	}
	if err == nil && keyed {
		// Without permission to read the budget, --each has to name the label.
		if status, err := c.Admin().GetBudget(ctx, s.cfg.Budget, ""); err == nil {
			cfg.Each = cfg.Each.ForTemplate(status.Budget.KeyTemplate())
		}
		err = s.cfg.checkLabels(ctx, c, cfg.Each)
	}
	if err != nil {
		return nil, err
	}
	g, err := gateway.Open(ctx, *cfg)
	if err != nil {
		return nil, invalidf("%w", err)
	}
	return g, nil
}

// storeShortForm writes the budget of RPM and TPM, if either is set.
func (s *Server) storeShortForm(ctx context.Context) error {
	want := budget.Budget{Name: s.cfg.Budget}
	for _, l := range []struct {
		metric string
		amount int64
	}{{dialect.Requests, s.cfg.RPM}, {dialect.Tokens, s.cfg.TPM}} {
		if l.amount > 0 {
			want.Limits = append(want.Limits, budget.Limit{Metric: l.metric,
				Kind: budget.KindSliding, Amount: budget.Credits(l.amount), Per: time.Minute})
		}
	}
	if len(want.Limits) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, shortFormTimeout)
	defer cancel()
	var err error
	if want.Template, err = s.keyTemplate(ctx); err != nil {
		return err
	}
	err = s.storeBudgets(ctx, configsync.Version{Name: "--rpm and --tpm",
		Files: &budgetfile.Parsed{Budgets: []budget.Budget{want.Canonical()}}})
	if errors.Is(err, client.ErrNotAllowed) {
		return fmt.Errorf("%w; omit --rpm and --tpm to use the stored limits", err)
	}
	return err
}

// keyTemplate returns the template for the labels of --each. The callers of a budget that others
// have defined rely on its keys, so --each has to fit those.
func (s *Server) keyTemplate(ctx context.Context) (string, error) {
	each := s.cfg.Gateway.Each
	st, err := s.cfg.Gateway.Client.Admin().GetBudget(ctx, s.cfg.Budget, "")
	if err != nil {
		return each.Template().String(), nil //nolint:nilerr // the write reports what matters
	}
	stored := st.Budget.KeyTemplate()
	got := slices.Sorted(slices.Values(each.ForTemplate(stored).Template().Labels()))
	want := slices.Sorted(slices.Values(stored.Labels()))
	isOthers := func(h documents.Header) bool { return h.Kind != documents.Gateway || h.Path != "" }
	switch {
	case slices.Equal(got, want):
		return stored.String(), nil
	case len(st.Documents) == 0 || slices.ContainsFunc(st.Documents, isOthers):
		return "", invalidf("--each gives the labels %q, but another source has defined budget %q "+
			"with %q", got, s.cfg.Budget, want)
	}
	return each.Template().String(), nil
}

// checkLabels fails if the labels of --each do not fit the budget's key template. The gateway would
// otherwise start, and reject every request.
func (f ShortForm) checkLabels(ctx context.Context, c *client.Client, each gateway.Each) error {
	service, err := admission.New(admission.DefaultConfig(c))
	if err != nil {
		return err
	}
	labels := map[string]string{}
	for _, name := range each.Template().Labels() {
		labels[name] = "unknown"
	}
	d := service.Peek(ctx,
		admission.Request{Caller: authz.Self(), Budget: f.Budget, Labels: labels})
	if d.Outcome == admission.Invalid {
		err = invalidf("--each is %q, which does not fit the budget: %w", each, d.Err)
	}
	return errors.Join(err, service.Close(ctx))
}
