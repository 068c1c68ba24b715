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
	out := &leasedv1.Open{Parent: uint64(o.Parent), Serial: o.Serial, Floor: o.Floor, Key: o.Key,
		Labels: EncodeLabels(o.Labels), Close: make([]uint64, len(o.Close))}
	for i, id := range o.Close {
		out.Close[i] = uint64(id)
	}
	return out
}

// decodeOpen converts the Open of a request, and checks that the request fits it.
func decodeOpen(req *leasedv1.AcquireRequest) (*lease.Open, error) {
	in := req.GetOpen()
	o := &lease.Open{Parent: lease.SessionID(in.GetParent()), Serial: in.GetSerial(),
		Floor: in.GetFloor(), Key: in.GetKey(), Waits: req.GetWaitNanos() > 0}
	hasKey := o.Key != "" || len(in.GetLabels()) > 0
	switch {
	case req.GetSession() != 0:
		return nil, fmt.Errorf("session: is %d, must be 0 with open", req.GetSession())
	case o.Parent == 0:
		return nil, errors.New("open.parent: is 0, must be at least 1")
	case hasKey && o.Serial == 0:
		return nil, errors.New("open.serial: is 0, must be at least 1")
	case hasKey && req.GetSeq() == 0:
		return nil, errors.New("seq: is 0, must be at least 1")
	case len(req.GetParts()) > 0:
		return nil, errors.New("parts: must be empty with open, since keyed budgets are not regional")
	case !hasKey && len(req.GetAsks()) > 0:
		return nil, errors.New("open.key: is empty, must be set with asks unless there are labels")
	}
	err := checkLen("open.close", len(in.GetClose()), lease.MaxClose)
	if err != nil {
		return nil, err
	}
	if o.Labels, err = DecodeLabels(o.Key, in.GetLabels()); err != nil {
		return nil, fmt.Errorf("open.%w", err)
	}
	for _, id := range in.GetClose() {
		o.Close = append(o.Close, lease.SessionID(id))
	}
	return o, nil
}
