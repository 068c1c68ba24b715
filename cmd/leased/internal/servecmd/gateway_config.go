package servecmd

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/tokens"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/gateway/gatewayconfig"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/keycsv"
	"github.com/leased-io/leased/internal/spelling"
)

// shortFormFlags describe one deployment and its budget, which a configuration file replaces.
var shortFormFlags = []string{"upstream", "provider", "key-file", "aws-credentials", "aws-region",
	"budget", "rpm", "tpm", "each"}

// gatewayFile is one version of the configuration file, with everything that it refers to.
type gatewayFile struct {
	server  gatewayconfig.Server
	cfg     gateway.Config     // without a client
	budgets *budgetfile.Parsed // empty if the file names no budget file
}

// parseConfigFile loads the configuration file for the first time.
func (f *gatewayFlags) parseConfigFile() (err error) {
	for _, name := range shortFormFlags {
		if f.changed(name) {
			return cli.UsageErrorf("--%s cannot be combined with --config: set it in the file", name)
		}
	}
	if f.file, err = f.loadConfigFile(); err != nil {
		return cli.UsageErrorf("%w", err)
	}
	f.server.applyFileSettings(f.file.server)
	if !f.changed("listen") {
		f.listen = cmp.Or(f.file.server.Listen, f.listen)
	}
	return nil
}

func (f *gatewayFlags) changed(flag string) bool { return f.budget.flags.Changed(flag) }

// loadConfigFile reads and validates the configuration file without a cluster. Flags override its
// settings.
func (f *gatewayFlags) loadConfigFile() (*gatewayFile, error) {
	data, err := cli.ReadFile(f.configFile, os.Stdin, gatewayconfig.MaxBytes+1)
	if err != nil {
		return nil, fmt.Errorf("--config: %w", err)
	}
	file, err := gatewayconfig.Parse(f.configFile, data)
	if err != nil {
		return nil, err
	}
	loaded := &gatewayFile{server: file.Server, cfg: f.cfg}
	cfg := &loaded.cfg
	cfg.VirtualKeys, cfg.Each, cfg.Routes, cfg.Limits = file.VirtualKeys, file.Each, file.Routes,
		file.Limits
	cfg.PlainObjectIDs, cfg.LegacyObjectTeams = file.PlainObjectIDs, file.LegacyObjectTeams
	cfg.PassUnknown = cfg.PassUnknown || file.PassUnknown && !f.changed("pass-unknown")
	if file.SpendAlertPercent != nil && !f.changed("spend-alert-percent") {
		cfg.SpendAlertPercent = *file.SpendAlertPercent
	}
	if file.MaxWait != nil && !f.changed("max-wait") {
		cfg.MaxWait = *file.MaxWait
	}
	providers, err := f.loadMetering(cfg, file)
	if err != nil {
		return nil, err
	}
	var errs []error
	for i, d := range file.Deployments {
		deployment, err := openDeployment(d, providers)
		if cfg.Deployments = append(cfg.Deployments, deployment); err != nil {
			errs = append(errs, fmt.Errorf("deployments[%d].%w", i, err))
		}
	}
	invalid := file.Locate(cmp.Or(errors.Join(errs...), cfg.ValidateRouting()))
	if loaded.budgets, err = loadBudgetFile(file.Budgets); invalid != nil || err != nil {
		return nil, errors.Join(invalid, err)
	}
	return loaded, loaded.checkBudgets()
}

// providerSource returns a provider by name.
type providerSource func(name string) (*dialect.Provider, error)

// loadMetering sets the overshoot mode and the prices, and returns the providers. Deployments share
// a provider, so that a request body that was parsed for one is valid for all of them.
func (f *gatewayFlags) loadMetering(
	cfg *gateway.Config, file *gatewayconfig.File,
) (_ providerSource, err error) {
	cfg.Overshoot, err = llm.ParseOvershoot(cmp.Or(f.overshoot, file.Overshoot, "bounded"))
	if err != nil {
		return nil, fmt.Errorf("--overshoot: %w", err)
	}
	if err := f.loadPrices(cfg, file); err != nil {
		return nil, fmt.Errorf("prices: %w", err)
	}
	var profiles dialect.Profiles
	if path := cmp.Or(f.profiles, file.Profiles); path != "" {
		data, err := cli.ReadFile(path, os.Stdin, budgetfile.MaxFileBytes+1)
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
		if loaded[name] = p; err == nil && f.countTokens {
			p.Count = tokens.Count
			tokens.Count("") // so that no request waits for the vocabulary
		}
		return p, err
	}, nil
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
			return d.Deployment, errors.New("key_env: must name an environment variable that is set " +
				"to a key of ASCII characters without whitespace")
		}
		d.Key = func() string { return key }
	}
	aws := awsFlags{credentials: d.AWSCredentials, region: d.AWSRegion}
	if d.AWS, err = aws.signer(d.Upstream); err != nil {
		return d.Deployment, fmt.Errorf("aws: %s", strings.ReplaceAll(err.Error(), "--aws-", ""))
	}
	return d.Deployment, nil
}

func loadBudgetFile(path string) (*budgetfile.Parsed, error) {
	if path == "" {
		return &budgetfile.Parsed{}, nil
	}
	data, err := cli.ReadFile(path, os.Stdin, budgetfile.MaxFileBytes+1)
	if err != nil {
		return nil, fmt.Errorf("budgets: %w", err)
	}
	parsed, err := budgetfile.ParseFiles(budgetfile.File{Name: path, Data: data})
	if err == nil {
		err = keycsv.LoadKeysFiles(parsed)
	}
	if err == nil {
		_, err = plan.Validate(parsed)
	}
	return parsed, err
}

// usedBudgets returns the sorted names of the budgets that limits and deployments refer to.
func (g *gatewayFile) usedBudgets() (names []string) {
	for _, l := range g.cfg.Limits {
		names = append(names, l.Budget)
	}
	for _, d := range g.cfg.Deployments {
		if d.Budget != "" {
			names = append(names, d.Budget)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// definition returns a budget of the budget file.
func (g *gatewayFile) definition(name string) (budget.Budget, bool) {
	i := slices.IndexFunc(g.budgets.Budgets, func(b budget.Budget) bool { return b.Name == name })
	if i < 0 {
		return budget.Budget{}, false
	}
	return g.budgets.Budgets[i], true
}

// checkBudgets reports the used budgets of the budget file that requests cannot be charged to.
func (g *gatewayFile) checkBudgets() error {
	var errs []error
	for _, name := range g.usedBudgets() {
		b, defined := g.definition(name)
		if !defined {
			continue
		}
		errs = append(errs, g.cfg.CheckLabels(name, b.KeyTemplate()))
		levels, _, _ := budget.Hierarchy(b, g.definition) // plan.Validate has checked it
		for _, level := range levels {
			for _, l := range level.Limits {
				errs = append(errs, g.checkMetric(level, l))
			}
		}
	}
	return errors.Join(append(errs, g.cfg.CheckOverlap(g.hierarchy))...)
}

// hierarchy returns the names of a budget and of the ancestors that the budget file names.
func (g *gatewayFile) hierarchy(name string) (names []string) {
	for name != "" && !slices.Contains(names, name) {
		names = append(names, name)
		b, _ := g.definition(name)
		name = b.Parent
	}
	return names
}

func (g *gatewayFile) checkMetric(b budget.Budget, l budget.Limit) error {
	weighted := slices.ContainsFunc(b.Weights,
		func(w budget.Weight) bool { return w.Metric == l.Metric })
	switch {
	case l.Metric == dialect.Microdollars && g.cfg.Prices == nil:
		return fmt.Errorf("budget %q limits %s, which requires a price file", b.Name, l.Metric)
	case l.Kind != budget.KindSlots && !weighted && !slices.Contains(dialect.Metrics(), l.Metric):
		return fmt.Errorf("budget %q: no request uses the metric %q: use kind concurrency, or one "+
			"of %s", b.Name, l.Metric, strings.Join(dialect.Metrics(), ", "))
	}
	return nil
}

// printCheck prints the result of --check.
func (f *gatewayFlags) printCheck(out io.Writer) {
	if f.file == nil {
		fmt.Fprintln(out, "the flags are valid")
		return
	}
	cfg := f.file.cfg
	fmt.Fprintf(out, "%s is valid (deployments: %d, routes: %d, limits: %d)\n", f.configFile,
		len(cfg.Deployments), len(cfg.Routes), len(cfg.Limits))
	for _, name := range f.file.usedBudgets() {
		if _, defined := f.file.definition(name); !defined {
			fmt.Fprintf(out, "budget %q is not checked: it must exist in the cluster\n", name)
		}
	}
}
