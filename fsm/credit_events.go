package fsm

import (
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// emitCredit reports that key may be granted c.N more credits. C.Until is when the charge that they
// cancel stops counting, or 0 if they cancel none.
func (s *State) emitCredit(l *limit, key string, c budget.Out) {
	if s.sink != nil {
		s.emit(creditEvent(l, key, c))
	}
}

// emitCreditCorrected reports that a lease's charge was returned or moved to an earlier instant,
// and with it the part c of a credit.
func (s *State) emitCreditCorrected(
	l *limit, key string, id lease.ID, c budget.Out, movedTo budget.Instant,
) {
	if s.sink != nil {
		ev := creditEvent(l, key, c)
		ev.Lease, ev.Lapse = uint64(id), int64(movedTo)
		s.emit(ev)
	}
}

func (s *State) emitDebtCancelled(l *limit, key string, n budget.Credits) {
	if s.sink != nil {
		s.emit(trace.Event{Kind: trace.KindCredit, Limit: l.serial, Key: key, N: int64(n)})
	}
}

func creditEvent(l *limit, key string, c budget.Out) trace.Event {
	ev := trace.Event{Kind: trace.KindCredit, Limit: l.serial, Key: key, Amount: int64(c.N)}
	if !l.Independent() {
		ev.Until = int64(c.Until)
	}
	return ev
}
