package fsm

import (
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/holds"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/lease"
)

// To the accounts and to a trace, a hold is a durable reservation (reserve.go) that is refunded in
// parts. So the bound covers it in the same way.

const (
	// prefetchShares: a prefetch gets at most one prefetchShares-th of what an account has left.
	prefetchShares = 16
	// minHoldTTL is for how long a hold asks to admit requests, of limits that have timed leases.
	minHoldTTL = 5 * time.Second
	// holdDeadline is when a hold's reservation expires in a trace: never, because the state machine
	// settles it if its reporter does not.
	holdDeadline = MaxStamp + 1
)

// moneyLimit is a limit of a scope that money draws on, weight credits for each microdollar.
type moneyLimit struct {
	*ledger.Limit
	index   int
	account holds.AccountKey
	weight  budget.Credits
}

func moneyLimits(sc *scope) (limits []moneyLimit) {
	for i, spec := range sc.limits {
		weight := drawn([]Cost{{Name: spend.Cost, N: 1}}, sc.levels.Draws(i, spec.Metric))
		if l, key := sc.limit(i); weight > 0 && !spec.Concurrent() {
			limits = append(limits, moneyLimit{l, i, holds.AccountKey{Budget: l.Budget(), Key: key}, weight})
		}
	}
	return limits
}

// targetsOf returns where a scope's spend is recorded: once for each budget and metric that money
// draws on, and in the scope's own budget even if that has no such limit.
func targetsOf(sc *scope, limits []moneyLimit) (targets []holds.Target) {
	own := holds.AccountKey{Budget: sc.policies[0].Name, Key: sc.keys[0]}
	if len(limits) == 0 || limits[0].account != own {
		targets = append(targets, holds.Target{Account: own, Metric: spend.Cost, Weight: 1})
	}
	for _, l := range limits {
		t := holds.Target{Account: l.account, Metric: l.Spec().Metric, Weight: l.weight}
		if !slices.Contains(targets, t) {
			targets = append(targets, t)
		}
	}
	return targets
}

func openSessionOf(a *spend.Account, client uint64) *OpenSession {
	return &OpenSession{Budget: a.Budget, Key: a.Key, Labels: a.Labels, Priority: a.Priority,
		Amount: a.Amount, Client: client}
}

// holdRequest is an ask while it is decided.
type holdRequest struct {
	*spend.Ask
	ss     *session
	sc     scope
	limits []moneyLimit
	asks   []lease.Ask // one for each of limits
	claim  holds.Claim // without an account
}

func (q *holdRequest) claimOn(l moneyLimit) holds.Claim {
	c := q.claim
	c.Account = l.account
	return c
}

// countDenial counts a denial by limit i of the scope. It reports whether the state machine waives
// that limit. If every level is in shadow mode, the reporter does, unless the key is blocked.
func (q *holdRequest) countDenial(answer *spend.Answer, i int, reason Reason) (waives bool) {
	if q.Prefetch == 0 {
		answer.Denials = append(answer.Denials, spend.Denial{Limit: q.sc.states[i].Serial(),
			Reason: uint8(reason), Shadow: q.sc.isWaivable(i)})
	}
	return q.sc.isWaivable(i) && (q.sc.mixed || q.sc.hasKeyBlock())
}

// decideAsk charges a new hold to all limits that money draws on, or to none. It adds a denial to
// the answer.
func (s spendLedger) decideAsk(c *spend.Report, a *spend.Ask, answer *spend.Answer) spend.Decision {
	ss, sc, refused := s.newSession(openSessionOf(&a.Account, c.Client))
	switch name := a.Account.Budget; {
	case a.Forbidden:
		return spend.Decision{Outcome: spend.Forbidden}
	case refused.Code == CodeUnknownBudget:
		return spend.Decision{Outcome: spend.UnknownBudget}
	case refused.Code != 0:
		return spend.Decision{Outcome: spend.Invalid, Detail: refused.Detail}
	case !s.hasRoom(name):
		return spend.Decision{Outcome: spend.Full, Detail: fmt.Sprintf("holds: budget %q has %d, and "+
			"may have no more than are free of %d", name, s.holds.LenOf(name), holds.MaxHolds)}
	}
	ss.reserves = true
	sc.lowerLimits()
	defer sc.restoreLimits()
	q := &holdRequest{Ask: a, ss: ss, sc: sc, limits: moneyLimits(&sc), claim: holds.Claim{
		Reporter: c.Reporter, Waiter: a.Waiter, Amount: a.Amount, Since: s.t.Add(-a.Waited), At: s.t}}
	return s.decideHold(q, answer)
}

// waive decides a request again without its shadow limits, after limit i has denied it. The hold's
// spend is not charged to them.
func (s spendLedger) waive(q *holdRequest, i int, answer *spend.Answer) spend.Decision {
	if q.Prefetch > 0 { // each request asks for its own hold, so that the report counts it
		return spend.Decision{}
	}
	q.asks = nil
	q.limits = slices.DeleteFunc(q.limits, func(l moneyLimit) bool { return q.sc.isWaivable(l.index) })
	d := s.decideHold(q, answer)
	if d.Outcome == spend.Granted { // the reporter records the request and its price
		s.recordShadow(openSessionOf(&q.Account, 0), &q.sc, 0, nil, q.sc.states[i].Serial())
	}
	return d
}

// decideHold is decideAsk for a valid account.
func (s spendLedger) decideHold(q *holdRequest, answer *spend.Answer) spend.Decision {
	a, ss := q.Ask, q.ss
	timing := Reserve{TTL: minHoldTTL, Lifetime: MaxReservationLifetime}
	for i, l := range q.limits {
		s.holds.DropClaim(q.claimOn(l))
		if spec := l.ForKey(l.account.Key); a.Amount > spec.Bound()/l.weight && !spec.Blocked {
			if q.countDenial(answer, l.index, ReasonTooLarge) {
				return s.waive(q, l.index, answer)
			}
			return spend.Decision{Outcome: spend.TooLarge, Limit: i, Left: spec.Bound() / l.weight,
				Balances: s.balances(q)}
		}
		n := weigh(a.Amount, l.weight)
		early, _ := s.heldEarly(l)
		shortfalls, largest := s.shortfalls(l)
		if a.Shortfall == 0 {
			shortfalls -= largest
		}
		q.asks = append(q.asks, lease.Ask{Limit: l.index, Need: n, Want: n,
			TTL:      timing.leaseTTL(l.Spec()),
			Reserved: weigh(early+shortfalls+s.holds.ClaimedBefore(q.claimOn(l)), l.weight)})
	}
	res, rejected := s.checkDebtCapacity(&q.sc, q.asks)
	if !rejected {
		res, rejected = s.prepareAccounts(ss, &q.sc, q.asks)
	}
	if res.Refusal.Shadow && res.Code == CodeFull && q.countDenial(answer, res.Limit, ReasonUsedUp) {
		return s.waive(q, res.Limit, answer)
	} else if rejected {
		return spend.Decision{Outcome: spend.Full, Detail: res.Detail}
	}
	s.recordDemand(ss, &q.sc, q.asks)
	if denial, _ := s.checkLimits(ss, &q.sc, q.asks); denial != nil {
		l, key := q.sc.limit(denial.Limit)
		if q.countDenial(answer, denial.Limit, l.DenialReason(key, denial.Left)) {
			return s.waive(q, denial.Limit, answer)
		}
		return s.deny(q, denial)
	}
	return s.grantHold(q)
}

// shortfalls returns what the under-reserved requests in flight can cost a limit beyond their
// holds, and the largest of these amounts. Every ask leaves room for all of them but the largest,
// and an under-reserved one for that too. So only one request at a time can exceed a limit.
func (s spendLedger) shortfalls(l moneyLimit) (sum, largest budget.Credits) {
	for h := range s.holds.UnderReserved(l.account) {
		if h.Headroom > 0 && (s.refundsTo(h, l) || isEarlyFor(h, l)) {
			sum, largest = min(sum+h.Shortfall, 2*budget.MaxAmount), max(largest, h.Shortfall)
		}
	}
	return sum, largest
}

func (s spendLedger) hasRoom(name string) bool {
	return HasRoom(s.holds.LenOf(name), 1, s.holds.Len(), holds.MaxHolds)
}

// grantHold grants a request whose amount all limits have.
func (s spendLedger) grantHold(q *holdRequest) spend.Decision {
	amount := max(q.Amount, q.Prefetch)
	for i := 0; q.Prefetch > 0 && i < len(q.limits); i++ {
		l := q.limits[i]
		left := l.Grantable(l.account.Key, q.asks[i], q.sc.shares[l.index])
		amount = min(amount, min(left, l.ForKey(l.account.Key).Bound())/l.weight/prefetchShares)
	}
	if amount < q.Amount {
		return spend.Decision{}
	}
	for i, l := range q.limits {
		q.asks[i].Need, q.asks[i].Want = amount*l.weight, amount*l.weight
	}
	s.last.Session++
	q.ss.ID = s.last.Session
	h := &holds.Hold{Reporter: q.claim.Reporter, Number: q.Hold, Account: q.Account, Amount: amount,
		Client: q.ss.Client, At: s.t, Wall: s.wall(), Until: s.t.Add(budget.MaxAlignedLease),
		Targets: targetsOf(&q.sc, moneyLimits(&q.sc)), Session: q.ss.ID,
		Shortfall: q.Shortfall}
	if h.Headroom = min(q.Headroom, amount); h.Headroom > 0 { // so that silence need not wait for it
		h.Until = s.t.Add(spend.HoldTTL)
	}
	if q.ss.Completed { // see sessionOfHold
		h.Account.Key, h.Account.Labels = q.ss.Key, q.ss.Labels
	}
	s.emitSession(q.ss, &q.sc, holdDeadline)
	for i, g := range s.grant(q.ss, &q.sc, &lease.Request{Seq: 1, Asks: q.asks}) {
		h.Until = min(h.Until, s.t.Add(g.TTL))
		h.Leases = append(h.Leases, holds.Lease{Lease: q.ss.Leases[i], Weight: q.limits[i].weight,
			Early: s.isEarly(h, q.limits[i])})
	}
	s.holds.Add(h)
	s.record(h, 0, 0) // creates the history, which outlives the budget
	d := s.granted(h)
	if q.sc.mixed { // callers see only the enforced limits
		q.limits = slices.DeleteFunc(q.limits,
			func(l moneyLimit) bool { return q.sc.isShadowLimit(l.index) })
	}
	d.Balances = s.balances(q)
	return d
}

// granted returns the decision for a hold. All of its requests must belong to its hour, which may
// have ended before a retry even if cluster time has stood still.
func (s spendLedger) granted(h *holds.Hold) spend.Decision {
	ttl := h.Until.Sub(s.t)
	if hour := budget.Calendar(time.Hour); h.Wall != 0 {
		ttl = min(ttl, (h.Wall - h.Wall%hour + hour).Sub(s.wall()))
	}
	return spend.Decision{Outcome: spend.Granted, Amount: h.Amount, TTL: max(0, ttl)}
}

// deny explains a denial, and keeps a waiting request's place. A request does not hold up later
// ones while it waits for older holds, which may last for hours.
func (s spendLedger) deny(q *holdRequest, denial *lease.Denial) spend.Decision {
	i := slices.IndexFunc(q.limits, func(l moneyLimit) bool { return l.index == denial.Limit })
	l, ask := q.limits[i], q.asks[i]
	d := spend.Decision{Outcome: spend.Denied, Limit: i, Left: denial.Left / l.weight,
		RetryAfter: max(denial.RetryAfter, denial.Refilled), Guess: denial.Guess,
		Balances: s.balances(q)}
	if l.Closed() || d.Balances[i].Limit.Blocked {
		return d
	}
	d.RetryAfter = max(d.RetryAfter, l.RepaymentTime(l.account.Key))
	left := denial.Left
	if sum, largest := s.shortfalls(l); sum > 0 {
		d.Shortfall = largest
		if q.Shortfall > 0 { // the reporter applies Left to its other requests too
			early, _ := s.heldEarly(l)
			ask.Reserved = weigh(early+sum-largest+s.holds.ClaimedBefore(q.claimOn(l)), l.weight)
			left = l.Grantable(l.account.Key, ask, q.sc.shares[l.index])
			d.Left = left / l.weight
		}
	}
	_, abandoned := s.heldEarly(l)
	ask.Reserved = weigh(abandoned, l.weight)
	claimed := l.Grantable(l.account.Key, ask, q.sc.shares[l.index]) - left
	held, stalled, newer := s.refundable(l, q.claim.Since)
	// Under a limit that was lowered, refunds first go to what is used beyond it.
	excess := max(0, l.Status(l.account.Key, s.t).Used-d.Balances[i].Limit.Capacity())
	d.Held = max(0, held+(claimed-excess-l.Throttle(l.account.Key, s.t).Debt)/l.weight)
	d.Stalled = min(stalled, d.Held)
	awaitsTurn := q.Shortfall > 0 && d.Shortfall > 0 // money that is kept for it would not admit it
	if q.Waiter != 0 && !d.Guess && !awaitsTurn && (d.RefillsSoon() || d.Left+newer >= q.Amount) {
		s.holds.PutClaim(q.claimOn(l))
	}
	return d
}

// refundable returns how much money an account gets back if all work in flight costs nothing, how
// much of that jobs and silent reporters have, and how much was granted to requests since an
// instant.
func (s spendLedger) refundable(
	l moneyLimit, since budget.Instant,
) (all, stalled, newer budget.Credits) {
	for h := range s.holds.OfAccount(l.account) {
		if s.abandoned(h, s.t) || !s.refundsTo(h, l) {
			continue
		}
		all = min(all+h.Amount, budget.MaxAmount)
		if h.Booked {
			stalled = min(stalled+h.Amount, budget.MaxAmount)
		} else if h.At > since {
			newer = min(newer+h.Amount, budget.MaxAmount)
		}
	}
	return all, stalled, newer
}

// refundsTo reports whether a limit gets back what a hold does not spend. If the hold is older than
// the limit, that may have inherited any lease of its budget.
func (s spendLedger) refundsTo(h *holds.Hold, l moneyLimit) (refunds bool) {
	for _, held := range h.Leases {
		returnable := s.ledger.Returnable(held.Lease)
		if held.Lease.Limit == l.Serial() {
			return returnable
		}
		refunds = refunds || returnable && s.ledger.Limit(held.Lease.Limit).Budget() == l.Budget()
	}
	return refunds
}

func (s spendLedger) balances(q *holdRequest) []spend.Balance {
	balances := make([]spend.Balance, len(q.limits))
	for i, l := range q.limits {
		b := l.Balance(l.account.Key, s.t)
		balances[i] = spend.Balance{Budget: l.Budget(), Limit: l.ForKey(l.account.Key), Left: b.Left,
			Reset: b.Reset}
		balances[i].Limit.KeyBlocked = q.sc.isKeyBlocked(l.index)
	}
	return balances
}

// addHeld adds the refundable credits of a key's holds to the sums of their limits. The estimates
// of a silent reporter count as spent, as in the usage history.
func (s spendLedger) addHeld(sums map[limitKey]budget.Credits, name, key string) {
	for h := range s.holds.OfAccount(holds.AccountKey{Budget: name, Key: key}) {
		held := h.Amount
		if h.Booked && (h.Job == nil || h.Released) {
			held = h.Headroom
		}
		for _, l := range h.Leases {
			if held > 0 && s.ledger.Returnable(l.Lease) {
				sums[limitKey{l.Lease.Limit, key}] += held * l.Weight
			}
		}
	}
}
