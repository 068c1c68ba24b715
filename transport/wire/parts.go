package wire

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/lease/parts"
	"github.com/leased-io/leased/transport/leasedv1"
)

func encodeRegional(r budget.Regional) *leasedv1.Regional {
	if !r.Enabled() {
		return nil
	}
	return &leasedv1.Regional{SurviveNanos: int64(r.Survive), Percent: int64(r.Percent)}
}

// decodeRegional fills in the default percent. So an empty message fails validation, instead of
// turning the setting off.
func decodeRegional(in *leasedv1.Regional) budget.Regional {
	if in == nil {
		return budget.Regional{}
	}
	r := budget.Regional{Survive: time.Duration(in.GetSurviveNanos()), Percent: int(in.GetPercent())}
	if r.Percent == 0 {
		r.Percent = budget.DefaultRegionalPercent
	}
	return r
}

// EncodePartsAsks converts a holder's asks for parts.
func EncodePartsAsks(asks []lease.PartsAsk) (out []*leasedv1.PartsAsk) {
	for _, a := range asks {
		w := &leasedv1.PartsAsk{Life: a.Limit, Keep: int64(a.Keep), Need: int64(a.Need),
			Want: int64(a.Want), Spent: int64(a.Spent)}
		for i := 0; i < len(a.Cooldown) && a.Cooldown != (parts.Cooldown{}); i++ {
			w.Cooldown = append(w.Cooldown, int64(a.Cooldown[i]))
		}
		out = append(out, w)
	}
	return out
}

// DecodePartsAsks converts and validates a holder's asks for parts.
func DecodePartsAsks(in []*leasedv1.PartsAsk) (out []lease.PartsAsk, err error) {
	if err := checkLen("parts", len(in), parts.MaxAsks); err != nil {
		return nil, err
	}
	for i, w := range in {
		a := parts.Ask{Limit: w.GetLife(), Keep: budget.Credits(w.GetKeep()),
			Need: budget.Credits(w.GetNeed()), Want: budget.Credits(w.GetWant()),
			Spent: budget.Credits(w.GetSpent())}
		if asksForParts(out, a.Limit) {
			return nil, fmt.Errorf("parts[%d].life: is %d again, must be unique", i, a.Limit)
		}
		cooldown := w.GetCooldown()
		for j := range min(len(cooldown), len(a.Cooldown)) {
			a.Cooldown[j] = budget.Credits(cooldown[j])
		}
		err := cmp.Or(checkLen("cooldown", len(cooldown), len(a.Cooldown)), a.Validate())
		if err != nil {
			return nil, fmt.Errorf("parts[%d].%w", i, err)
		}
		out = append(out, a)
	}
	return out, nil
}

func encodePartsGrants(grants []parts.Grant) (out []*leasedv1.PartsGrant) {
	for _, g := range grants {
		out = append(out, &leasedv1.PartsGrant{Life: g.Limit, Size: int64(g.Size),
			PeriodNanos: int64(g.Period), TtlNanos: int64(g.TTL), Target: int64(g.Target)})
	}
	return out
}

// decodePartsGrants accepts at most one grant for each ask, in any order. It drops empty grants.
func decodePartsGrants(in []*leasedv1.PartsGrant, asks []parts.Ask) (out []parts.Grant, err error) {
	if err := checkLen("parts", len(in), len(asks)); err != nil {
		return nil, err
	}
	for i, w := range in {
		g := parts.Grant{Limit: w.GetLife(), Size: budget.Credits(w.GetSize()),
			Period: time.Duration(w.GetPeriodNanos()), TTL: time.Duration(w.GetTtlNanos()),
			Target: budget.Credits(w.GetTarget())}
		switch {
		case g == parts.Grant{}:
			continue
		case !asksForParts(asks, g.Limit):
			return nil, fmt.Errorf("parts[%d].life: %d was not asked for", i, g.Limit)
		case slices.ContainsFunc(out, func(other parts.Grant) bool { return other.Limit == g.Limit }):
			return nil, fmt.Errorf("parts[%d].life: is %d again, must be unique", i, g.Limit)
		}
		if err := cmp.Or(
			checkRange("size", g.Size, 0, budget.MaxAmount),
			checkRange("target", g.Target, 0, budget.MaxAmount),
			// A part without a period could be spent without limit.
			checkRange("period", g.Period, time.Duration(min(1, g.Size)), budget.MaxWait),
			// The TTL is negative if a retry arrives after the lease has expired.
			checkRange("ttl", max(0, g.TTL), 0, budget.MaxRegionalLease),
		); err != nil {
			return nil, fmt.Errorf("parts[%d].%w", i, err)
		}
		out = append(out, g)
	}
	return out, nil
}

func asksForParts(asks []parts.Ask, limit uint64) bool {
	return slices.ContainsFunc(asks, func(a parts.Ask) bool { return a.Limit == limit })
}

func checkRange[T ~int64](field string, value, least, most T) error {
	if value < least || value > most {
		return fmt.Errorf("%s: is %v, must be %v..%v", field, value, least, most)
	}
	return nil
}
