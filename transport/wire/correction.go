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
		out = append(out, &leasedv1.Correction{Life: c.Life, Amount: int64(c.Amount)})
	}
	return out
}

// DecodeCorrections converts a holder's corrections of the usage history.
func DecodeCorrections(in []*leasedv1.Correction) (out []lease.Correction, err error) {
	if err := checkLen("corrections", len(in), lease.MaxCorrections); err != nil {
		return nil, err
	}
	for i, w := range in {
		c := lease.Correction{Life: w.GetLife(), Amount: budget.Credits(w.GetAmount())}
		if c.Amount < -budget.MaxAmount || c.Amount > budget.MaxAmount {
			return nil, fmt.Errorf("corrections[%d].amount: is %d, must be in %d..%d",
				i, c.Amount, -budget.MaxAmount, budget.MaxAmount)
		}
		out = append(out, c)
	}
	return out, nil
}
