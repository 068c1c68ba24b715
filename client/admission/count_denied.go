package admission

import (
	"context"
	"errors"

	"github.com/leased-io/leased/client"
)

// chargeEvenIfDenied is charge for a request with CountDenied. The count stops one above the
// amount, so further denials write nothing. The result has the remaining credits before that.
func (s *Service) chargeEvenIfDenied(ctx context.Context, r Request) Decision {
	d := s.charge(ctx, r)
	if denied, ok := errors.AsType[*client.DeniedError](d.Err); d.Outcome != Denied ||
		ok && denied.Blocked {
		return d
	}
	if r.amount > 0 {
		r.amount++
	}
	if n, named := r.Cost[InlineMetric]; named {
		r.Cost, r.Count = nil, n
	}
	if taken := s.take(ctx, r); taken.Granted > 0 { // the denial stands, whatever this returns
		d.Reset = taken.Reset // the charge may have started the window
	}
	return d
}
