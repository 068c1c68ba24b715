package admission

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/blocks"
	"github.com/leased-io/leased/internal/cost"
	"github.com/leased-io/leased/internal/shadow"
)

// usage is a snapshot of an account and its ancestors, on which Peek decides.
type usage struct {
	budget string
	labels budget.Labels // of the account that was read
	shadow bool          // every level is in shadow mode
	// hasPolicy says that the budget admits requests during an outage.
	hasPolicy bool
	keyed     bool
	layout    cost.Layout
	quotas    []client.Quota // one for each limit of layout
	// accounts has the cluster's view of each limit of layout.
	accounts []admin.LimitUsage
	// overdrawn is by how much this process's debt exceeds what each account has left.
	overdrawn []budget.Credits
	// waiting is the number of requests that wait for the account in this process.
	waiting int
	// waitFor asks the cluster when limit i has more credits than it has left. See readWait.
	waitFor func(i int, more budget.Credits) time.Duration
}

// newUsage combines the cluster's accounts with the credits and debts of the local limiter.
func newUsage(statuses []admin.BudgetStatus, local client.Status) usage {
	own := statuses[0].Budget
	u := usage{budget: own.Name, keyed: own.Keyed, waiting: local.Waiting}
	var limits []budget.Limit
	var chain []*budget.Budget
	for _, s := range statuses {
		chain = append(chain, &s.Budget)
		for _, account := range s.Limits {
			limits = append(limits, account.Limit)
			u.accounts = append(u.accounts, account)
			q, overdrawn := quotaOf(s.Budget.Name, account, local.Limits)
			u.quotas, u.overdrawn = append(u.quotas, q), append(u.overdrawn, overdrawn)
		}
	}
	levels, rules := shadow.Hierarchy(chain)
	u.shadow = rules.Mode == budget.ModeShadow
	u.hasPolicy = u.shadow || rules.Degraded != budget.DegradedClosed
	u.layout = cost.NewLayout(limits, levels, rules)
	for i := range u.quotas {
		u.quotas[i].SharesMetric = u.layout.SharesMetric(i)
	}
	return u
}

// names returns the sorted names that are valid in a cost.
func (u usage) names() []string { return slices.Sorted(slices.Values(u.layout.Names())) }

func quotaOf(
	name string, account admin.LimitUsage, local []client.LimitStatus,
) (q client.Quota, overdrawn budget.Credits) {
	limit := account.Limit
	q = client.Quota{Limit: limit.Bound(), Remaining: account.Left, Reset: account.OpensIn,
		Budget: name, Metric: limit.Metric, Kind: limit.Kind, Per: limit.Per, Zone: limit.Zone}
	for _, l := range local {
		if l.Budget == name && l.LimitID() == limit.ID() {
			q.Remaining += l.Live - l.Owed
			if limit.Paced() && l.Burst == limit.Burst && !l.Blocked { // only the limiter knows its pacer
				q.Remaining = min(q.Remaining, l.Remaining)
			}
		}
	}
	if limit.Concurrent() && !limit.Blocked {
		q.Reset = 0 // slots become free when their holders release them
	}
	if limit.Blocked {
		q.Limit = 0
	}
	q.Remaining, overdrawn = min(max(q.Remaining, 0), q.Limit), max(0, -q.Remaining)
	if limit.Paced() && !limit.Blocked {
		q.Reset = max(q.Reset, limit.RefillTime(q.Limit-q.Remaining))
	}
	if limit.Refills() && !limit.Blocked && q.Limit-q.Remaining > 1 {
		q.Next = cmp.Or(account.NextIn, limit.RefillTime(1))
	}
	if limit.Timed() && !limit.FirstHit && !limit.Blocked && q.Remaining == q.Limit {
		q.Reset = 0
	}
	return q, overdrawn
}

// decide returns the decision that a limiter would make on this usage.
func (u usage) decide(r Request) Decision {
	needs, err := u.needs(r)
	if err != nil {
		return rejection(err)
	}
	u.layout.DrawOnBlock(needs, u.layout.Limits(), u.shadow)
	d := u.decideNeeds(needs)
	if u.layout.DropShadow(needs) {
		waived := d.Outcome != Allowed
		d = u.decideNeeds(needs)
		d.Shadowed = waived && d.Outcome == Allowed
	}
	return d
}

// decideNeeds is decide for the credits that a request draws from each limit.
func (u usage) decideNeeds(needs []budget.Credits) Decision {
	if i := blocks.KeyBlock(u.layout.Limits(), needs); i >= 0 {
		return u.denyBlocked(i)
	}
	var denying client.Quota
	var retry time.Duration
	for i, limit := range u.layout.Limits() {
		q := u.quotas[i]
		switch {
		case needs[i] > q.Limit && !limit.Blocked:
			return u.deny(q, &client.TooLargeError{Budget: u.budget, LimitOf: q.Budget,
				Metric: q.Metric, Kind: q.Kind, Per: q.Per, Zone: q.Zone, Amount: q.Limit, Cost: needs[i]})
		case needs[i] > 0 && limit.Blocked:
			return u.denyBlocked(i)
		case needs[i] > q.Remaining:
			if after := u.retryAfter(i, needs[i]); !denying.Known() || after > retry {
				denying, retry = q, after
			}
		}
	}
	if q := denying; q.Known() {
		return u.deny(q, &client.DeniedError{Budget: u.budget, LimitOf: q.Budget, Metric: q.Metric,
			Kind: q.Kind, Per: q.Per, Zone: q.Zone, Left: q.Remaining, RetryAfter: retry})
	}
	return Decision{Outcome: Allowed, Quota: u.tightest(needs)}
}

func (u usage) denyBlocked(i int) Decision {
	q := u.quotas[i]
	return u.deny(q, &client.DeniedError{Budget: u.budget, LimitOf: q.Budget, Metric: q.Metric,
		Kind: q.Kind, Per: q.Per, Zone: q.Zone, Blocked: true, RetryAfter: q.Reset,
		KeyBlocked: u.layout.Limits()[i].KeyBlocked})
}

// retryAfter returns the time until limit i has need credits, which is more than it has left.
func (u usage) retryAfter(i int, need budget.Credits) time.Duration {
	q, account := u.quotas[i], u.accounts[i]
	more, wait := need-q.Remaining+u.overdrawn[i], account.NextIn
	switch {
	case account.Limit.Concurrent():
		return q.Reset
	case account.Limit.Paced() && need <= account.Left: // only this process's pacer denies it
		return account.Limit.RefillTime(more)
	case more > 1:
		wait = u.waitFor(i, more)
	}
	return cmp.Or(wait, q.Reset)
}

func (u usage) deny(q client.Quota, err error) Decision {
	d := rejection(err)
	d.Quota, d.KeyBlocked = q, u.isKeyBlocked()
	return d.final(u.shadow, false)
}

// isKeyBlocked is Decision.KeyBlocked for the account.
func (u usage) isKeyBlocked() bool {
	return blocks.HasBlockedLevel(u.layout.Limits(), u.layout.Levels())
}

// tightest returns the quota that allows the fewest further requests with these needs.
func (u usage) tightest(needs []budget.Credits) (tightest client.Quota) {
	var least budget.Headroom
	for i, need := range needs {
		q := u.quotas[i]
		room := budget.Headroom{Remaining: q.Remaining, Cost: need, Per: q.Per}
		if need > 0 && (!tightest.Known() || room.Less(least)) {
			tightest, least = q, room
		}
	}
	return tightest
}

// needs returns the credits that a request draws from each limit.
func (u usage) needs(r Request) ([]budget.Credits, error) {
	needs := slices.Repeat([]budget.Credits{1}, len(u.quotas))
	if r.Cost == nil && r.Count == 0 && len(u.layout.Names()) != 1 {
		return needs, nil
	}
	if err := r.checkComplete(u.names); err != nil {
		return nil, err
	}
	named, err := r.namedCost(&u.layout)
	if err != nil {
		return nil, err
	}
	if err = u.layout.Validate(named); err == nil {
		err = u.layout.Resolve(needs, named)
	}
	if invalid, ok := errors.AsType[*cost.Error](err); ok {
		err = u.costError(invalid)
	}
	return needs, err
}

// costError reports an invalid cost as an invalid field of the request.
func (u usage) costError(e *cost.Error) error {
	valid := strings.Join(u.names(), ", ")
	switch e.Reason {
	case cost.UnknownName:
		return invalidf("cost: unknown metric %.128q, budget %q has: %s", e.Name, u.budget, valid)
	case cost.OutOfRange:
		return invalidf("cost: %s is %d, must be in 0..%d", e.Name, e.N, budget.MaxAmount)
	case cost.Overflow:
		return invalidf("cost: the weighted total of %s must be at most %d",
			e.Weight.Metric, budget.MaxAmount)
	}
	return invalidf("cost: is empty, must name metrics of budget %q: %s", u.budget, valid)
}
