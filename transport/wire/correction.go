package wire

import (
	"fmt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
)

// EncodeCorrections converts a holder's corrections of the usage history.
func EncodeCorrections(in []lease.Correction) (out []*leasedv1.Correction) {
	for _, c := range in {
		out = append(out, &leasedv1.Correction{Life: c.Life, Amount: int64(c.Amount),
			Held: int64(c.Held)})
	}
	return out
}

// DecodeCorrections converts a holder's corrections of the usage history.
func DecodeCorrections(in []*leasedv1.Correction) (out []lease.Correction, err error) {
	if err := checkLen("corrections", len(in), lease.MaxCorrections); err != nil {
		return nil, err
	}
	for i, w := range in {
		c := lease.Correction{Life: w.GetLife(), Amount: budget.Credits(w.GetAmount()),
			Held: budget.Credits(w.GetHeld())}
		if c.Amount < -budget.MaxAmount || c.Amount > budget.MaxAmount {
			return nil, fmt.Errorf("corrections[%d].amount: is %d, must be in %d..%d",
				i, c.Amount, -budget.MaxAmount, budget.MaxAmount)
		}
		if c.Held < 0 || c.Held > budget.MaxAmount {
			return nil, fmt.Errorf("corrections[%d].held: is %d, must be in 0..%d",
				i, c.Held, budget.MaxAmount)
		}
		out = append(out, c)
	}
	return out, nil
}
