package transport

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/errtext"
	"github.com/leased-io/leased/internal/zones"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// The parsers refuse everything that the state machine would refuse for its form alone, so
// that nothing malformed costs a log entry. Each error names the field and what is allowed.

// checkName checks the form of a budget's name that is looked up.
func checkName(field, name string) error {
	if name == "" || len(name) > budget.MaxNameLen {
		return fmt.Errorf("%s: has %d bytes, must have 1..%d", field, len(name), budget.MaxNameLen)
	}
	return nil
}

func parseOpenSession(req *leasedv1.OpenSessionRequest) (fsm.OpenSession, error) {
	open := fsm.OpenSession{Budget: req.GetBudget(), Key: req.GetKey(),
		Priority: budget.Priority(req.GetPriority()), Parent: req.GetParent(),
		Amount: budget.Credits(req.GetAmount())}
	if err := checkName("budget", open.Budget); err != nil {
		return open, err
	}
	var err error
	if open.Labels, err = wire.DecodeLabels(open.Key, req.GetLabels()); err != nil {
		return open, err
	}
	if open.Parent && (open.Key != "" || open.Labels != nil) {
		return open, errors.New("parent: is mutually exclusive with key and labels")
	}
	return open, open.Priority.Validate()
}

func parseReturn(req *leasedv1.ReturnRequest) (fsm.Return, error) {
	if req.GetSession() == 0 {
		return fsm.Return{}, errors.New("session: is 0, must be at least 1")
	}
	returns, err := wire.DecodeReturns(req.GetReturns())
	if err != nil {
		return fsm.Return{}, err
	}
	parts, partsErr := wire.DecodePartsAsks(req.GetParts())
	spent, spentErr := wire.DecodeSpent(req.GetSpent())
	corrections, err := wire.DecodeCorrections(req.GetCorrections())
	return fsm.Return{Session: lease.SessionID(req.GetSession()), Returns: returns, Spent: spent,
		Close: req.GetClose(), Corrections: corrections, Parts: parts}, cmp.Or(err, partsErr, spentErr)
}

// parsePutBudget returns the budget in canonical form.
func parsePutBudget(req *leasedv1.PutBudgetRequest) (budget.Budget, error) {
	if err := wire.CheckKnown("budget", req); err != nil {
		return budget.Budget{}, err
	}
	b, err := wire.DecodePut(req.GetBudget())
	if err != nil {
		limits := req.GetBudget().GetLimits()
		for _, in := range limits[:min(len(limits), budget.MaxLimits)] {
			l, _ := wire.DecodeLimit(in) // err reports an invalid limit
			b.Limits = append(b.Limits, l)
		}
		return budget.Budget{}, errors.New(errtext.NameLimits(err.Error(), b.Canonical().Limits))
	}
	if err := zones.Check(b); err != nil {
		return budget.Budget{}, fmt.Errorf("budget: %w", err)
	}
	return b.Canonical(), nil
}

// accountOf returns the key of the account that a caller names: the key itself, or what the
// budget's template makes of the labels.
func accountOf(st *fsm.State, name, key string, labels budget.Labels) (string, error) {
	if labels == nil {
		return key, nil
	}
	t, keyed := st.KeyTemplate(name)
	if !keyed {
		b, ok := st.Budget(name, "")
		if !ok { // an unknown budget is refused as such
			return key, nil
		}
		t = b.Budget.KeyTemplate()
	}
	if err := t.Fits(labels); err != nil {
		return "", err
	}
	return t.Key(labels)
}
