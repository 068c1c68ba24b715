package throttlekit

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/internal/accountkey"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/yamlfile"
)

const (
	// budgetPrefix starts the name of every budget of this package.
	budgetPrefix = "throttlekit/"
	metric       = "requests"
	tenantLabel  = "tenant"
	// slotLease is how long the slots of an agent that has crashed stay taken.
	slotLease   = 10 * time.Second
	maxPolicies = 2500
	// maxFileBytes is the agent's bound on the files of one kind.
	maxFileBytes = 16 << 20
)

var form = yamlfile.NewDocumentForm(maxFileBytes, "limiters", "strategy", "limit", "burst",
	"capacity", "period", "windowMs", "refillPerSec")

// The policy file. Like ThrottleKit's server, the parser accepts other fields.
type (
	policyFile struct {
		Defaults struct {
			Prefix string
			Other  map[string]yaml.Node `yaml:",inline"`
		}
		Limiters map[string]yaml.Node
		Other    map[string]yaml.Node `yaml:",inline"`
	}
	policyEntry struct {
		Strategy      string
		Prefix        string
		Limit         int64
		Burst         int64
		Capacity      int64
		Buckets       int
		Period        string
		WindowMs      string `yaml:"windowMs"`
		PeriodMs      string `yaml:"periodMs"`
		RefillPerSec  string `yaml:"refillPerSec"`
		ResetCadence  string `yaml:"resetCadence"`
		OffsetMinutes int    `yaml:"offsetMinutes"`
		WeekStartsOn  *int   `yaml:"weekStartsOn"`
		Anchor        int64

		TwoTier                *struct{ Mode string } `yaml:"twoTier"`
		Federated              *struct{}
		TokenBudget            *meterEntry `yaml:"tokenBudget"`
		FleetBudget            *meterEntry `yaml:"fleetBudget"`
		Concurrency            *guardEntry
		DistributedConcurrency *guardEntry  `yaml:"distributedConcurrency"`
		FairEscrow             *escrowEntry `yaml:"fairEscrow"`
		FederatedFairEscrow    *escrowEntry `yaml:"federatedFairEscrow"`
	}
	meterEntry struct {
		Budget   int64
		Prefix   string // only of a fleetBudget
		WindowMs string `yaml:"windowMs"`
	}
	escrowEntry struct {
		Limit    int64
		WindowMs string `yaml:"windowMs"`
		Weights  map[string]float64
	}
)

// kind says which calls a policy serves.
type kind uint8

const (
	plain     kind = iota // Check, Peek and Forecast
	twoTier               // Check
	federated             // Check and Fleet.Reserve
	escrow                // Check, with a tenant as the key
	meter                 // Debit
	admitter              // Admit
)

type policy struct {
	name, strategy string
	kind           kind
	rate           *budget.Budget // nil for an admitter without a strategy
	guard          *guard         // nil unless it is an admitter
}

// Config is a policy file.
type Config struct {
	policies map[string]*policy
	// Warnings name the settings that have no effect.
	Warnings []string
}

// Budgets returns the budgets that enforce the policies.
func (c *Config) Budgets() (all []budget.Budget) {
	listed := map[string]bool{} // policies may share a budget
	for _, p := range c.sorted() {
		if p.rate != nil && !listed[p.rate.Name] {
			listed[p.rate.Name] = true
			all = append(all, *p.rate)
		}
		if p.guard != nil {
			all = append(all, p.guard.budget)
		}
	}
	return all
}

func (c *Config) sorted() []*policy {
	return slices.SortedFunc(maps.Values(c.policies), func(a, b *policy) int {
		return cmp.Compare(a.name, b.name)
	})
}

// Parse reads a policy file in YAML or JSON. The error names the line of each problem.
func Parse(f budgetfile.File) (*Config, error) {
	var file policyFile
	if err := form.Unmarshal(f.Name, f.Data, &file); err != nil {
		return nil, err
	}
	c, err := file.config(f.Name)
	if err != nil {
		return nil, errors.Join(form.FirstCause(f.Name, f.Data), err)
	}
	return c, nil
}

func (file *policyFile) config(path string) (*Config, error) {
	if n := len(file.Limiters); n == 0 || n > maxPolicies {
		return nil, fmt.Errorf("%s: limiters: has %d policies, must have 1..%d", path, n, maxPolicies)
	}
	c := &Config{policies: map[string]*policy{}}
	var problems []error
	checker := fieldChecker{path: path, prefixes: map[string]string{}}
	checker.checkFile(file)
	owners := map[string]*policy{}
	for _, name := range slices.Sorted(maps.Keys(file.Limiters)) {
		node, entry := file.Limiters[name], policyEntry{Prefix: file.Defaults.Prefix}
		err := node.Decode(&entry)
		if err == nil {
			c.policies[name], err = entry.policy(name, entry.budgetName(name, file.Defaults.Prefix))
		}
		if err == nil {
			checker.checkPolicy(c.policies[name], &entry, node)
			err = checkSharing(c.policies[name], owners)
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("%s:%d: policy %.64q: %w", path, node.Line, name, err))
		}
	}
	if len(problems) > 0 {
		return nil, errors.Join(problems...)
	}
	c.Warnings = checker.Warnings()
	return c, nil
}

// budgetName returns the name of a policy's budget. The prefix of a fleetBudget stands for the
// policy's name, so that policies can share their counts.
func (e *policyEntry) budgetName(name, defaultPrefix string) string {
	prefix := e.Prefix
	if e.FleetBudget != nil && e.FleetBudget.Prefix != "" {
		prefix, name = defaultPrefix, e.FleetBudget.Prefix
	}
	if prefix == "" {
		return admission.BudgetName(budgetPrefix, name)
	}
	return admission.BudgetName(budgetPrefix, prefix) + admission.BudgetName("/", name)
}

// checkSharing checks that p agrees with an earlier policy that has the same budget. owners has the
// first policy of each budget.
func checkSharing(p *policy, owners map[string]*policy) error {
	if p.rate == nil {
		return nil
	}
	first := owners[p.rate.Name]
	if first == nil {
		owners[p.rate.Name] = p
	} else if !first.rate.Equal(*p.rate) {
		return fmt.Errorf("prefix: shares the counts of policy %.64q, so both must have the same "+
			"budget and windowMs", first.name)
	}
	return nil
}

func (e *policyEntry) policy(name, budgetName string) (p *policy, err error) {
	blocks := []bool{e.TwoTier != nil, e.Federated != nil, e.TokenBudget != nil, e.FleetBudget != nil,
		e.Concurrency != nil, e.DistributedConcurrency != nil, e.FairEscrow != nil,
		e.FederatedFairEscrow != nil}
	if n := len(slices.DeleteFunc(blocks, func(set bool) bool { return !set })); n > 1 {
		return nil, fmt.Errorf("has %d blocks such as twoTier and concurrency, may have one", n)
	}
	p = &policy{name: name, strategy: e.Strategy}
	b := budget.Budget{Name: budgetName, Keyed: true}
	if g := cmp.Or(e.Concurrency, e.DistributedConcurrency); g != nil {
		p.kind = admitter
		if p.guard, err = g.guard(b.Name + "/concurrency"); err != nil || e.Strategy == "" {
			return p, err
		}
	}
	limit, err := e.applyBlock(p, &b)
	if err != nil {
		return nil, err
	}
	limit.Metric = metric
	b.Limits = []budget.Limit{limit}
	p.rate = new(b.Canonical())
	return p, p.rate.Validate()
}

// applyBlock sets what the policy's block determines, and returns the limit.
func (e *policyEntry) applyBlock(p *policy, b *budget.Budget) (budget.Limit, error) {
	m, fair := cmp.Or(e.TokenBudget, e.FleetBudget), cmp.Or(e.FairEscrow, e.FederatedFairEscrow)
	switch {
	case m != nil:
		p.kind, p.strategy = meter, "tokenBudget"
		return window("budget", m.Budget, m.WindowMs)
	case fair != nil:
		p.kind, p.strategy = escrow, "fairEscrow"
		b.Keyed, b.Sharing = false, &budget.Sharing{By: tenantLabel}
		for _, tenant := range slices.Sorted(maps.Keys(fair.Weights)) {
			w := fair.Weights[tenant]
			if w != math.Trunc(w) || w < 1 || w > budget.MaxShareWeight {
				return budget.Limit{}, fmt.Errorf("weights: %.64q is %g, must be an integer in 1..%d",
					tenant, w, budget.MaxShareWeight)
			}
			b.Sharing.Weights = append(b.Sharing.Weights,
				budget.Portion{Tenant: accountkey.Escape(tenant), N: int64(w)})
		}
		return window("limit", fair.Limit, fair.WindowMs)
	case e.Federated != nil:
		// A client spends its lease until the window ends, which only a fixed window allows.
		p.kind = federated
		if l, err := e.limit(); err != nil || cmp.Or(l.Kind, budget.KindWindow) == budget.KindWindow {
			return l, err
		}
		return window("limit", e.Limit, e.period())
	case e.TwoTier != nil:
		if p.kind = twoTier; e.TwoTier.Mode == "strict" {
			b.Mode = budget.ModeStrict
		}
	}
	return e.limit()
}

func (e *policyEntry) period() string { return cmp.Or(e.Period, e.WindowMs, e.PeriodMs) }

// limit returns the limit of the policy's strategy.
func (e *policyEntry) limit() (budget.Limit, error) {
	switch e.Strategy {
	case "gcra":
		l, err := window("limit", e.Limit, e.period())
		return budget.Limit{Kind: budget.KindBucket, Amount: l.Amount, Per: l.Per,
			Burst: budget.Credits(e.Burst)}, err
	case "tokenBucket":
		return e.tokenBucket()
	case "fixedWindow":
		return window("limit", e.Limit, e.period())
	case "slidingWindow":
		return e.sliding(cmp.Or(e.Buckets, 10))
	case "slidingWindowLog":
		return e.sliding(budget.MaxSlots)
	case "quota":
		return e.quota()
	}
	return budget.Limit{}, fmt.Errorf("strategy: is %.40q, must be gcra, tokenBucket, fixedWindow, "+
		"slidingWindow, slidingWindowLog or quota", e.Strategy)
}

var alignments = map[time.Duration]budget.Align{
	time.Minute: budget.AlignMinute, time.Hour: budget.AlignHour, 24 * time.Hour: budget.AlignDay,
}

// window returns a fixed window. A period without a unit is in milliseconds.
func window(field string, amount int64, period string) (budget.Limit, error) {
	if amount < 1 {
		return budget.Limit{}, fmt.Errorf("%s: is missing or %d, must be at least 1", field, amount)
	}
	text := period
	if _, err := strconv.ParseUint(period, 10, 64); err == nil {
		text += "ms"
	}
	per, err := budgetfile.ParsePer(text)
	if err != nil {
		return budget.Limit{}, fmt.Errorf("period: is %.40q, must be like 30s, 1m, 1h or 1d, or a "+
			"number of milliseconds, from 10 ms to 400 days", period)
	}
	return budget.Limit{Amount: budget.Credits(amount), Per: per, Align: alignments[per]}, nil
}

func (e *policyEntry) sliding(slots int) (budget.Limit, error) {
	l, err := window("limit", e.Limit, e.period())
	slots = min(slots, budget.MaxSlots, int(min(l.Per/budget.MinPer, budget.MaxSlots)))
	return budget.Limit{Kind: budget.KindSliding, Amount: l.Amount, Per: l.Per, Slots: slots}, err
}

// tokenBucket turns a fractional refill rate into whole credits per period, rounding down if the
// exact period is too long.
func (e *policyEntry) tokenBucket() (budget.Limit, error) {
	const longest = 100 * 24 * 60 * 60 // seconds
	perSecond, err := strconv.ParseFloat(e.RefillPerSec, 64)
	if err != nil || !(perSecond >= 1.0/longest && perSecond <= 1e12) || e.Capacity < 1 {
		return budget.Limit{}, fmt.Errorf("capacity is %d and refillPerSec is %.40q, both must be "+
			"positive", e.Capacity, e.RefillPerSec)
	}
	l := budget.Limit{Kind: budget.KindBucket, Burst: budget.Credits(e.Capacity)}
	rate, _ := new(big.Rat).SetString(strconv.FormatFloat(perSecond, 'f', -1, 64))
	seconds := rate.Denom()
	if seconds.IsInt64() && seconds.Int64() <= longest && rate.Num().IsInt64() {
		l.Amount, l.Per = budget.Credits(rate.Num().Int64()), time.Duration(seconds.Int64())*time.Second
	} else {
		l.Amount = budget.Credits(min(perSecond*longest, float64(budget.MaxAmount)))
		l.Per = longest * time.Second
	}
	return l, nil
}

func (e *policyEntry) quota() (budget.Limit, error) {
	switch align, calendar := strings.CutPrefix(e.ResetCadence, "calendar-"); {
	case e.ResetCadence == "rolling":
		return e.sliding(cmp.Or(e.Buckets, 10))
	case e.ResetCadence == "fixed" && e.Anchor != 0:
		return budget.Limit{}, errors.New("anchor: is not supported, use a calendar cadence")
	case e.ResetCadence == "fixed":
		return window("limit", e.Limit, e.period())
	case !calendar || !slices.Contains([]string{"day", "week", "month"}, align):
		return budget.Limit{}, fmt.Errorf("resetCadence: is %.40q, must be calendar-day, "+
			"calendar-week, calendar-month, fixed or rolling", e.ResetCadence)
	case align == "week" && e.WeekStartsOn != nil && *e.WeekStartsOn != 1:
		return budget.Limit{}, fmt.Errorf("weekStartsOn: is %d, must be 1 (Monday)", *e.WeekStartsOn)
	case e.OffsetMinutes%60 != 0 || e.OffsetMinutes < -12*60 || e.OffsetMinutes > 14*60:
		return budget.Limit{}, fmt.Errorf("offsetMinutes: is %d, must be whole hours in -720..840",
			e.OffsetMinutes)
	default:
		l := budget.Limit{Amount: budget.Credits(e.Limit), Align: budget.Align(align)}
		if e.OffsetMinutes != 0 { // these zones have the opposite sign
			l.Zone = fmt.Sprintf("Etc/GMT%+d", -e.OffsetMinutes/60)
		}
		return l, nil
	}
}
