package envoy

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.yaml.in/yaml/v4"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/leased-io/leased/agent/internal/ignored"
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/accountkey"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/spelling"
	"github.com/leased-io/leased/internal/yamlfile"
)

const (
	// maxRules leaves half of a cluster's budgets for other uses.
	maxRules = 5000
	// maxProblems bounds the problems of one error.
	maxProblems = 20
	// maxFileBytes is the agent's bound on the files of one kind.
	maxFileBytes = 16 << 20
)

// The fields that are yaml.Nodes keep their line and their text as written.
type (
	domainFile struct {
		Domain      yaml.Node            `yaml:"domain"`
		Descriptors []descriptorEntry    `yaml:"descriptors"`
		Other       map[string]yaml.Node `yaml:",inline"`
	}
	descriptorEntry struct {
		Key            yaml.Node            `yaml:"key"`
		Value          string               `yaml:"value"`
		Descriptors    []descriptorEntry    `yaml:"descriptors"`
		RateLimit      *rateLimitEntry      `yaml:"rate_limit"`
		ShadowMode     bool                 `yaml:"shadow_mode"`
		QuotaMode      bool                 `yaml:"quota_mode"`
		ShareThreshold bool                 `yaml:"share_threshold"`
		DetailedMetric bool                 `yaml:"detailed_metric"`
		ValueToMetric  bool                 `yaml:"value_to_metric"`
		Metadata       map[string]any       `yaml:"metadata"`
		Other          map[string]yaml.Node `yaml:",inline"`
	}
	rateLimitEntry struct {
		Unit            string `yaml:"unit"`
		UnitMultiplier  uint32 `yaml:"unit_multiplier"`
		RequestsPerUnit uint32 `yaml:"requests_per_unit"`
		Unlimited       bool   `yaml:"unlimited"`
		Name            string `yaml:"name"`
		Replaces        []struct {
			Name  string               `yaml:"name"`
			Other map[string]yaml.Node `yaml:",inline"`
		} `yaml:"replaces"`
		Other map[string]yaml.Node `yaml:",inline"`
	}
)

// fieldNames are the fields of all levels. envoyproxy/ratelimit ignores one at the wrong level.
var fieldNames = []string{
	"domain", "descriptors", "key", "value", "rate_limit", "shadow_mode", "quota_mode",
	"share_threshold", "detailed_metric", "value_to_metric", "metadata", "unit", "unit_multiplier",
	"requests_per_unit", "unlimited", "name", "replaces",
}

var form = yamlfile.NewDocumentForm(maxFileBytes, fieldNames...)

// Config is a set of configuration files.
type Config struct {
	domains map[string]*node
	rules   []*rule
	// enforced has the budgets that UseShadowBudgets has replaced.
	enforced []budget.Budget
	// Warnings name the settings that have no effect.
	Warnings   []string
	metadataAt string // the place of the first rule with metadata
}

// Budgets returns a budget for each rule that has a limit.
func (c *Config) Budgets() (all []budget.Budget) {
	for _, r := range c.rules {
		if !r.unlimited {
			all = append(all, r.budget)
		}
	}
	return append(all, c.enforced...)
}

// UseShadowBudgets makes each enforced rule count in a copy of its budget in shadow mode, for
// Settings.ShadowMode. Changing the budget's own mode would lift it for the agents that enforce it.
// The original stays in Budgets, so that it keeps its key settings.
func (c *Config) UseShadowBudgets() {
	if 2*len(c.rules) > maxRules {
		c.Warnings = append(c.Warnings, fmt.Sprintf(
			"SHADOW_MODE has no report, because the files have more than %d rules", maxRules/2))
		return
	}
	for _, r := range c.rules {
		if !r.unlimited && !r.shadow {
			c.enforced = append(c.enforced, r.budget)
			r.budget.Name, r.budget.Mode = r.budget.Name+accountkey.ShadowSuffix, budget.ModeShadow
		}
	}
}

// Parse reads configuration files. Files of the same domain are merged. The error names the file
// and the line of each problem.
func Parse(files []budgetfile.File) (*Config, error) {
	p := parser{config: &Config{domains: map[string]*node{}}}
	for _, f := range files {
		p.file = f.Name
		p.parseFile(f.Data)
	}
	if len(files) == 0 {
		return nil, errors.New("there is no configuration file")
	}
	if n := len(p.config.rules); n > maxRules {
		return nil, fmt.Errorf("the files have %d rules, at most %d are allowed", n, maxRules)
	}
	if len(p.problems) > 0 {
		return nil, errors.Join(p.problems...)
	}
	p.config.Warnings = p.ignored.Warnings()
	return p.config, nil
}

type parser struct {
	config   *Config
	file     string
	problems []error
	ignored  ignored.Settings
}

func (p *parser) place(line int) string { return fmt.Sprintf("%s:%d", p.file, max(1, line)) }

func (p *parser) failf(place, format string, args ...any) {
	p.fail(fmt.Errorf("%s: %s", place, fmt.Sprintf(format, args...)))
}

// fail records a problem, unless it is nil.
func (p *parser) fail(err error) {
	if err != nil && len(p.problems) < maxProblems {
		p.problems = append(p.problems, err)
	}
}

// checkExact warns of a name that is unlikely to match a request. It is valid in
// envoyproxy/ratelimit, so it is no error.
func (p *parser) checkExact(place, name string) {
	if yamlfile.HasLookalike(name) {
		p.ignored.Addf(place, "%+.128q has an invisible character or a typographic quote, and matches "+
			"only requests that have it too", name)
	}
}

func (p *parser) parseFile(data []byte) {
	var f domainFile
	if err := form.Unmarshal(p.file, data, &f); err != nil {
		p.fail(err)
		return
	}
	before := len(p.problems)
	p.addDomain(&f)
	p.warnOfFurtherDocuments(data)
	if len(p.problems) > before {
		p.fail(form.FirstCause(p.file, data))
	}
}

func (p *parser) addDomain(f *domainFile) {
	p.checkOther(f.Other)
	domain := scalar(&f.Domain)
	if domain == "" {
		p.failf(p.place(f.Domain.Line), "domain: is missing, must be a name")
		return
	}
	p.checkExact(p.place(f.Domain.Line), domain)
	if p.config.domains[domain] == nil {
		p.config.domains[domain] = &node{}
	}
	p.addChildren(p.config.domains[domain], domain, nil, f.Descriptors, f.Domain.Line)
}

// scalar returns the text of a scalar as it is written, and "" for anything else.
func scalar(n *yaml.Node) string {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	if n.Kind != yaml.ScalarNode || n.ShortTag() == "!!null" {
		return ""
	}
	return n.Value
}

func (p *parser) checkOther(fields map[string]yaml.Node) {
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		place := p.place(fields[name].Line)
		if slices.Contains(fieldNames, name) {
			p.ignored.Addf(place, "%s has no effect at this level", name)
		} else if meant := spelling.Nearest(name, fieldNames); meant != "" {
			p.failf(place, "unknown field %.64q: did you mean %s?", name, meant)
		} else {
			p.failf(place, "unknown field %.64q", name)
		}
	}
}

// addChildren adds descriptors below a node. line is that of the node.
func (p *parser) addChildren(
	parent *node, domain string, path []entry, descriptors []descriptorEntry, line int,
) {
	for i := range descriptors {
		d := &descriptors[i]
		n := &node{entry: entry{scalar(&d.Key), d.Value}, shared: d.ShareThreshold,
			place: p.place(max(line, d.Key.Line))}
		p.checkOther(d.Other)
		p.warnOfIgnored(d, n.place)
		p.checkExact(n.place, n.key)
		p.checkExact(n.place, n.value)
		switch earlier := parent.children[n.entry]; {
		case len(p.config.rules) > maxRules:
			return
		case n.key == "":
			p.failf(n.place, "key: is missing, every descriptor must have one")
			continue
		case earlier != nil:
			p.failf(n.place, "descriptor %.128q is already defined at %s", n.entry, earlier.place)
			continue
		case n.shared && !n.isPattern():
			p.failf(n.place, "share_threshold: needs a value with *, but the value is %.64q", n.value)
		}
		parent.add(n)
		own := append(slices.Clone(path), n.entry)
		if d.RateLimit != nil {
			n.rule = p.newRule(domain, own, d, n.place)
			p.config.rules = append(p.config.rules, n.rule)
		}
		p.addChildren(n, domain, own, d.Descriptors, d.Key.Line)
	}
}

func (p *parser) newRule(domain string, path []entry, d *descriptorEntry, place string) *rule {
	limit := d.RateLimit
	p.checkOther(limit.Other)
	r := &rule{domain: domain, path: path, name: limit.Name, unlimited: limit.Unlimited,
		shadow: d.ShadowMode, quota: d.QuotaMode}
	for _, replaced := range limit.Replaces {
		if replaced.Name == "" || replaced.Name == limit.Name {
			p.failf(place, "replaces: has the name %.64q, must name another rule", replaced.Name)
		}
		r.replaces = append(r.replaces, replaced.Name)
	}
	var err error
	if r.metadata, err = structpb.NewStruct(d.Metadata); err != nil {
		p.failf(place, "metadata: %v", err)
	}
	unit, known := parseUnit(limit.Unit)
	switch {
	case limit.Unlimited && known:
		p.failf(place, "unit: is %q, must be omitted with unlimited", limit.Unit)
	case limit.Unlimited:
	case !known:
		p.failf(place, "unit: is %.40q, must be %s", limit.Unit, unitNames)
	default:
		if r.rate, err = newRate(limit.RequestsPerUnit, unit, limit.UnitMultiplier); err != nil {
			p.failf(place, "%v", err)
		}
		r.budget = r.newBudget()
	}
	return r
}
