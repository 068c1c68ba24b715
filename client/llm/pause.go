package llm

import (
	"context"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/llm/dialect"
)

// pausedAmount is the amount of a paused limit. Clusters of older versions reject 0.
const pausedAmount = 1

// Pause throttles the whole fleet to at most one request per period on a budget, or on one of its
// keys, for the backoff time that a provider requested. It does nothing if an operator has
// overridden that limit, because the override would be lost, or if the budget does not limit
// requests. Models that have their own provider limits but share the budget are also paused, except
// those that a Transport is configured for.
//
// The pause expires by itself, or earlier when resume is called. Errors are those of
// admin.Client.SetLimit.
func Pause(
	ctx context.Context, fleet *admin.Client, name, key string, d time.Duration,
) (resume func(context.Context) error, err error) {
	resume = func(context.Context) error { return nil }
	status, err := fleet.Exact().GetBudget(ctx, name, key)
	if err != nil {
		return nil, err
	}
	i := limitToPause(status.Budget.Limits)
	if i < 0 {
		return resume, nil
	}
	for _, set := range status.Overrides {
		ours := set.Amount == pausedAmount && set.EndsIn > 0
		if set.Limit == i && set.Key == key && (!ours || set.EndsIn >= d) {
			return resume, nil // it is paused already, or an operator has overridden it
		}
	}
	limit := status.Budget.Limits[i]
	setting := admin.LimitSetting{
		Metric: limit.Metric, Per: limit.Per, Kind: limit.Kind, Key: key, Amount: pausedAmount, For: d,
	}
	result, err := fleet.SetLimit(ctx, name, setting, admin.IfRevision(status.Revision))
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		setting.Amount, setting.For, setting.Clear = 0, 0, true
		_, err := fleet.SetLimit(ctx, name, setting, admin.IfRevision(result.Revision))
		return err
	}, nil
}

// limitToPause returns the index of the first request limit that can have an override, or -1 if
// requests are not limited. If all are ambiguous it returns the first, so that SetLimit reports it.
func limitToPause(limits []budget.Limit) int {
	for i, l := range limits {
		if limitsRequests(l) && !l.Ambiguous(limits) {
			return i
		}
	}
	return slices.IndexFunc(limits, limitsRequests)
}

func limitsRequests(l budget.Limit) bool { return l.Metric == dialect.Requests }
