package fsm

import (
	"math/bits"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/internal/direct"
)

// applyUpdates applies the updates of a batch, and returns the result of each renewal. It ignores
// those whose hold or account is gone.
func (s *State) applyUpdates(u *direct.Updates) (renewed []time.Duration) {
	for _, c := range u.Settlements {
		if c.Cancel {
			s.cancelHold(c.ID)
		} else if r := s.hold(c.ID); r != nil {
			s.settleReservation(&Settle{ID: r.ID, Used: c.Used})
		}
	}
	for _, id := range u.Renewals {
		renewed = append(renewed, s.renewHold(id))
	}
	for i := range u.Records {
		s.applyRecord(&u.Records[i])
	}
	return renewed
}

// applyRecord charges usage that no grant has covered, as the overrun of a reservation. The table
// remembers that reservation, so that a retry charges nothing (R8). If open reservations fill the
// table, the record is dropped, because usage must never be reported twice.
func (s *State) applyRecord(c *direct.Record) {
	r := &reservation{ID: ReservationID(c.ID), State: ReservationSettled, Used: c.Used,
		Due: s.t.Add(ReservationMemory), Asked: Reserve{ID: ReservationID(c.ID), Cost: c.Used,
			Lifetime: MinReservationLifetime, Whom: OpenSession{Budget: c.Budget, Amount: c.Amount}}}
	key, labels := string(c.Key), budget.Labels(nil)
	if direct.HasLabels(key) {
		labels, _ = direct.AppendLabels(nil, key)
		key = ""
	}
	r.Asked.Whom.setAccount(key, labels)
	if s.reservation(r.ID) != nil || r.Asked.invalidReason() != "" ||
		len(s.reservations.open) >= s.bounds.reservations {
		return
	}
	ss, at, refused := s.newSession(&r.Asked.Whom)
	if refused.Code != 0 {
		return
	}
	s.chargeRecord(c, ss, &at)
	s.reservations.makeRoom(s.bounds.reservations)
	s.last.Session++
	r.Session = s.last.Session
	s.reservations.add(r)
}

// chargeRecord adds a record to the usage history and to the debts of a scope's accounts.
func (s *State) chargeRecord(c *direct.Record, ss *session, at *scope) {
	at.lowerLimits()
	defer at.restoreLimits()
	var covered reservation
	var indexes []int // of the limits of covered.Leases
	for i, l := range at.states {
		if !l.Spec().Concurrent() {
			by := at.levels.Draws(i, l.Spec().Metric)
			held := ledger.Lease{Limit: l.Serial(), Amount: min(drawn(c.Reserved, by), budget.MaxAmount)}
			covered.Leases, covered.Draws = append(covered.Leases, held), append(covered.Draws, by)
			indexes = append(indexes, i)
		}
	}
	for j, capped := range s.settlementCharges(&covered, ss, c.Used) {
		i, overrun := indexes[j], covered.Leases[j]
		l, key := at.limit(i)
		if n := min(drawn(c.Used, covered.Draws[j]), budget.MaxAmount) - overrun.Amount; n > 0 {
			s.meterGrant(at.policies[at.policyIndex[i]], l, key, n)
		}
		overrun.Amount = stillCounted(c, min(capped, budget.MaxAmount)-overrun.Amount, s.lookback(l))
		if overrun.Amount > 0 && (!l.NeedsAccount(key) || roomProblem(l, key, 0) == "" &&
			s.ledger.Counts().Accounts < s.bounds.accounts) {
			s.recordDebt(ss, overrun)
		}
	}
}

// lookback returns for how long ago an admission still counts in a limit.
func (s *State) lookback(l *ledger.Limit) time.Duration {
	switch spec := l.Spec(); {
	case spec.Refills():
		return spec.RefillTime(spec.Burst)
	case spec.Timed():
		return spec.Per
	}
	start, _ := l.WindowBounds()
	return s.t.Sub(start)
}

// stillCounted returns how many of n credits of a record were used within the last lookback.
func stillCounted(c *direct.Record, n budget.Credits, lookback time.Duration) budget.Credits {
	switch within := lookback - c.Age; {
	case n <= 0 || within < 0:
		return 0
	case within >= c.Span:
		return n
	default:
		hi, lo := bits.Mul64(uint64(n), uint64(within))
		part, _ := bits.Div64(hi, lo, uint64(c.Span))
		return budget.Credits(part)
	}
}

// setAccount sets the key or the labels to copies, because those of a batch share its memory.
func (c *OpenSession) setAccount(key string, labels budget.Labels) {
	c.Key, c.Labels = strings.Clone(key), slices.Clone(labels)
	for i, l := range c.Labels {
		c.Labels[i] = budget.Label{Name: strings.Clone(l.Name), Value: strings.Clone(l.Value)}
	}
}
