package spend

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"time"
)

const (
	// minUsedPercent is the part of a budget that steady demand must be billed.
	minUsedPercent = 90
	// clockResolution is that of the usage history, which rounds two clocks to milliseconds.
	clockResolution = 2 * time.Millisecond
)

// audit compares one account with its part of the bill.
type audit struct {
	*platform
	account account
	team    *team
	charges []charge
	final   sample
	skew    time.Duration // of the cluster's clock
}

// checkSpend audits the budgets that pay for the teams. A request within clockResolution of
// midnight may count in either month, but in only one.
func (p *platform) checkSpend(teams ...*team) {
	for _, t := range teams {
		passes := func(skew time.Duration) bool {
			_, err := p.auditTeam(t, skew)
			return err == nil
		}
		if a, err := p.auditTeam(t, 0); err != nil && !passes(-clockResolution) &&
			!passes(clockResolution) {
			p.t.Errorf("team %s in %s: %v", a.account.team, a.account.month, err)
			a.logBill()
		}
	}
}

// auditTeam audits both months, and returns the first audit that fails.
func (p *platform) auditTeam(t *team, skew time.Duration) (*audit, error) {
	for _, month := range []time.Month{time.January, time.February} {
		a := p.newAudit(t, month, skew)
		err := cmp.Or(a.checkBudget(), a.checkAdmissions(), a.checkLoweredCaps(), a.checkRejections())
		for _, s := range p.samples {
			err = cmp.Or(err, a.checkReported(s), a.checkEstimated(s))
		}
		if err != nil {
			return a, err
		}
	}
	return nil, nil
}

func (p *platform) newAudit(t *team, month time.Month, skew time.Duration) *audit {
	a := &audit{platform: p, account: account{t.payer().name, month}, team: t, skew: skew,
		final: p.samples[len(p.samples)-1]}
	for _, c := range p.bill {
		if a.accountAt(c.team, c.from) == a.account {
			a.charges = append(a.charges, c)
		}
	}
	return a
}

func (a *audit) accountAt(t *team, at time.Time) account { return accountAt(t, at.Add(a.skew)) }

func (a *audit) logBill() {
	for _, c := range a.bill {
		if c.team.payer() != a.team.payer() {
			continue
		}
		a.t.Logf("  %v gateway %p %s %s stream=%t: billed %d for %d input and %d output tokens, "+
			"cap %d sent as %d, reported=%t %s%s%s", c.interval, c.process, c.host, c.api.model, c.stream,
			c.cost, c.inputTokens, c.outputTokens, c.cap, c.sentCap, c.reported, c.fault, c.stored.kind,
			c.open.kind)
	}
}

func (a *audit) billed(selects func(charge) bool) (sum int64) {
	for _, c := range a.charges {
		if selects(c) {
			sum += c.cost
		}
	}
	return sum
}

// enforced reports whether the budget had to admit the charge's request.
func (c charge) enforced() bool {
	return c.team.failsClosed() ||
		c.team.budget == failOpen && !c.process.outages.affect(interval{c.call.from, c.from})
}

// admittedAfter reports whether the budget has decided on c with the cost of b recorded. A gateway
// that has just reconnected may still use an earlier decision.
func (c charge) admittedAfter(b charge) bool {
	at := c.call.from
	return c.enforced() && b.due(at) && !c.process.outages.affect(interval{at, at})
}

// checkBudget checks that the bill exceeds the budget by at most one request, and in hard mode by
// none. The only exception is what tool loops have cost beyond their reservations.
//
// That one request must have been short of money, and unsettled at the last admission. A job is
// never that request. Missing usage counts with its estimate, so the recorded spend must obey the
// same bound.
func (a *audit) checkBudget() error {
	var oneRequest, exception int64
	for _, c := range a.charges {
		admitted := func(b charge) bool { return b.admittedAfter(c) }
		if !c.enforced() || c.items > 0 || slices.ContainsFunc(a.charges, admitted) {
			continue
		}
		excess := max(c.overrun()-a.knownOverrun(c), 0)
		cost := c.cost - excess
		if !c.reported && !c.killedInFlight() {
			_, cost = a.missingUsageRange(c)
		}
		exception += excess
		if !a.Hard && a.wasShortOfMoney(c) {
			oneRequest = max(oneRequest, cost)
		}
	}
	bill := a.billed(func(c charge) bool { return c.enforced() && (c.reported || c.killedInFlight()) })
	recorded, limit := a.final.usage[a.account].used, a.Budget+oneRequest+exception
	a.countIf(bill > a.Budget, overspend)
	a.countIf(bill > a.Budget+oneRequest, toolLoopOverspend)
	a.countIf(recorded > a.Budget && a.team.budget == shadow, shadowOverspend)
	if bill > limit || a.team.failsClosed() && recorded > limit {
		return fmt.Errorf("the budget of %d is exceeded by more than one request (%d) and the excess of "+
			"tool loops (%d): billed %d, recorded %d", a.Budget, oneRequest, exception, bill, recorded)
	}
	return nil
}

// wasShortOfMoney reports whether a request may have been unable to reserve its maximum, even after
// the refunds of the running requests. It need not wait for those of jobs and silent gateways.
func (a *audit) wasShortOfMoney(c charge) bool {
	wait := interval{c.call.from, c.from}
	unavailable := a.maxSpentBy(c.from) + a.maxReservedByJobs(wait) + a.maxReservedBySilent(wait)
	return unavailable+a.maxReservation(c.call) > a.Budget
}

// checkAdmissions checks that no request is admitted once the budget is spent.
func (a *audit) checkAdmissions() error {
	for _, c := range a.charges {
		spent := a.billed(func(b charge) bool { return b.reported && c.admittedAfter(b) })
		if spent >= a.Budget {
			return fmt.Errorf("the request at %v was admitted with %d spent", c.interval, spent)
		}
	}
	return nil
}

// checkLoweredCaps checks that a request gets a lower cap only if it was short of money.
func (a *audit) checkLoweredCaps() error {
	for _, c := range a.charges {
		if c.sentCap == 0 || c.sentCap == c.cap || a.Hard && c.cap == 0 { // hard mode adds a cap
			continue
		}
		a.countIf(c.cap > 0, loweredCap)
		a.countIf(c.cap == 0, addedCap)
		if !a.wasShortOfMoney(c) || a.team.budget == shadow {
			return fmt.Errorf("the request at %v got a cap of %d, although its own fitted the budget",
				c.interval, c.sentCap)
		}
	}
	return nil
}

// checkRejections checks that a long Retry-After is given only when the money is spent, status 400
// only when the whole budget is too small, and another rejection only in an outage.
func (a *audit) checkRejections() error {
	for _, c := range a.calls {
		if !c.rejected || a.accountAt(c.team, c.to) != a.account {
			continue
		}
		switch limited := c.status == http.StatusTooManyRequests && a.team.budget != shadow; {
		case limited && c.retryAfter > shortRetry:
			a.count(longRetryAfter)
			a.countIf(a.billed(func(b charge) bool { return b.team != c.team }) > 0, spentByOtherTeams)
			need := a.neededFunds(c)
			if c.retryAfter <= refillSoon+shortRetry {
				need = a.maxReservation(c)
			}
			if spent := a.maxSpentBy(c.to); spent+need <= a.Budget {
				return fmt.Errorf("the call at %v must retry after %s with %d spent: %s",
					c.interval, c.retryAfter, spent, c.lastLine)
			}
		case limited && c.retryAfter > 0:
			a.count(shortRetryAfter)
		case c.status == http.StatusBadRequest && a.neededFunds(c) > a.Budget:
		case c.status == http.StatusBadRequest && a.Hard && c.items > 0 && c.cap == 0:
		case c.status == http.StatusServiceUnavailable && c.fault == connectionReset && c.attempts > 0:
		case c.status != http.StatusServiceUnavailable || !c.process.outages.affect(c.interval):
			return fmt.Errorf("the call at %v got status %d: %s", c.interval, c.status, c.lastLine)
		}
	}
	return nil
}

// checkUtilization checks that the teams with steady demand are billed most of their budgets in
// February. January is too short for that.
func (p *platform) checkUtilization(teams ...*team) {
	for _, t := range teams {
		if !t.steady {
			continue
		}
		a := p.newAudit(t, time.February, 0)
		bill, lost := p.billedTo(a.account), a.maxLostToKills()
		p.countIf(p.isUsedUp(t), usedUp)
		p.countIf(p.isUsedUp(t) && p.Hard, usedUpInHardMode)
		p.countIf(!p.isUsedUp(t), lostToKills)
		if bill+lost < p.Budget*minUsedPercent/100 {
			p.t.Errorf("team %s was billed only %d of %d for steady demand, and lost at most %d in kills",
				a.account.team, bill, p.Budget, lost)
			a.logBill()
		}
	}
}

func (p *platform) isUsedUp(t *team) bool {
	return p.billedTo(accountAt(t, february)) >= p.Budget*minUsedPercent/100
}

// maxLostToKills bounds the money that killed gateways make unavailable, although it is not billed:
// their reservations for an hour, and afterwards their estimates.
func (a *audit) maxLostToKills() int64 {
	var reserved, estimated int64
	for _, c := range a.silentCalls(a.final.interval) {
		if a.final.from.Sub(c.process.killed) < requestTimeout {
			reserved += a.maxReservation(c)
		} else {
			estimated += a.maxTypical(c)
		}
	}
	unbilled := max(a.final.usage[a.account].used-a.billedTo(a.account), 0)
	return reserved + min(estimated, unbilled)
}
