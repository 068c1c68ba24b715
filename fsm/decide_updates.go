package fsm

import (
	"math/bits"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/fsm/internal/usage"
	"github.com/leased-io/leased/internal/direct"
)

const (
	// maxMeteredSpan bounds the time over which the history spreads a record, and so the work for one.
	maxMeteredSpan = 24 * time.Hour
	// Records that are remembered for a day take at most a recordShare-th of the reservation table.
	// They outlast the closed reservations, which they must not crowd out.
	recordShare = 4
)

// applyUpdates applies the updates of a batch, and returns the result of each renewal. It ignores
// those whose hold or account is gone.
func (s *State) applyUpdates(u *direct.Updates) (renewed []time.Duration) {
	for _, c := range u.Settlements {
		switch r := s.hold(c.ID); {
		case r == nil || c.Nonce != 0 && c.Nonce != r.Nonce:
		case c.Cancel:
			s.cancelHold(c.ID)
		default:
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
// remembers the latest one of each ID, so that a retry charges nothing (R8). If open
// reservations fill the table, the record is dropped, because usage must never be reported twice.
func (s *State) applyRecord(c *direct.Record) {
	t, id := &s.reservations, ReservationID(c.ID)
	latest := s.reservation(id)
	if latest != nil && (!latest.IsRecord || c.Seq <= latest.Asked.Seq) {
		return
	}
	r := &reservation{ID: id, State: ReservationSettled, IsRecord: true, Used: c.Used,
		Asked: Reserve{ID: id, Seq: c.Seq, Cost: c.Used, Lifetime: MinReservationLifetime,
			Whom: OpenSession{Budget: c.Budget, Amount: c.Amount}}}
	key, labels := string(c.Key), budget.Labels(nil)
	if direct.HasLabels(key) {
		labels, _ = direct.AppendLabels(nil, key)
		key = ""
	}
	r.Asked.Whom.setAccount(key, labels)
	if r.Asked.invalidReason() != "" || len(t.open) >= s.bounds.reservations ||
		s.budgets[c.Budget] == nil {
		return
	}
	s.meterRecord(c, &r.Asked.Whom)
	s.chargeRecord(c, r.Asked.Whom)
	if latest != nil {
		t.remove(latest)
	}
	t.makeRoom(s.bounds.reservations)
	r.Due = s.t.Add(direct.RecordMemory)
	if t.records >= s.bounds.reservations/recordShare {
		r.Due = s.t.Add(ReservationMemory)
	}
	s.last.Session++
	r.Session = s.last.Session
	t.add(r)
}

// meterRecord adds a record to the usage history of its budget and of the ancestors. An edit may
// have left labels that form no key: their usage has the empty key.
func (s *State) meterRecord(c *direct.Record, whom *OpenSession) {
	var ss session
	ss.setKey(whom.Key, whom.Labels)
	h := s.budgets[c.Budget].hierarchy
	ss.completeLabels(h.policies[0])
	for i, l := range h.states {
		p, metric := h.policies[h.policyIndex[i]], l.Spec().Metric
		if p.meteredLimit(metric) != l {
			continue
		}
		key, err := ss.keyIn(p)
		if err != nil {
			key = ss.Key
		}
		by := h.levels.Draws(i, metric)
		s.meterOverSpan(c, usage.Cell{Budget: p.Name, Key: key, Metric: metric},
			min(drawn(c.Used, by), budget.MaxAmount)-drawn(c.Reserved, by))
	}
}

// meterOverSpan adds n credits of a record to the quarter hours in which they were used, because
// midnight of any time zone is on one. It moves what precedes maxMeteredSpan to the first of them.
func (s *State) meterOverSpan(c *direct.Record, cell usage.Cell, n budget.Credits) {
	const quarter = 15 * time.Minute
	now := time.Duration(s.usage.WallTime(s.t)) * time.Millisecond
	var metered budget.Credits
	for start := (now - c.Age).Truncate(quarter); metered < n; start -= quarter {
		since := stillCounted(c, n, now-start)
		if now-start >= c.Age+maxMeteredSpan {
			since = n
		}
		if since > metered {
			cell.Hour = usage.HourOf(backup.UnixMillis(start.Milliseconds()))
			s.usage.Record(cell, since-metered, 0, s.usageConfig)
		}
		metered = since
	}
}

// chargeRecord adds a record to the debts of the accounts in which it still counts. It charges
// nothing if the key no longer fits the budget.
func (s *State) chargeRecord(c *direct.Record, whom OpenSession) {
	if p := s.budgets[whom.Budget]; p != nil && !p.takesAmounts() {
		whom.Amount = 0
	}
	ss, at, refused := s.newSession(&whom)
	if refused.Code != 0 {
		return
	}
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
		l, key := at.limit(indexes[j])
		overrun := covered.Leases[j]
		n := min(drawn(c.Used, covered.Draws[j]), budget.MaxAmount) - overrun.Amount
		overrun.Amount = min(stillCounted(c, n, s.lookback(l, key)), capped-overrun.Amount)
		if overrun.Amount > 0 && (!l.NeedsAccount(key) || roomProblem(l, key, 0) == "" &&
			s.ledger.Counts().Accounts < s.bounds.accounts) {
			s.recordDebt(ss, overrun)
		}
	}
}

// lookback returns for how long ago an admission still counts in key's account.
func (s *State) lookback(l *ledger.Limit, key string) time.Duration {
	from := l.CountsFrom(key)
	if reset := s.receipts.resets[resetID{l.Budget(), key, l.Spec().ID()}]; reset != nil {
		from = max(from, reset.At)
	}
	return s.t.Sub(from)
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
