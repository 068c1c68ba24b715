package gatewayserver

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/gateway/gatewayconfig"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/keycsv"
	"github.com/leased-io/leased/internal/textfile"
)

// shortFormFlags describe one deployment and its budget, which a configuration file replaces.
var shortFormFlags = []string{"upstream", "provider", "key-file", "aws-credentials", "aws-region",
	"budget", "rpm", "tpm", "each"}

// configFile is one version of the configuration file, with everything that it refers to.
type configFile struct {
	server  gatewayconfig.Server
	cfg     gateway.Config     // without a client
	budgets *budgetfile.Parsed // empty if the file names no budget file
}

// loadFirstFile loads the configuration file, and takes the server settings that no flag has set.
func (s *Server) loadFirstFile() (err error) {
	for _, name := range shortFormFlags {
		if s.cfg.IsSet(name) {
			return fmt.Errorf("--%s cannot be combined with --config: set it in the file", name)
		}
	}
	if s.file, err = s.loadConfigFile(); err != nil {
		return err
	}
	c, file := &s.cfg, s.file.server
	if !c.IsSet("listen") {
		c.Listen = cmp.Or(file.Listen, c.Listen)
	}
	if c.TLSCert == "" && c.TLSKey == "" {
		c.TLSCert, c.TLSKey = file.TLSCert, file.TLSKey
	}
	c.MetricsListen = cmp.Or(c.MetricsListen, file.MetricsListen)
	c.AccessLog = cmp.Or(c.AccessLog, file.AccessLog)
	return nil
}

// loadConfigFile reads and validates the configuration file without a cluster. Flags override its
// settings.
func (s *Server) loadConfigFile() (*configFile, error) {
	data, err := textfile.Read(s.cfg.File, os.Stdin, gatewayconfig.MaxBytes+1)
	if err != nil {
		return nil, fmt.Errorf("--config: %w", err)
	}
	file, err := gatewayconfig.Parse(s.cfg.File, data)
	if err != nil {
		return nil, err
	}
	loaded := &configFile{server: file.Server, cfg: s.cfg.Gateway}
	cfg := &loaded.cfg
	cfg.VirtualKeys, cfg.Each, cfg.Routes, cfg.Limits = file.VirtualKeys, file.Each, file.Routes,
		file.Limits
	cfg.LegacyObjectTeams = file.LegacyObjectTeams
	cfg.PassUnknown = cfg.PassUnknown || file.PassUnknown && !s.cfg.IsSet("pass-unknown")
	if file.SpendAlertPercent != nil && !s.cfg.IsSet("spend-alert-percent") {
		cfg.SpendAlertPercent = *file.SpendAlertPercent
	}
	if file.MaxWait != nil && !s.cfg.IsSet("max-wait") {
		cfg.MaxWait = *file.MaxWait
	}
	providers, err := s.loadMetering(cfg, file)
	if err != nil {
		return nil, err
	}
	var errs []error
	for i, d := range file.Deployments {
		deployment, err := openDeployment(d, providers)
		cfg.Deployments = append(cfg.Deployments, deployment)
		if err != nil {
			errs = append(errs, fmt.Errorf("deployments[%d].%w", i, err))
		}
	}
	invalid := file.Locate(cmp.Or(errors.Join(errs...), cfg.ValidateRouting()))
	if loaded.budgets, err = loadBudgetFile(file.Budgets); invalid != nil || err != nil {
		return nil, errors.Join(invalid, err)
	}
	for _, warning := range loaded.budgets.Warnings {
		s.log.Warn("a setting of the budget file is ignored", "setting", warning)
	}
	return loaded, loaded.checkBudgets()
}

// openDeployment finds a deployment's provider and credentials. An error begins with a field name.
func openDeployment(
	d gatewayconfig.Deployment, providers providerSource,
) (_ gateway.Deployment, err error) {
	if d.Provider, err = providers(d.ProviderName); err != nil {
		return d.Deployment, fmt.Errorf("provider: %w", err)
	}
	if d.KeyFile != "" {
		key, err := openAPIKeyFile(d.KeyFile)
		if err != nil {
			return d.Deployment, fmt.Errorf("key_file: %w", err)
		}
		d.Key = key.current
	}
	if d.KeyEnv != "" {
		key, err := parseAPIKey(os.Getenv(d.KeyEnv))
		if err != nil { // the name is not shown, because users put the key itself there
			return d.Deployment, errors.New("key_env: must name an environment variable that is " +
				"set to a key of ASCII characters without whitespace")
		}
		d.Key = func() string { return key }
	}
	if d.AWS, err = newSigner(d.AWSCredentials, d.AWSRegion, d.Upstream); err != nil {
		return d.Deployment, fmt.Errorf("aws: %w", err)
	}
	return d.Deployment, nil
}

func loadBudgetFile(path string) (*budgetfile.Parsed, error) {
	if path == "" {
		return &budgetfile.Parsed{}, nil
	}
	data, err := textfile.Read(path, os.Stdin, budgetfile.MaxFileBytes+1)
	if err != nil {
		return nil, fmt.Errorf("budgets: %w", err)
	}
	parsed, err := keycsv.ParseBudgetFiles(budgetfile.File{Name: path, Data: data})
	if err == nil {
		_, err = plan.Validate(parsed)
	}
	return parsed, err
}

// usedBudgets returns the sorted names of the budgets that limits and deployments refer to.
func (f *configFile) usedBudgets() (names []string) {
	for _, l := range f.cfg.Limits {
		names = append(names, l.Budget)
	}
	for _, d := range f.cfg.Deployments {
		if d.Budget != "" {
			names = append(names, d.Budget)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// UndefinedBudgets returns the budgets that the configuration file uses, and its budget file does
// not define. They must exist in the cluster.
func (s *Server) UndefinedBudgets() []string { return s.file.undefinedBudgets() }

func (f *configFile) undefinedBudgets() []string {
	return slices.DeleteFunc(f.usedBudgets(), func(name string) bool {
		_, defined := f.definition(name)
		return defined
	})
}

// definition returns a budget of the budget file.
func (f *configFile) definition(name string) (budget.Budget, bool) {
	i := slices.IndexFunc(f.budgets.Budgets, func(b budget.Budget) bool { return b.Name == name })
	if i < 0 {
		return budget.Budget{}, false
	}
	return f.budgets.Budgets[i], true
}

// checkBudgets reports the used budgets of the budget file that requests cannot be charged to.
func (f *configFile) checkBudgets() error {
	var errs []error
	for _, name := range f.usedBudgets() {
		b, defined := f.definition(name)
		if !defined {
			continue
		}
		errs = append(errs, f.cfg.CheckLabels(name, b.KeyTemplate()))
		levels, _, _ := budget.Hierarchy(b, f.definition) // plan.Validate has checked it
		for _, level := range levels {
			for _, l := range level.Limits {
				errs = append(errs, f.checkMetric(level, l))
			}
		}
	}
	return errors.Join(append(errs, f.cfg.CheckOverlap(f.hierarchy))...)
}

// hierarchy returns the names of a budget and of the ancestors that the budget file names.
func (f *configFile) hierarchy(name string) (names []string) {
	for name != "" && !slices.Contains(names, name) {
		names = append(names, name)
		b, _ := f.definition(name)
		name = b.Parent
	}
	return names
}

func (f *configFile) checkMetric(b budget.Budget, l budget.Limit) error {
	weighted := slices.ContainsFunc(b.Weights,
		func(w budget.Weight) bool { return w.Metric == l.Metric })
	switch {
	case l.Metric == dialect.Microdollars && f.cfg.Prices == nil:
		return fmt.Errorf("budget %q limits %s, which requires a price file", b.Name, l.Metric)
	case l.Kind != budget.KindSlots && !weighted && !slices.Contains(dialect.Metrics(), l.Metric):
		return fmt.Errorf("budget %q: no request uses the metric %q: use kind concurrency, or one "+
			"of %s", b.Name, l.Metric, strings.Join(dialect.Metrics(), ", "))
	}
	return nil
}
