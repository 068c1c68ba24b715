package wire

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/transport/leasedv1"
)

// EncodeBudget converts a budget as an operator puts it, or as the coordinator keeps it.
func EncodeBudget(b budget.Budget) *leasedv1.Budget {
	return &leasedv1.Budget{Name: b.Name, Keyed: b.Keyed, Limits: EncodeLimits(b.Limits),
		Weights: encodeWeights(b.Weights), KeyTemplate: b.Template, Parent: b.Parent,
		Rules: EncodeRules(b.Rules), Sharing: encodeSharing(b.Sharing), Plans: encodePlans(b.Plans),
		History: encodeHistory(b.History), Owner: encodeOwner(b.Owner),
		Sources: encodeSources(b.Sources)}
}

// DecodePut converts the budget that an operator puts. It is valid, but for what only the
// coordinator can judge: its time zones and its parent.
func DecodePut(in *leasedv1.Budget) (budget.Budget, error) {
	if in == nil {
		return budget.Budget{}, errors.New("budget: is missing")
	}
	b, err := decodeBudget(in)
	if err != nil {
		return budget.Budget{}, err
	}
	for i := range b.Limits {
		b.Limits[i].Lease = 0 // the coordinator chooses it
		b.Limits[i] = b.Limits[i].ZeroBlocks()
	}
	if err := b.Validate(); err != nil {
		return budget.Budget{}, fmt.Errorf("budget: %w", err)
	}
	return b, nil
}

// DecodeBudget converts a budget that the coordinator keeps. Only what arithmetic rests on is
// checked, since a newer coordinator may allow names that this version does not.
func DecodeBudget(in *leasedv1.Budget) (budget.Budget, error) {
	b, err := decodeBudget(in)
	if err == nil {
		err = checkPolicy(b.Limits, b.Rules)
	}
	if err == nil && b.Template != "" {
		if _, bad := budget.ParseTemplate(b.Template); bad != nil {
			err = fmt.Errorf("key %q: %w", b.Template, bad)
		}
	}
	if err != nil {
		return budget.Budget{}, fmt.Errorf("budget %q: %w", in.GetName(), err)
	}
	return b, nil
}

// decodeBudget copies a budget. It checks the length of each list, and no value.
func decodeBudget(in *leasedv1.Budget) (b budget.Budget, err error) {
	b = budget.Budget{Name: in.GetName(), Keyed: in.GetKeyed(), Rules: decodeRules(in.GetRules()),
		Template: in.GetKeyTemplate(), Parent: in.GetParent(), History: decodeHistory(in.GetHistory()),
		Owner: decodeOwner(in.GetOwner())}
	if b.Limits, err = decodeLimits("budget.limits", in.GetLimits()); err != nil {
		return b, err
	}
	if b.Weights, err = decodeWeights("budget.weights", in.GetWeights()); err != nil {
		return b, err
	}
	if b.Plans, err = decodePlans(in.GetPlans()); err != nil {
		return b, err
	}
	if b.Sources, err = decodeSources(in.GetSources()); err != nil {
		return b, err
	}
	b.Sharing, err = decodeSharing("budget.sharing", in.GetSharing())
	return b, err
}

func encodeOwner(o budget.Owner) *leasedv1.Owner {
	if o.IsZero() {
		return nil
	}
	return &leasedv1.Owner{Source: o.Source, Fleet: o.Fleet, Digest: o.Digest, Created: o.Created}
}

func decodeOwner(in *leasedv1.Owner) budget.Owner {
	return budget.Owner{Source: in.GetSource(), Fleet: in.GetFleet(), Digest: in.GetDigest(),
		Created: in.GetCreated()}
}

func encodeSources(sources []budget.Source) (out []*leasedv1.BudgetSource) {
	for _, s := range sources {
		out = append(out,
			&leasedv1.BudgetSource{Kind: s.Kind, Name: s.Name, Version: s.Version, Record: s.Record})
	}
	return out
}

func decodeSources(in []*leasedv1.BudgetSource) (out []budget.Source, err error) {
	if err := checkLen("budget.sources", len(in), budget.MaxSources); err != nil {
		return nil, err
	}
	for _, s := range in {
		out = append(out, budget.Source{Kind: s.GetKind(), Name: s.GetName(), Version: s.GetVersion(),
			Record: s.GetRecord()})
	}
	return out, nil
}

// EncodeLimits converts limits in their order, by which asks and grants name them.
func EncodeLimits(limits []budget.Limit) []*leasedv1.Limit {
	out := make([]*leasedv1.Limit, 0, len(limits))
	for _, l := range limits {
		out = append(out, EncodeLimit(l))
	}
	return out
}

// EncodeLimit converts one limit. Earlier releases reject a paced burst, so that has its own field
// and they read the capacity instead.
func EncodeLimit(l budget.Limit) *leasedv1.Limit {
	var pacedBurst budget.Credits
	if l.Paced() {
		pacedBurst, l.Burst = l.Burst, l.Capacity()
	}
	return &leasedv1.Limit{
		Metric:     l.Metric,
		Kind:       string(l.Kind),
		Amount:     int64(l.Amount),
		PerNanos:   int64(l.Per),
		Slots:      int32(l.Slots),
		Burst:      int64(l.Burst),
		PacedBurst: int64(pacedBurst),
		LeaseNanos: int64(l.Lease),
		Align:      string(l.Align),
		Zone:       l.Zone,
		Blocked:    l.Blocked,
		KeyBlocked: l.KeyBlocked,
		FirstHit:   l.FirstHit,
	}
}

// DecodeLimit converts one limit that the coordinator has in force. Its numbers are valid.
func DecodeLimit(in *leasedv1.Limit) (budget.Limit, error) {
	l := decodeLimit(in)
	return l, l.Validate()
}

func decodeLimit(in *leasedv1.Limit) budget.Limit {
	l := budget.Limit{
		Metric: in.GetMetric(),
		Kind:   budget.Kind(in.GetKind()),
		Amount: budget.Credits(in.GetAmount()),
		Per:    time.Duration(in.GetPerNanos()),
		Slots:  int(in.GetSlots()),
		Burst:  budget.Credits(cmp.Or(in.GetPacedBurst(), in.GetBurst())),
		Lease:  time.Duration(in.GetLeaseNanos()),
		Align:  budget.Align(in.GetAlign()),
		Zone:   in.GetZone(),

		Blocked:    in.GetBlocked(),
		KeyBlocked: in.GetKeyBlocked(),
		FirstHit:   in.GetFirstHit(),
	}
	if l.Kind == "" {
		l.Kind = budget.KindWindow
	}
	return l
}

func decodeLimits(field string, in []*leasedv1.Limit) (out []budget.Limit, err error) {
	if err := checkLen(field, len(in), budget.MaxLimits); err != nil {
		return nil, err
	}
	for _, l := range in {
		out = append(out, decodeLimit(l))
	}
	return out, nil
}

// EncodeRules converts what a budget tells its limiters beside its limits; nil: the default.
func EncodeRules(r budget.Rules) *leasedv1.Rules {
	if r.Equal(budget.Rules{}) {
		return nil
	}
	return &leasedv1.Rules{
		Mode:          string(r.Mode),
		Degraded:      string(r.Degraded),
		Share:         r.Share,
		Unlimited:     r.Unlimited,
		Regional:      encodeRegional(r.Regional),
		DefaultMetric: r.DefaultMetric,
	}
}

func decodeRules(in *leasedv1.Rules) budget.Rules {
	return budget.Rules{
		Mode:          budget.Mode(in.GetMode()),
		Degraded:      budget.Degraded(in.GetDegraded()),
		Share:         in.GetShare(),
		Unlimited:     in.GetUnlimited(),
		Regional:      decodeRegional(in.GetRegional()),
		DefaultMetric: in.GetDefaultMetric(),
	}
}

// decodePolicy converts what a limiter is told of its budget. Its numbers are valid.
func decodePolicy(
	limits []*leasedv1.Limit, rules *leasedv1.Rules,
) ([]budget.Limit, budget.Rules, error) {
	r := decodeRules(rules)
	l, err := decodeLimits("limits", limits)
	if err == nil {
		err = checkPolicy(l, r)
	}
	return l, r, err
}

func checkPolicy(limits []budget.Limit, rules budget.Rules) error {
	if err := rules.Validate(); err != nil {
		return err
	}
	if len(limits) == 0 && len(rules.Unlimited) == 0 {
		return errors.New("limits: none, and no metrics that are unlimited")
	}
	for i, l := range limits {
		if err := l.Validate(); err != nil {
			return fmt.Errorf("limits[%d]: %w", i, err)
		}
	}
	return nil
}

func encodeWeights(weights []budget.Weight) (out []*leasedv1.Weight) {
	for _, w := range weights {
		out = append(out, &leasedv1.Weight{Metric: w.Metric, Cost: w.Cost, Times: w.Times})
	}
	return out
}

func decodeWeights(field string, in []*leasedv1.Weight) (out []budget.Weight, err error) {
	if err := checkLen(field, len(in), budget.MaxWeights); err != nil {
		return nil, err
	}
	for _, w := range in {
		out = append(out,
			budget.Weight{Metric: w.GetMetric(), Cost: w.GetCost(), Times: w.GetTimes()})
	}
	return out, nil
}

func encodeLevels(levels budget.Levels) (out []*leasedv1.Level) {
	for _, l := range levels {
		out = append(out, &leasedv1.Level{Budget: l.Budget, Limits: uint32(l.Limits),
			Weights: encodeWeights(l.Weights), Shadow: l.Shadow, KeyLabels: l.KeyLabels})
	}
	return out
}

// decodeLevels converts which budget each of the limits belongs to.
func decodeLevels(in []*leasedv1.Level, limits []budget.Limit) (levels budget.Levels, err error) {
	if err := checkLen("levels", len(in), budget.MaxLevels); err != nil {
		return nil, err
	}
	for i, l := range in {
		level := budget.Level{Budget: l.GetBudget(), Limits: int(l.GetLimits()), Shadow: l.GetShadow(),
			KeyLabels: l.GetKeyLabels()}
		level.Weights, err = decodeWeights(fmt.Sprintf("levels[%d].weights", i), l.GetWeights())
		if err != nil {
			return nil, err
		}
		levels = append(levels, level)
	}
	return levels, levels.Validate(limits)
}

// rulesForLevels returns the rules that a limiter follows. If the budget has an enforced ancestor,
// the cluster reports shadow mode only for the clients that ignore budget.Level.Shadow.
func rulesForLevels(rules budget.Rules, levels budget.Levels) budget.Rules {
	if len(levels) > 0 && levels[0].Shadow {
		rules.Mode = budget.ModeLeased
	}
	return rules
}

func encodeSharing(s *budget.Sharing) *leasedv1.Sharing {
	if s == nil {
		return nil
	}
	return &leasedv1.Sharing{By: s.By, Weights: encodePortions(s.Weights),
		Guaranteed: encodePortions(s.Guaranteed), Reserved: s.Reserved}
}

func decodeSharing(field string, in *leasedv1.Sharing) (s *budget.Sharing, err error) {
	if in == nil {
		return nil, nil
	}
	s = &budget.Sharing{By: in.GetBy(), Reserved: in.GetReserved()}
	if s.Weights, err = decodePortions(field+".weights", in.GetWeights()); err != nil {
		return nil, err
	}
	s.Guaranteed, err = decodePortions(field+".guaranteed", in.GetGuaranteed())
	return s, err
}

func encodePortions(portions []budget.Portion) (out []*leasedv1.Portion) {
	for _, p := range portions {
		out = append(out, &leasedv1.Portion{Tenant: p.Tenant, N: p.N})
	}
	return out
}

func decodePortions(field string, in []*leasedv1.Portion) (out []budget.Portion, err error) {
	if err := checkLen(field, len(in), budget.MaxShares); err != nil {
		return nil, err
	}
	for _, p := range in {
		out = append(out, budget.Portion{Tenant: p.GetTenant(), N: p.GetN()})
	}
	return out, nil
}
