package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering"
	"github.com/leased-io/leased/internal/wildcard"
)

// Limit applies a budget to requests. The budget's key template selects the account from the labels
// of the virtual key and of Config.Each, and from the labels key, model and deployment.
type Limit struct {
	Budget string
	// Models restricts the limit to the models or model families that match one of these patterns, in
	// which * is any text. Empty means all requests.
	Models []string
	// MissingLabel is the policy for a request that lacks a label of the key template.
	MissingLabel MissingLabel
}

// MissingLabel is the policy for a request that lacks a label that a limit needs.
type MissingLabel uint8

// The policies.
const (
	MissingLabelReject MissingLabel = iota // respond with status 403
	MissingLabelShare                      // use the value "unknown", which such requests share
	MissingLabelSkip                       // do not apply the limit
)

// The labels that the gateway sets itself.
const (
	labelKey        = admission.KeyLabel // the name of the virtual key, or a hash of the API key
	labelModel      = "model"            // the model family
	labelDeployment = "deployment"
)

const (
	// readTimeout bounds the reading of a budget. It covers a leader election.
	readTimeout = 10 * time.Second
	// labelsTTL is how long requests use a budget's labels before they are read again.
	labelsTTL = 5 * time.Second
)

// limit is a Limit in use.
type limit struct {
	Limit
	attached bool // it is Config.Limiter or Config.Keyed, whose labels are those of Each
	labels   atomic.Pointer[budgetLabels]

	rereading sync.Mutex // held by rereadLabels
	rereadAt  time.Time  // when its last read began
}

// budgetLabels are the labels that select an account of a budget.
type budgetLabels struct {
	template  budget.Template
	required  []string // those of the template
	optional  []string // those by which the budget or an ancestor is shared
	hierarchy []string // the names of the budget and its ancestors
	readAt    time.Time
	reading   atomic.Bool // a newer version is being read
}

// attachedBudget returns the budget of Keyed or Limiter, or "" if neither is set.
func (c Config) attachedBudget() string {
	switch {
	case c.Keyed != nil:
		return c.Keyed.Status().Budget
	case c.Limiter != nil:
		return c.Limiter.Status().Budget
	}
	return ""
}

// attachedLimit returns the limit of Config.Limiter or Config.Keyed, or nil if neither is set.
func (g *Gateway) attachedLimit(c Config) *limit {
	l := &limit{Limit: Limit{Budget: c.attachedBudget(), MissingLabel: MissingLabelShare},
		attached: true}
	switch {
	case c.Keyed != nil:
		g.admission.AttachKeyed(c.Keyed)
	case c.Limiter != nil:
		g.admission.Attach(c.Limiter)
	default:
		return nil
	}
	template := c.Each.Template()
	l.labels.Store(&budgetLabels{template: template, required: template.Labels()})
	return l
}

// openLimit reads the labels of a limit's budget, and checks that requests can be charged to it.
func (g *Gateway) openLimit(ctx context.Context, rt *routing, l *limit) error {
	if !l.attached {
		labels, err := g.initialLabels(ctx, rt.Budgets, l.Budget)
		if err != nil {
			return err
		}
		l.labels.Store(labels)
		if err := rt.CheckLabels(l.Budget, labels.template); err != nil {
			return err
		}
	}
	values := map[string]string{}
	for _, name := range l.labels.Load().required {
		values[name] = unknownValue
	}
	status := g.admission.Account(authz.Self(), l.Budget, values).Status()
	if len(status.Names) == 0 && status.Reason != nil && !l.attached {
		return status.Reason
	}
	if err := metering.Check(&status, rt.Prices); err != nil {
		g.log.Warn("budget has a limit that cannot be applied", "error", err)
	}
	return nil
}

// ErrBudgetMismatch is returned when a budget needs a label that no request has, or would be
// charged twice.
var ErrBudgetMismatch = errors.New("the budget does not fit the gateway")

// CheckLabels returns an error that matches ErrBudgetMismatch if no request can have one of the
// labels of a budget's key template. Virtual keys can have any label.
func (c Config) CheckLabels(name string, template budget.Template) error {
	known := append(c.Each.Template().Labels(), labelKey, labelModel, labelDeployment)
	for _, label := range template.Labels() {
		if !c.VirtualKeys && !slices.Contains(known, label) {
			return fmt.Errorf("%w: budget %q needs the label %q: use virtual keys, or take the label "+
				"from a header", ErrBudgetMismatch, name, label)
		}
	}
	return nil
}

// initialLabels is readLabels, but takes a budget from its definition during an outage.
func (g *Gateway) initialLabels(
	ctx context.Context, defined []budget.Budget, name string,
) (*budgetLabels, error) {
	var levels []budget.Budget
	for next := name; len(levels) < budget.MaxLevels; next = levels[len(levels)-1].Parent {
		i := slices.IndexFunc(defined, func(b budget.Budget) bool { return b.Name == next })
		if i < 0 {
			break
		}
		levels = append(levels, defined[i])
	}
	if len(levels) == 0 {
		return g.readLabels(ctx, name)
	}
	ctx, cancel := g.client.UntilOutage(ctx)
	defer cancel()
	labels, err := g.readLabels(ctx, name)
	if errors.Is(err, client.ErrUnavailable) && g.client.Outage() > 0 {
		return newBudgetLabels(levels), nil
	}
	return labels, err
}

func (g *Gateway) readLabels(ctx context.Context, name string) (*budgetLabels, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	b, err := g.client.Admin().GetBudget(ctx, name, "")
	if err != nil {
		return nil, err
	}
	statuses, err := g.client.Admin().GetHierarchy(ctx, b, nil)
	if err != nil {
		return nil, err
	}
	levels := make([]budget.Budget, len(statuses))
	for i, status := range statuses {
		levels[i] = status.Budget
	}
	return newBudgetLabels(levels), nil
}

// newBudgetLabels returns the labels of a budget, which its ancestors follow.
func newBudgetLabels(levels []budget.Budget) *budgetLabels {
	labels := &budgetLabels{template: levels[0].KeyTemplate(), readAt: time.Now()}
	labels.required = labels.template.Labels()
	for _, b := range levels {
		if b.Sharing != nil && !slices.Contains(labels.required, b.Sharing.By) {
			labels.optional = append(labels.optional, b.Sharing.By)
		}
		labels.hierarchy = append(labels.hierarchy, b.Name)
	}
	return labels
}

// labelsOf returns the labels of a limit. It refreshes them in the background, because a budget's
// key template can change while the gateway runs.
func (g *Gateway) labelsOf(l *limit) *budgetLabels {
	old := l.labels.Load()
	if !l.attached && time.Since(old.readAt) > labelsTTL && !old.reading.Swap(true) {
		g.workers.start(func(ctx context.Context) {
			labels, err := g.readLabels(ctx, l.Budget)
			if err != nil { // the limiter reports the outage
				labels = &budgetLabels{template: old.template, required: old.required,
					optional: old.optional, readAt: time.Now()}
			}
			l.labels.Store(labels)
		})
	}
	return old
}

// rereadLabels reads the labels of a limit, which may be nil, after a request that began at since
// was rejected as invalid. Concurrent requests share a read.
func (g *Gateway) rereadLabels(ctx context.Context, l *limit, since time.Time) {
	if l == nil || l.attached {
		return
	}
	l.rereading.Lock()
	defer l.rereading.Unlock()
	if l.rereadAt.After(since) {
		return
	}
	began := time.Now()
	if labels, err := g.readLabels(ctx, l.Budget); err == nil {
		l.labels.Store(labels)
		l.rereadAt = began
	}
}

// accounts returns the accounts that a request to a deployment is charged to: the caller's, and
// then the deployment's. The model is the caller's name for it, and empty if there is none.
func (g *Gateway) accounts(
	c *caller, d *deployment, model string,
) (accounts []*admission.Account, _ *dialect.Denial) {
	family, renamed := d.Provider.Family(model), d.upstreamModel(model)
	upstreamFamily := family
	if renamed != model {
		upstreamFamily = d.Provider.Family(renamed)
	}
	for _, l := range c.routing.limits {
		if !l.appliesTo(model, family, renamed, upstreamFamily) {
			continue
		}
		account, denial := g.account(c, l, d, family)
		if denial != nil && !g.admission.AdmitsWithoutKey(context.Background(), authz.Self(), l.Budget) {
			return nil, denial
		}
		if account != nil {
			accounts = append(accounts, account)
		}
	}
	if d.limit == nil {
		return accounts, nil
	}
	own, denial := g.account(c, d.limit, d, upstreamFamily)
	return append(accounts, own), denial
}

// appliesTo reports whether a limit applies to a model, given all of its names.
func (l *limit) appliesTo(names ...string) bool {
	return len(l.Models) == 0 ||
		slices.ContainsFunc(names, func(name string) bool { return wildcard.MatchAny(l.Models, name) })
}

// account returns a request's account in one limit, or nil if the limit is skipped. Callers have no
// identity in the cluster, so the gateway uses every account with its own permissions.
func (g *Gateway) account(
	c *caller, l *limit, d *deployment, family string,
) (*admission.Account, *dialect.Denial) {
	labels := g.labelsOf(l)
	values := make(map[string]string, len(labels.required))
	missing := ""
	for _, name := range labels.required {
		value := c.label(name, d, family)
		switch {
		case value == "" && l.MissingLabel == MissingLabelSkip:
			return nil, nil
		case value == "" && l.MissingLabel == MissingLabelReject:
			missing = cmp.Or(missing, name)
		default:
			values[name] = cmp.Or(value, unknownValue)
		}
	}
	if missing != "" {
		r := admission.Request{Caller: authz.Self(), Budget: l.Budget, Labels: values}
		if !g.admission.CompleteLabels(context.Background(), &r) {
			return nil, &dialect.Denial{Reason: dialect.Forbidden, Message: fmt.Sprintf(
				"budget %q needs the label %q, which the request's key or headers do not have",
				l.Budget, missing)}
		}
		values = r.Labels
	}
	if len(values) > 1 { // a single valid value is a valid key
		if _, err := labels.template.Key(budget.LabelsOf(values)); err != nil {
			return nil, &dialect.Denial{Reason: dialect.Malformed, Message: err.Error()}
		}
	}
	for _, name := range labels.optional {
		if value := c.label(name, d, family); value != "" {
			values[name] = value
		}
	}
	return g.admission.Account(authz.Self(), l.Budget, values), nil
}

// limiters implements metering.Call.Limiters.
func (a *attempt) limiters(_ context.Context, family string) []metering.Limiter {
	c, d, accounts := a.caller, a.deployment, a.accounts
	if c.call.Class == dialect.Session && family != "" &&
		family != d.Provider.Family(d.upstreamModel(c.model)) {
		// An event of a WebSocket has named its own model.
		var denial *dialect.Denial
		if accounts, denial = c.gateway.accounts(c, d, family); denial == nil {
			denial = c.checkSessionModel(d, family)
		}
		if denial != nil {
			return []metering.Limiter{rejecting(denial.Message)}
		}
	}
	limiters := make([]metering.Limiter, len(accounts))
	for i, account := range accounts {
		limiters[i] = account
	}
	return limiters
}

// rejecting is a limiter that rejects every request with a message.
type rejecting string

// Reserve implements metering.Limiter.
func (r rejecting) Reserve(context.Context, client.Cost) (*client.Reservation, error) {
	return nil, fmt.Errorf("%w: %s", client.ErrDenied, string(r))
}

// Status implements metering.Limiter.
func (rejecting) Status() client.Status { return client.Status{Names: []string{dialect.Requests}} }
