package wire

import (
	"errors"
	"fmt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
)

// EncodeLabels converts labels. It returns nil if there are none.
func EncodeLabels(labels budget.Labels) map[string]string {
	if len(labels) == 0 {
		return nil
	}
	values := make(map[string]string, len(labels))
	for _, l := range labels {
		values[l.Name] = l.Value
	}
	return values
}

// DecodeLabels checks the form of a key, or of the labels in its place, and converts the labels.
// Only the state machine knows whether the budget takes them.
func DecodeLabels(key string, values map[string]string) (budget.Labels, error) {
	switch {
	case len(values) == 0:
		return nil, budget.ValidateKey(key != "", key)
	case key != "":
		return nil, errors.New("labels: key and labels are mutually exclusive")
	case len(values) > budget.MaxLabels: // before they are sorted
		return nil, fmt.Errorf("labels: %d, at most %d", len(values), budget.MaxLabels)
	}
	labels := budget.LabelsOf(values)
	return labels, labels.Validate()
}

func encodeOpen(o *lease.Open) *leasedv1.Open {
	if o == nil {
		return nil
	}
	return &leasedv1.Open{Parent: uint64(o.Parent)}
}

// decodeOpen converts the Open of a request, which only keeps a parent session alive. Only stored
// logs have requests that open child sessions.
func decodeOpen(req *leasedv1.AcquireRequest) (*lease.Open, error) {
	switch {
	case req.GetSession() != 0:
		return nil, fmt.Errorf("session: is %d, must be 0 with open", req.GetSession())
	case req.GetOpen().GetParent() == 0:
		return nil, errors.New("open.parent: is 0, must be at least 1")
	case len(req.GetAsks())+len(req.GetParts()) > 0:
		return nil, errors.New("asks and parts: must be empty with open")
	}
	return &lease.Open{Parent: lease.SessionID(req.GetOpen().GetParent())}, nil
}
