package fsm

import (
	"fmt"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/quote"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/internal/documents"
)

// SetLimit overrides the amount of a limit, for everybody or for one key, until it is cleared or
// for a time. From version 7 on, a PutBudget keeps overrides as budget.CarryOver and
// budget.KeepsCommonOverride say. Before that, an override ends with its limit, and one for
// all keys with any change of the limit. ADR 0014 and ADR 0037 have the reasons.
type SetLimit struct {
	Budget string `cbor:"1,keyasint"`
	// Metric, Per, Kind and Zone name exactly one limit, as in budget.LimitAmount.
	Metric string        `cbor:"2,keyasint"`
	Per    time.Duration `cbor:"3,keyasint,omitempty"`
	Kind   budget.Kind   `cbor:"4,keyasint,omitempty"`
	Zone   string        `cbor:"12,keyasint,omitempty"`
	// Amount is 1..budget.MaxAmount, or 0 with Block. Burst is what a bucket holds; 0 stands for a
	// burst in proportion to the amount.
	Amount budget.Credits `cbor:"5,keyasint,omitempty"`
	Burst  budget.Credits `cbor:"6,keyasint,omitempty"`
	// Key is the key that the override is for. The empty key stands for all that have none of their
	// own, and with Block for all.
	Key string `cbor:"7,keyasint,omitempty"`
	// For is how long the override lasts, in cluster time: 0..MaxFor. It lasts until it is cleared if
	// this is 0.
	For time.Duration `cbor:"8,keyasint,omitempty"`
	// Clear ends the override that an earlier SetLimit of the same limit and key made. Amount, Burst
	// and For must be 0 then.
	Clear bool `cbor:"9,keyasint,omitempty"`
	// Expect is the revision that the budget must have; 0 stands for any.
	Expect uint64 `cbor:"10,keyasint,omitempty"`
	// Block has the limit grant nothing. Amount and Burst must be 0 then. Version 4 of the rules knows
	// it.
	Block bool `cbor:"11,keyasint,omitempty"`
}

const (
	// MaxOverrides bounds the overrides of a budget before version 7, and those of other keys that a
	// BudgetStatus lists.
	MaxOverrides = 1024
	// MaxFor bounds how long an override may last, unless it lasts until it is cleared.
	MaxFor = budget.MaxPer
)

// Validate returns the first field of c that is not allowed, whatever the state is, as a
// *budget.FieldError.
func (c SetLimit) Validate() error {
	refuse := func(field string, value any, allowed string) error {
		return &budget.FieldError{Field: field, Value: fmt.Sprint(value), Allowed: allowed}
	}
	switch {
	case c.Metric == "" || len(c.Metric) > budget.MaxNameLen:
		return refuse("metric", budget.Quote(c.Metric), "the metric of a limit, 1..128 bytes")
	case len(c.Zone) > budget.MaxNameLen:
		return refuse("zone", budget.Quote(c.Zone), "the zone of a limit")
	case c.Expect == ExpectAbsent:
		return refuse("expect", "absent", "a revision: a limit is set of a budget that exists")
	case c.Clear && (c.Amount != 0 || c.Burst != 0 || c.For != 0 || c.Block):
		return refuse("clear", "with an amount, a burst or a time", "none of these")
	case c.Block && (c.Amount != 0 || c.Burst != 0):
		return refuse("amount", "0, which blocks, with a burst", "none of a blocked limit")
	case c.For < 0 || c.For > MaxFor:
		return refuse("for", c.For, "0s.."+budget.FormatPer(MaxFor))
	case !c.Clear && !c.Block && (c.Amount < 1 || c.Amount > budget.MaxAmount):
		return refuse("amount", c.Amount, fmt.Sprintf("1..%d", int64(budget.MaxAmount)))
	case c.Burst < 0 || c.Burst > budget.MaxAmount:
		return refuse("burst", c.Burst, fmt.Sprintf("1..%d, or 0", int64(budget.MaxAmount)))
	}
	if c.Key != "" {
		return budget.ValidateKey(true, c.Key)
	}
	return nil
}

// setLimit makes, changes or clears an override.
func (s *State) setLimit(c *SetLimit) Result {
	p := s.budgets[c.Budget]
	switch {
	case p == nil:
		return Result{Code: CodeUnknownBudget}
	case !p.matchesRevision(c.Expect):
		return p.conflictResult()
	case c.Key != "" && !p.Keyed:
		return Result{Code: CodeKeyNotAllowed, Detail: unexpectedKey(c.Key)}
	}
	i, problem := p.findLimit(c)
	if problem != "" {
		return Result{Code: CodeInvalid, Detail: problem}
	}
	change := ledger.OverrideRequest{Key: c.Key, Amount: c.Amount, Burst: c.Burst, Block: c.Block,
		Restored: s.restoresBucketOverride(p.states[i], c)}
	if change.Restored {
		if res := s.resizeBucket(p, i, change); res.Code != CodeDone {
			return res
		}
		p = s.budgets[c.Budget]
	}
	l := p.states[i]
	old := l.Override()
	if c.Key != "" {
		old = p.settings.Get(c.Key).Override(l.Lineage())
	}
	var want budget.Limit
	var o *keys.Override
	if !c.Clear {
		var err error
		if want, err = l.WithOverride(change); err != nil {
			return Result{Code: CodeInvalid, Detail: oneLine(err)}
		}
		o = l.NewOverride(old, c.Key, want.InForce(), want.Burst, s.expiryAfter(c.For))
	}
	if c.Key != "" {
		defer s.recordCommand(p, c.Key, documents.OverrideSetting(l.Lineage()))
	}
	switch {
	case o == old:
		return Result{Code: CodeDone, Revision: p.revision}
	case old == nil && !s.version.has(featureKeySettings) && p.countOverrides() >= MaxOverrides:
		return tableFull("overrides", MaxOverrides)
	case c.Key != "":
		next := p.settings.Get(c.Key).With(l.Lineage(), o)
		return s.changeKeys(p, []keys.Change{{Key: c.Key, Settings: next}}, l)
	case c.Clear:
		s.clearDefaultOverride(p, i)
	default:
		l.SetOverride(want, o.Until())
		p.setLimits(p.states)
		s.revise(p)
	}
	return Result{Code: CodeDone, Revision: p.revision, Changed: true,
		Complies: s.ledger.RemainingTTL(l)}
}

// findLimit returns the index of the limit that c names, or says why there is not exactly one.
func (p *policy) findLimit(c *SetLimit) (at int, problem string) {
	want := budget.Selector{Metric: c.Metric, Per: c.Per, Kind: c.Kind, Zone: c.Zone}
	var found []int
	var all []string
	for i, l := range p.Limits {
		all = append(all, l.Selector().String())
		if want.Matches(l.ID()) {
			found = append(found, i)
		}
	}
	if len(found) == 1 {
		return found[0], ""
	}
	return 0, fmt.Sprintf("limit: %s names %d limits, must name one of %s",
		quote.String(want.String()), len(found), strings.Join(all, ", "))
}
