package httpapi

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/internal/budgetfile"
)

// inlineLimit is the member "limit" of a request.
type inlineLimit struct {
	Amount *int64       `json:"amount"`
	Per    string       `json:"per"`
	Kind   budget.Kind  `json:"kind"`
	Burst  int64        `json:"burst"`
	Align  budget.Align `json:"align"`
	Zone   string       `json:"zone"`

	FirstHit    bool `json:"first_hit"`
	CountDenied bool `json:"count_denied"`
}

// addTo sets the inline limit of a request.
func (b *inlineLimit) addTo(r *admission.Request) (err error) {
	switch {
	case b.Amount == nil:
		return errors.New("limit.amount: is missing")
	case b.CountDenied && !b.FirstHit:
		return errors.New("limit.count_denied: is true, must be false without first_hit")
	case b.FirstHit && b.Align != "":
		return errors.New("limit.first_hit: is true, must be false with align")
	case b.Burst > 0 && b.Kind == "" && b.Align == "" && *b.Amount > 0:
		return fmt.Errorf(`limit.burst: %d needs a token bucket: add "kind": "bucket"`, b.Burst)
	}
	l := budget.Limit{Kind: budget.KindNamed(string(b.Kind)), Amount: budget.Credits(*b.Amount),
		Burst: budget.Credits(b.Burst), Align: b.Align, Zone: b.Zone}
	if b.Per != "" || b.Align == "" {
		if l.Per, err = b.period(l.Kind); err != nil {
			return err
		}
	}
	if b.Align != "" || b.Zone != "" {
		if l, err = completeAlignment(l); err != nil {
			return err
		}
	}
	r.Budget = admission.InlineNamespace(r.Budget, l.Zone)
	r.Limit, r.FirstHit, r.CountDenied = &l, b.FirstHit, b.CountDenied
	return nil
}

// period parses the field per of a limit of the given kind.
func (b *inlineLimit) period(kind budget.Kind) (time.Duration, error) {
	per, err := budget.ParsePer(b.Per)
	value := "missing"
	if b.Per != "" {
		value = fmt.Sprintf("%.40q", b.Per)
	}
	switch {
	case kind == budget.KindSlots && (per < budget.MinSlotPer || per > budget.MaxSlotPer):
		return 0, fmt.Errorf("limit.per: is %s, must be %s with kind %s, such as 30s", value,
			budget.AllowedSlotPer, b.Kind)
	case err == nil:
		return per, nil
	}
	hint := ""
	// The file parser names the readings of an ambiguous value.
	if _, err := budgetfile.ParsePer(b.Per); err != nil {
		hint = strings.TrimPrefix(err.Error(), budget.ErrPer.Error())
	}
	return 0, fmt.Errorf("limit.per: is %s, must be a period such as 30s, 1m or 1d%.200s", value, hint)
}

// completeAlignment validates a limit with align or zone, and fills in its period and zone.
func completeAlignment(l budget.Limit) (budget.Limit, error) {
	complete := budget.Budget{Limits: []budget.Limit{l.ZeroBlocks()}}.Canonical().Limits[0]
	l.Per, l.Zone = complete.Per, complete.Zone
	complete.Per = cmp.Or(complete.Per, time.Hour) // an unknown unit is the error, not the period
	if problem, invalid := errors.AsType[*budget.FieldError](complete.Validate()); invalid {
		return l, fmt.Errorf("limit.%w", problem)
	}
	return l, nil
}
