package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// A reservation in the log is for callers that hold no state, or may die: the log is its holder. It
// is charged like a lease of just what it needs, when its entry takes effect, and to the windows
// that cluster time is in then. So it is bounded as an admission is for which a limiter asks the
// coordinator, and whoever reserved has to begin what it is for while such a lease would live (R5,
// R6, R7).
//
// Everything goes by the hash of a secret id that the caller has drawn. So a command that comes
// twice, over whichever leader, finds what the first one did.

// Reserve charges a cost to all limits of a budget and of those above it, or to none. If the id is
// that of a reservation already, the answer is about that one, and nothing is charged.
type Reserve struct {
	ID   ReservationID `cbor:"1,keyasint"`
	Whom OpenSession   `cbor:"2,keyasint"` // whose accounts are charged
	Cost []Cost        `cbor:"3,keyasint"` // in order of the names; 0 from version 7 on
	// Lifetime is how long the reservation may stay open: MinReservationLifetime to
	// MaxReservationLifetime, in cluster time. Then all of it counts as used.
	Lifetime time.Duration `cbor:"4,keyasint"`
	// Seq numbers what is asked under one id. If what the reservation is for may not begin any more, a
	// larger one than before charges it anew. What it was charged before counts as used. From
	// version 8 on, the reservation stays as it is unless the result is CodeDone.
	Seq uint64 `cbor:"5,keyasint,omitempty"`
	// Instead names another reservation, which this one replaces: it is cancelled, and its credits are
	// there for this one before anybody else can get them. It may be closed, or unknown. Version 6 of
	// the rules knows it. From version 7 on, it stays open unless the result is CodeDone.
	Instead *ReservationID `cbor:"6,keyasint,omitempty"`
	// TTL is how long the caller needs to begin what it reserves for: 0..budget.MaxPer. If it is
	// positive, sliding windows and buckets grant timed leases: see leaseTTL. Version 7 knows it.
	TTL time.Duration `cbor:"7,keyasint,omitempty"`
	// HonorsShadowMode says that the caller admits a denied request if the budget is in shadow mode.
	// Otherwise, from version 9 on, the state machine does: see waivesFor. It needs version 8.
	HonorsShadowMode bool `cbor:"8,keyasint,omitempty"`
}

// Settle says what was used of a reservation. Only the first one counts, and others are told of it.
type Settle struct {
	ID ReservationID `cbor:"1,keyasint"`
	// Used is in the names of the reserved cost and in their order. What it does not name was used as
	// reserved.
	Used []Cost `cbor:"2,keyasint,omitempty"`
	// Cancel says that nothing was used at all. Used has no meaning then.
	Cancel bool `cbor:"3,keyasint,omitempty"`
}

// Cost is a part of what a reservation takes.
type Cost = direct.Cost

const (
	// MinReservationLifetime is the shortest lifetime of a reservation.
	MinReservationLifetime = direct.MinLifetime
	// MaxReservationLifetime is the longest one.
	MaxReservationLifetime = direct.MaxLifetime
)

func (c Reserve) invalidReason() string {
	if c.Lifetime < MinReservationLifetime || c.Lifetime > MaxReservationLifetime {
		return fmt.Sprintf("lifetime: is %s, must be in %s..%s",
			c.Lifetime, MinReservationLifetime, MaxReservationLifetime)
	}
	switch {
	case len(c.Cost) == 0:
		return "cost: names no metric, must name at least 1"
	case c.Instead != nil && *c.Instead == c.ID:
		return "instead: is the reservation itself, must be another one"
	case c.TTL < 0 || c.TTL > budget.MaxPer:
		return fmt.Sprintf("ttl: is %s, must be in 0s..%s", c.TTL, budget.FormatPer(budget.MaxPer))
	}
	if p := c.Whom.invalidReason(); p != "" {
		return p
	}
	return costProblem("cost", c.Cost)
}

// Problem says how c is malformed, whatever the state is, or returns "".
func (c Reserve) Problem() string { return c.invalidReason() }

// Problem says how c is malformed, whatever the state is, or returns "".
func (c Settle) Problem() string { return costProblem("used", c.Used) }

func costProblem(field string, cost []Cost) string {
	return oneLine(direct.ValidateCost(field, cost))
}

// markEnforced clears Refusal.Shadow of a result if the caller enforces denials in every mode.
func (c *Reserve) markEnforced(res Result) Result {
	res.Refusal.Shadow = res.Refusal.Shadow && c.HonorsShadowMode
	return res
}

// costOf returns the part of a cost that has a name, or nil.
func costOf(cost []Cost, name string) *Cost {
	i, found := slices.BinarySearchFunc(cost, name,
		func(c Cost, name string) int { return cmp.Compare(c.Name, name) })
	if !found {
		return nil
	}
	return &cost[i]
}

// drawn returns what a cost draws by some weights, which is at most MaxAmount+1.
func drawn(cost []Cost, by []budget.Weight) (sum budget.Credits) {
	for _, w := range by {
		if c := costOf(cost, w.Cost); c != nil {
			n, ok := w.Of(c.N)
			if sum += n; !ok || sum > budget.MaxAmount {
				return budget.MaxAmount + 1
			}
		}
	}
	return sum
}

// reserve makes a reservation. If waived is set, it charges no shadow limit.
func (s *State) reserve(c *Reserve, waived bool) Result {
	if refused, is := s.refuseZero(c.Cost); is {
		return refused
	}
	old := s.reservationToReplace(c)
	late := s.reservation(c.ID) // beyond this check, a reservation that is charged anew
	if r := late; r != nil {
		if r.Held || !r.Asked.same(c, s.version.has(featureLevelModes)) {
			return Result{Code: CodeInvalid, Detail: "id: is that of another reservation, with another " +
				"budget, key, cost or lifetime; draw a new one for each"}
		}
		if r.State != ReservationOpen || r.Begin > s.t || r.Asked.Seq >= c.Seq {
			s.cancelReservation(old)
			return Result{Code: CodeDone, Reservation: r.status(s.t)}
		}
		if !s.version.has(featureAtomicRetry) {
			s.supersede(r)
			late = nil
		}
	}
	ss, at, refused := s.newSession(&c.Whom)
	if refused.Code != 0 {
		return refused
	}
	ss.reserves, at.waived = true, waived
	at.lowerLimits()
	defer at.restoreLimits()
	if p := at.costProblem(c); p != "" {
		return Result{Code: CodeInvalid, Detail: p}
	}
	named, draws := at.asks(c.Cost)
	if refused, is := s.checkDebtCapacity(&at, named); is {
		return refused
	}
	asks := at.asksOrBlock(withNeed(named))
	for i := range asks {
		asks[i].TTL = c.leaseTTL(at.limits[asks[i].Limit])
	}
	if refused, is := s.checkReplacement(old, late, ss, &at, asks); is {
		return refused
	}
	s.cancelReservation(old)
	if refused, is := s.checkReservation(ss, &at, asks, late); is {
		return refused
	}
	s.supersede(late)
	r := &reservation{Asked: *c, Draws: draws, Shadowed: waived}
	r.Asked.Instead, r.Asked.HonorsShadowMode = nil, false // they apply only to this command
	s.openReservation(r, ss, &at, asks, named)
	return Result{Code: CodeDone, Reservation: r.status(s.t)}
}

// checkReservation makes room for a reservation and prepares its accounts, or rejects it. late is
// the open reservation that it supersedes, or nil.
func (s *State) checkReservation(
	ss *session, at *scope, asks []lease.Ask, late *reservation,
) (refused Result, is bool) {
	if refused, is := s.reservations.refuse(ss.Budget, s.bounds.reservations, late); is {
		return refused, true
	}
	if late == nil {
		s.reservations.makeRoom(s.bounds.reservations)
	}
	if refused, is := s.prepareReservation(ss, at, asks); is {
		return refused, true
	}
	return s.denyReservation(ss, at, asks)
}

// openReservation charges the asks of r, which checkReservation has accepted, and stores it. named
// has the asks, and also those of 0.
func (s *State) openReservation(r *reservation, ss *session, at *scope, asks, named []lease.Ask) {
	s.last.Session++
	ss.ID = s.last.Session
	r.ID, r.Session, r.Due = r.Asked.ID, ss.ID, s.t.Add(r.Asked.Lifetime)
	r.Begin = r.Due
	s.emitSession(ss, at, r.Due)
	for _, g := range s.grant(ss, at, &lease.Request{Seq: 1, Asks: asks}) {
		r.Begin = min(r.Begin, s.t.Add(g.TTL))
	}
	r.Leases, r.Metered = at.withPlaceholders(ss.Leases, named), s.meterReservation(at, named)
	s.reservations.add(r)
	s.ledger.KeepForSettlement(r.Leases, r.Due)
}

// supersede removes an open reservation whose id is charged anew. What it was charged stays
// charged. It does nothing with nil.
func (s *State) supersede(r *reservation) {
	if r != nil {
		s.reservations.remove(s.closeReservation(r, r.session(), ReservationCancelled, nil))
	}
}

// prepareReservation is prepareAccounts for a reservation, whose caller knows limits by name, not
// by index.
func (s *State) prepareReservation(
	ss *session, at *scope, asks []lease.Ask,
) (refused Result, is bool) {
	refused, is = s.prepareAccounts(ss, at, asks)
	if refused.Code == CodeTooLarge {
		i := slices.IndexFunc(asks, func(a lease.Ask) bool { return a.Limit == refused.Limit })
		refused.Limits, refused.Detail = at.only(refused.Limit)
		refused.Limit, refused.Need = 0, asks[i].Need
	}
	return refused, is
}

// denyReservation denies a reservation if one of its accounts, which are prepared, has too little.
func (s *State) denyReservation(ss *session, at *scope, asks []lease.Ask) (denied Result, is bool) {
	s.recordDemand(ss, at, asks)
	denial, _ := s.checkLimits(ss, at, asks)
	if denial == nil || len(asks) == 0 {
		return Result{}, false
	}
	l, key := at.limit(denial.Limit)
	denied = Result{Code: CodeDenied, Denial: denial,
		Refusal: Refusal{l.Serial(), l.DenialReason(key, denial.Left), at.isWaivable(denial.Limit)}}
	denied.Limits, denied.Detail = at.only(denial.Limit)
	denial.Limit = 0
	return denied, true
}

// costProblem says why a cost cannot be reserved of these limits, or returns "".
func (sc *scope) costProblem(c *Reserve) string {
	known := map[string]bool{}
	if sc.rules != nil {
		for _, name := range sc.rules.Unlimited {
			known[name] = true
		}
	}
	for i, l := range sc.limits {
		if l.Concurrent() && !sc.isShadowLimit(i) {
			return fmt.Sprintf("budget %q: has slots of %q, which the log does not hold: take them with "+
				"a limiter", c.Whom.Budget, l.Metric)
		}
		for _, w := range sc.levels.Draws(i, l.Metric) {
			known[w.Cost] = true
		}
	}
	for _, part := range c.Cost {
		if !known[part.Name] {
			return fmt.Sprintf("cost: %s is no metric of budget %q, which has %s",
				budget.Quote(part.Name), c.Whom.Budget, namesOf(known))
		}
	}
	return ""
}

// leaseTTL returns the duration of the lease that a reservation asks of a limit. A bucket takes
// refunds only while the lease lasts, so it is asked for the whole lifetime. Other leases last for
// a window at least, since the caller does not know the limit and may begin a little later.
func (c *Reserve) leaseTTL(l budget.Limit) time.Duration {
	switch {
	case c.TTL == 0:
		return 0
	case l.Refills():
		return max(c.TTL, c.Lifetime, l.Span())
	}
	return max(c.TTL, l.Span())
}

// asks returns what a cost needs of each limit that it names, perhaps 0, and by which weights. The
// weights are nil if they are those of budgets that have none.
func (sc *scope) asks(cost []Cost) (asks []lease.Ask, draws [][]budget.Weight) {
	weighed := false
	for i, l := range sc.limits {
		by := sc.levels.Draws(i, l.Metric)
		n := drawn(cost, by)
		if l.Concurrent() && sc.isKeyBlocked(i) && hasPositive(cost) {
			n = 1 // a reservation takes no slot, but the block must deny it
		} else if n == 0 && !namesZero(cost, by) || l.Concurrent() || sc.waived && sc.isWaivable(i) {
			continue
		}
		asks = append(asks, lease.Ask{Limit: i, Need: n, Want: n})
		draws = append(draws, by)
		weighed = weighed || !slices.Equal(by, unweighed(l.Metric))
	}
	if !weighed {
		return asks, nil
	}
	return asks, draws
}

// unweighed returns how a metric is drawn on that has no weights.
func unweighed(metric string) []budget.Weight {
	return budget.Levels(nil).Draws(0, metric)
}

// only returns one limit as it is for the session's key, and the name of its budget.
func (sc *scope) only(i int) (limit []budget.Limit, of string) {
	l, key := sc.view(i)
	limit = []budget.Limit{l.ForKey(key)}
	limit[0].KeyBlocked = sc.isKeyBlocked(i)
	return limit, l.Budget()
}

// settleReservation corrects what a reservation is charged to what was used of it. What was not
// used comes back while the window is open that was charged, as a lease is returned (R8).
func (s *State) settleReservation(c *Settle) Result {
	r := s.reservation(c.ID)
	switch {
	case r == nil:
		return Result{Code: CodeUnknownReservation}
	case r.State != ReservationOpen && !r.awaitsSettlement():
		return Result{Code: CodeDone, Reservation: r.status(s.t)}
	}
	used, problem := r.used(c)
	if problem != "" {
		return Result{Code: CodeInvalid, Detail: problem}
	}
	state := ReservationSettled
	if c.Cancel {
		state = ReservationCancelled
	}
	if r.awaitsSettlement() { // its leases were written off, so it gets no refund
		s.markHoldUncertain(r, -1)
		s.chargeRecord(&direct.Record{Used: used, Reserved: r.Asked.Cost}, r.Asked.Whom)
		return Result{Code: CodeDone, Reservation: s.recordOutcome(r, state, used).status(s.t)}
	}
	ss := r.session()
	if !c.Cancel { // a cancellation has no overrun, and may be part of another reservation
		s.lowerReserved(r, r.Asked.Whom.Amount)
		defer s.lowerReserved(r, 0)
	}
	drew := s.settlementCharges(r, ss, used) // on each limit, all in all
	var returns []lease.Return
	var beyond []ledger.Lease // with what was used beyond the lease as its amount
	for i, h := range r.Leases {
		n := drew[i]
		switch {
		case n < h.Amount && s.ledger.Returnable(h):
			returns = append(returns, lease.Return{Lease: h.ID, Window: h.Window, Amount: h.Amount - n})
		case n > h.Amount:
			h.Amount = n - h.Amount
			beyond = append(beyond, h)
		}
	}
	s.returnBuf = s.applyReturns(s.returnBuf[:0], ss, returns)
	for i, h := range r.Leases {
		if l := s.ledger.Limit(h.Limit); l != nil && (!isPlaceholder(h) || drew[i] > 0) {
			s.settle(ss, l, true)
		}
	}
	for _, h := range beyond {
		s.recordDebt(ss, h)
	}
	r = s.closeReservation(r, ss, state, used)
	return Result{Code: CodeDone, Reservation: r.status(s.t)}
}

// used returns what was used of the reservation, with all of its names.
func (r *reservation) used(c *Settle) (used []Cost, problem string) {
	for _, part := range c.Used {
		if costOf(r.Asked.Cost, part.Name) == nil {
			return nil, fmt.Sprintf("used: %s was not reserved", budget.Quote(part.Name))
		}
	}
	used = slices.Clone(r.Asked.Cost)
	for i := range used {
		if part := costOf(c.Used, used[i].Name); c.Cancel {
			used[i].N = 0
		} else if part != nil {
			used[i].N = part.N
		}
	}
	return used, ""
}
