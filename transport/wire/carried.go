package wire

import (
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/transport/leasedv1"
)

// EncodeCarried converts the usage of accounts in a backup.
func EncodeCarried(usage []budget.CarriedUsage) []*leasedv1.CarriedUsage {
	out := make([]*leasedv1.CarriedUsage, len(usage))
	for i, u := range usage {
		out[i] = &leasedv1.CarriedUsage{Limit: uint32(u.Limit), Key: u.Key, Window: int64(u.Window)}
		for _, c := range u.Charges {
			out[i].Credits = append(out[i].Credits, int64(c.N))
			out[i].ForNanos = append(out[i].ForNanos, int64(c.For))
		}
	}
	return out
}

// DecodeCarried reverses EncodeCarried, and validates each account.
func DecodeCarried(in []*leasedv1.CarriedUsage) ([]budget.CarriedUsage, error) {
	out := make([]budget.CarriedUsage, len(in))
	for i, w := range in {
		if len(w.GetCredits()) != len(w.GetForNanos()) {
			return nil, fmt.Errorf("usage[%d].for_nanos: has %d elements, must have %d, like credits",
				i, len(w.GetForNanos()), len(w.GetCredits()))
		}
		u := budget.CarriedUsage{Limit: int(w.GetLimit()), Key: w.GetKey(),
			Window: budget.Window(w.GetWindow())}
		for j, n := range w.GetCredits() {
			u.Charges = append(u.Charges,
				budget.CarriedCharge{N: budget.Credits(n), For: time.Duration(w.GetForNanos()[j])})
		}
		if err := u.Validate(); err != nil {
			return nil, fmt.Errorf("usage[%d]: %w", i, err)
		}
		out[i] = u
	}
	return out, nil
}
