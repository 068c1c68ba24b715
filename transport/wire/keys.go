package wire

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/transport/leasedv1"
)

// EncodeKeySettings converts the settings of a key.
func EncodeKeySettings(k budget.KeySettings) *leasedv1.KeySettings {
	out := &leasedv1.KeySettings{Key: k.Key, Plan: k.Plan, Blocked: k.Blocked,
		BlockedForNanos: int64(k.BlockedFor), Record: k.Record}
	for _, o := range k.Overrides {
		out.Overrides = append(out.Overrides,
			&leasedv1.KeyOverride{Limit: encodeLimitAmount(o.LimitAmount), ForNanos: int64(o.For)})
	}
	return out
}

// DecodeKeySettings converts the settings of a key. It checks only the number of overrides: the
// values depend on the budget.
func DecodeKeySettings(in *leasedv1.KeySettings) (budget.KeySettings, error) {
	if err := checkLen("overrides", len(in.GetOverrides()), budget.MaxLimits); err != nil {
		return budget.KeySettings{}, err
	}
	k := budget.KeySettings{Key: in.GetKey(), Plan: in.GetPlan(), Blocked: in.GetBlocked(),
		BlockedFor: time.Duration(in.GetBlockedForNanos()), Record: in.GetRecord()}
	for _, o := range in.GetOverrides() {
		k.Overrides = append(k.Overrides, budget.KeyOverride{
			LimitAmount: decodeLimitAmount(o.GetLimit()), For: time.Duration(o.GetForNanos())})
	}
	return k, nil
}

func encodeLimitAmount(a budget.LimitAmount) *leasedv1.LimitAmount {
	return &leasedv1.LimitAmount{Metric: a.Metric, PerNanos: int64(a.Per), Kind: string(a.Kind),
		Zone: a.Zone, Amount: int64(a.Amount), Burst: int64(a.Burst)}
}

func decodeLimitAmount(in *leasedv1.LimitAmount) budget.LimitAmount {
	return budget.LimitAmount{Metric: in.GetMetric(), Per: time.Duration(in.GetPerNanos()),
		Kind: budget.Kind(in.GetKind()), Zone: in.GetZone(), Amount: budget.Credits(in.GetAmount()),
		Burst: budget.Credits(in.GetBurst())}
}

func encodePlans(plans []budget.Plan) (out []*leasedv1.Plan) {
	for _, p := range plans {
		plan := &leasedv1.Plan{Name: p.Name}
		for _, a := range p.Limits {
			plan.Limits = append(plan.Limits, encodeLimitAmount(a))
		}
		out = append(out, plan)
	}
	return out
}

func decodePlans(in []*leasedv1.Plan) (out []budget.Plan, err error) {
	if err := checkLen("budget.plans", len(in), budget.MaxPlans); err != nil {
		return nil, err
	}
	for _, p := range in {
		if err := checkLen("budget.plans.limits", len(p.GetLimits()), budget.MaxLimits); err != nil {
			return nil, err
		}
		plan := budget.Plan{Name: p.GetName()}
		for _, a := range p.GetLimits() {
			plan.Limits = append(plan.Limits, decodeLimitAmount(a))
		}
		out = append(out, plan)
	}
	return out, nil
}

func encodeHistory(h *budget.History) *leasedv1.History {
	if h == nil {
		return nil
	}
	return &leasedv1.History{Hours: int64(h.Hours), Days: int64(h.Days), Keys: int64(h.Keys)}
}

func decodeHistory(in *leasedv1.History) *budget.History {
	if in == nil {
		return nil
	}
	return &budget.History{Hours: int(in.GetHours()), Days: int(in.GetDays()),
		Keys: int(in.GetKeys())}
}
