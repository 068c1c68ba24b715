package admission

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission/errs"
)

// callTimeout bounds a request to the cluster that does not go through a limiter. It covers a
// leader election.
const callTimeout = 2 * time.Second

// Peek reports whether the account has credits for a request, and charges nothing. A request
// without Cost and Count asks for one credit of every limit if the budget has several metrics. The
// caller needs the permission to read the account, which the permission to lease includes.
//
// Peek reads the account and its ancestors from the leader, so it is correct for a key that this
// process has never seen. Credits that other processes have leased count as used, and sharing and
// waiting requests are ignored. During an outage, Peek reports a known denial or else the budget's
// policy, without regard to what is left of a share.
//
// The labels may name a caller, such as an IP address: see admin.Client.FindAccounts.
func (s *Service) Peek(ctx context.Context, r Request) Decision {
	r.readOnly, r.byName = true, r.namesCaller()
	return s.run(ctx, OpPeek, r, s.peek)
}

// namesCaller reports whether a request's account may have been charged by another front end, under
// a key that it derived. Only requests that carry an inline limit charge that limit.
func (r Request) namesCaller() bool { return r.Limit == nil && len(r.Labels) > 0 }

func (s *Service) peek(ctx context.Context, r Request) Decision {
	u, err := s.readAsReader(ctx, r)
	switch {
	case errors.Is(err, errs.ErrOutage):
		if d := s.peekInOutage(ctx, r); d.Outcome != Forbidden {
			return d
		}
		return rejection(err) // a caller that may only read does not open a limiter
	case err != nil:
		return rejection(err)
	}
	d := u.decide(r)
	d.shadowQuota = u.shadow
	return d
}

// AccountStatus is the state of an account.
type AccountStatus struct {
	Budget string
	// Limits has every limit of the account, followed by those of its ancestors.
	Limits []client.Quota
	// Waiting is the number of requests that are queued for the account at this service.
	Waiting int

	labels budget.Labels
}

// Status reads a request's account as Peek does, and ignores its cost. The status is valid if the
// outcome is Allowed, which it is even if the account has no credits left.
func (s *Service) Status(ctx context.Context, r Request) (status AccountStatus, d Decision) {
	r.readOnly, r.byName = true, r.namesCaller()
	d = s.run(ctx, OpStatus, r, func(ctx context.Context, r Request) Decision {
		u, err := s.readAsReader(ctx, r)
		if err != nil {
			return rejection(err)
		}
		status = AccountStatus{Budget: u.budget, Limits: u.quotas, Waiting: u.waiting,
			labels: u.labels}
		return Decision{Outcome: Allowed}
	})
	return status, d
}

// checkAccount validates and authorizes a request that needs no limiter. It returns the caller's
// name and the sorted labels.
func (s *Service) checkAccount(ctx context.Context, r Request) (string, budget.Labels, error) {
	if err := r.validate(); err != nil {
		return "", nil, err
	}
	name, err := s.authorizer.AuthorizeLease(ctx, r.Caller, r.Budget, r.Labels)
	if err != nil {
		return "", nil, err
	}
	labels, err := validateAccount(r.Budget, r.Labels)
	return name, labels, err
}

// readUsage checks a request of a caller that may lease, and reads its account.
func (s *Service) readUsage(ctx context.Context, r Request) (usage, error) {
	_, labels, err := s.checkAccount(ctx, r)
	if err != nil {
		return usage{}, err
	}
	u, _, err := s.readAccount(ctx, r, labels)
	if errors.Is(err, client.ErrInvalid) && s.CompleteLabels(ctx, &r) {
		u, _, err = s.readAccount(ctx, r, budget.LabelsOf(r.Labels))
	}
	return u, err
}

// readAccount returns the usage of a valid request's account, and its budget.
func (s *Service) readAccount(
	ctx context.Context, r Request, labels budget.Labels,
) (usage, budget.Budget, error) {
	var levels []admin.BudgetStatus
	c := s.client.Admin()
	if !r.byName {
		c = c.Exact()
	}
	err := callCluster(ctx, s.client, callTimeout, func(ctx context.Context) (err error) {
		if levels, r.Labels, err = readHierarchy(ctx, c, r.Budget, r.Labels); err == nil {
			labels = budget.LabelsOf(r.Labels)
			err = checkLabels(levels, labels)
		}
		for i := 0; err == nil && i < len(levels); i++ {
			resolveBlocks(ctx, c, levels[i], labels)
		}
		return err
	})
	if err != nil {
		return usage{}, budget.Budget{}, err
	}
	r.applyAmount(levels[0].Limits)
	var local client.Status
	if entry := s.limiters.cached(r.Budget, r.Labels); entry != nil {
		local = entry.limiterFor(r).Status()
		entry.release()
	}
	u := newUsage(levels, local)
	u.labels = labels
	u.waitFor = func(i int, more budget.Credits) time.Duration {
		return s.readWait(ctx, u.quotas[i].Budget, r.Labels, u.accounts[i].Limit.ID(), more)
	}
	return u, levels[0].Budget, nil
}

// readWait returns when an account has more credits than it has left, or 0 if that is unknown.
func (s *Service) readWait(
	ctx context.Context, name string, labels map[string]string, id budget.LimitID,
	more budget.Credits,
) time.Duration {
	var b admin.BudgetStatus
	err := callCluster(ctx, s.client, callTimeout, func(ctx context.Context) (err error) {
		b, err = s.client.Admin().Exact().WaitingFor(more).GetLevel(ctx, name, labels)
		return err
	})
	i := slices.IndexFunc(b.Limits, func(u admin.LimitUsage) bool { return u.Limit.ID() == id })
	if err != nil || i < 0 {
		return 0
	}
	return b.Limits[i].NextIn
}

// readHierarchy reads the accounts that labels select in a budget and in each of its ancestors. It
// also returns their labels, which differ from the given ones if those are a caller's name.
func readHierarchy(
	ctx context.Context, c *admin.Client, name string, labels map[string]string,
) ([]admin.BudgetStatus, map[string]string, error) {
	// Usually the labels are exactly those of the budget's key, and one read is enough.
	b, err := c.GetBudgetOf(ctx, name, labels)
	if errors.Is(err, client.ErrInvalid) {
		b, err = c.GetLevel(ctx, name, labels)
	}
	if err != nil {
		return nil, labels, err
	}
	if len(b.Accounts) > 0 {
		labels = maps.Clone(labels)
		maps.Copy(labels, b.Accounts[0].Labels)
	}
	levels, err := c.GetHierarchy(ctx, b, labels)
	return levels, labels, err
}

// resolveBlocks sets OpensIn of each blocked limit to the remaining duration of the block, or to 0
// if an operator must clear it. The cluster's value is no earlier than the end of the window, and
// stays as an upper bound if the key's settings cannot be read. It also sets KeyBlocked.
func resolveBlocks(
	ctx context.Context, c *admin.Client, b admin.BudgetStatus, labels budget.Labels,
) {
	var key string
	var sources []string
	applies := func(o admin.Override) bool {
		return o.Key != "" && (o.Key == key || slices.Contains(sources, o.Key))
	}
	readKey := sync.OnceValues(func() (settings budget.KeySettings, err error) {
		if key, err = b.Budget.KeyTemplate().Key(labels); err != nil || key == "" {
			return settings, err
		}
		resolved, err := c.ResolveKey(ctx, b.Budget.Name, key)
		sources = resolved.Sources
		return resolved.Effective, err
	})
	for i := range b.Limits {
		u := &b.Limits[i]
		if !u.Limit.Blocked {
			continue
		}
		settings, err := readKey() // if that fails, the block may be an amount of 0
		u.Limit.KeyBlocked = settings.Blocked || slices.ContainsFunc(b.Overrides,
			func(o admin.Override) bool { return o.Limit == i && o.Amount == 0 && applies(o) })
		if u.OpensIn >= budget.MaxPer {
			u.OpensIn = 0
			continue
		}
		if err != nil {
			continue
		}
		ends := settings.BlockedFor
		for _, o := range b.Overrides {
			if o.Limit == i && o.Amount == 0 && (o.Key == "" || applies(o)) {
				ends = max(ends, o.EndsIn)
			}
		}
		if ends > 0 {
			u.OpensIn = min(u.OpensIn, ends)
		}
	}
}

// checkLabels applies the rule of a session: the labels are those of the key template, and
// optionally those by which a budget of the hierarchy is shared.
func checkLabels(levels []admin.BudgetStatus, labels budget.Labels) error {
	template := levels[0].Budget.KeyTemplate()
	labels = slices.DeleteFunc(slices.Clone(labels), func(l budget.Label) bool {
		return !slices.Contains(template.Labels(), l.Name) &&
			slices.ContainsFunc(levels, func(level admin.BudgetStatus) bool {
				return level.Budget.Sharing != nil && level.Budget.Sharing.By == l.Name
			})
	})
	if err := template.Fits(labels); err != nil {
		return invalidf("budget %q: %v", levels[0].Budget.Name, err)
	}
	return nil
}
