package admission

import (
	"maps"
	"slices"
	"strings"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/core/budget"
)

// usage is a snapshot of an account and its ancestors, on which Peek decides.
type usage struct {
	budget string
	shadow bool
	limits []limitUsage
	names  []string // valid in a cost
	// waiting is the number of requests that wait for the account in this process.
	waiting int
}

type limitUsage struct {
	quota   client.Quota
	limit   budget.Limit
	weights []budget.Weight // the costs that draw on the limit
}

// newUsage combines the cluster's accounts with the credits and debts of the local limiter.
func newUsage(statuses []admin.BudgetStatus, local client.Status) usage {
	own := statuses[0].Budget
	u := usage{budget: own.Name, shadow: own.Mode == budget.ModeShadow,
		names: slices.Clone(own.Unlimited), waiting: local.Waiting}
	var levels budget.Levels
	for _, s := range statuses {
		levels = append(levels,
			budget.Level{Budget: s.Budget.Name, Limits: len(s.Limits), Weights: s.Budget.Weights})
	}
	for _, s := range statuses {
		for _, account := range s.Limits {
			weights := levels.Draws(len(u.limits), account.Limit.Metric)
			for _, w := range weights {
				u.names = append(u.names, w.Cost)
			}
			u.limits = append(u.limits, limitUsage{limit: account.Limit, weights: weights,
				quota: quotaOf(s.Budget.Name, account, local.Limits)})
		}
	}
	slices.Sort(u.names)
	u.names = slices.Compact(u.names)
	return u
}

func quotaOf(name string, account admin.LimitUsage, local []client.LimitStatus) client.Quota {
	limit := account.Limit
	q := client.Quota{Limit: limit.Bound(), Remaining: account.Left, Reset: account.OpensIn,
		Budget: name, Metric: limit.Metric, Kind: limit.Kind, Per: limit.Per}
	for _, l := range local {
		if l.Budget == name && l.Metric == q.Metric && l.Kind == q.Kind && l.Per == q.Per {
			q.Remaining += l.Live - l.Owed
		}
	}
	if limit.Concurrent() {
		q.Reset = 0 // slots become free when their holders release them
	}
	if limit.Blocked {
		q.Limit = 0
	}
	q.Remaining = min(max(q.Remaining, 0), q.Limit)
	if limit.Refills() && !limit.Blocked { // the cluster looks no further than the present window
		q.Reset = max(q.Reset, limit.RefillTime(q.Limit-q.Remaining))
	}
	if limit.Timed() && !limit.Blocked && q.Remaining == q.Limit {
		q.Reset = 0
	}
	return q
}

// decide returns the decision that a limiter would make on this usage.
func (u usage) decide(r Request) Decision {
	needs, err := u.needs(r)
	if err != nil {
		return rejection(err)
	}
	var tightest, denying client.Quota
	for i, l := range u.limits {
		q := l.quota
		switch {
		case needs[i] > q.Limit && !l.limit.Blocked:
			return u.deny(q, &client.TooLargeError{Budget: u.budget, LimitOf: q.Budget,
				Metric: q.Metric, Kind: q.Kind, Per: q.Per, Amount: q.Limit, Cost: needs[i]})
		case needs[i] > 0 && l.limit.Blocked:
			return u.deny(q, &client.DeniedError{Budget: u.budget, LimitOf: q.Budget,
				Metric: q.Metric, Per: q.Per, Blocked: true})
		case needs[i] > q.Remaining && (!denying.Known() || q.Reset > denying.Reset):
			denying = q
		case needs[i] > 0 && (!tightest.Known() || isTighter(q, tightest)):
			tightest = q
		}
	}
	if q := denying; q.Known() {
		return u.deny(q, &client.DeniedError{Budget: u.budget, LimitOf: q.Budget, Metric: q.Metric,
			Per: q.Per, Left: q.Remaining, RetryAfter: q.Reset})
	}
	return Decision{Outcome: Allowed, Quota: tightest}
}

func (u usage) deny(q client.Quota, err error) Decision {
	d := rejection(err)
	if u.shadow {
		d = Decision{Outcome: Allowed, Shadowed: true}
	}
	d.Quota = q
	return d
}

// isTighter reports whether a has a smaller part of its limit left than b.
func isTighter(a, b client.Quota) bool {
	return float64(a.Remaining)*float64(b.Limit) < float64(b.Remaining)*float64(a.Limit)
}

// needs returns the credits that a request draws from each limit.
func (u usage) needs(r Request) ([]budget.Credits, error) {
	if r.Cost == nil && r.Count == 0 && len(u.names) != 1 {
		return slices.Repeat([]budget.Credits{1}, len(u.limits)), nil
	}
	cost, err := r.namedCost(func() []string { return u.names })
	if err != nil {
		return nil, err
	}
	if err := u.validate(cost); err != nil {
		return nil, err
	}
	needs := make([]budget.Credits, len(u.limits))
	for i, l := range u.limits {
		for _, w := range l.weights {
			drawn, ok := w.Of(budget.Credits(cost[w.Cost]))
			if needs[i] += drawn; !ok || needs[i] > budget.MaxAmount {
				return nil, invalidf("cost: the weighted total of %s must be at most %d",
					w.Metric, budget.MaxAmount)
			}
		}
	}
	return needs, nil
}

func (u usage) validate(cost client.Cost) error {
	allowed := strings.Join(u.names, ", ")
	if len(cost) == 0 {
		return invalidf("cost: is empty, must name metrics of budget %q: %s", u.budget, allowed)
	}
	for _, name := range slices.Sorted(maps.Keys(cost)) {
		if !slices.Contains(u.names, name) {
			return invalidf("cost: unknown metric %.128q, budget %q has: %s", name, u.budget, allowed)
		}
		if n := cost[name]; n < 0 || n > int64(budget.MaxAmount) {
			return invalidf("cost: %s is %d, must be in 0..%d", name, n, budget.MaxAmount)
		}
	}
	return nil
}
