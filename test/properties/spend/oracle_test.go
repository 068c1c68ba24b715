package spend

import (
	"cmp"
	"fmt"
	"net/http"
	"time"
)

// The promises of docs/reference/llm-billing.md. The oracle imports none of them from the product.
const (
	reportDelay    = 5 * time.Second // until spend is recorded
	prefetchShares = 16              // a gateway prefetches at most this fraction of a budget
	uncappedOutput = 32_768          // tokens that a request without a cap reserves
	minOutput      = 256             // tokens that the last dollars must pay for
	minUsedPercent = 95
	shortRetry     = 10 * time.Second
	// A request keeps its cap, and is rejected, if the budget refills within refillSoon.
	refillSoon = 2 * time.Minute
	// abandonDelay is how long the holds of a killed gateway count as requests in flight.
	abandonDelay = 5 * time.Minute
	// clockResolution is that of the usage history, which rounds two clocks to milliseconds.
	clockResolution = 2 * time.Millisecond
)

// audit compares one account with its part of the bill.
type audit struct {
	*platform
	account account
	team    *team
	charges []charge
	final   usage
	skew    time.Duration // of the cluster's clock
}

// checkSpend audits every team. A request within clockResolution of midnight may count in either
// month, but in only one.
func (p *platform) checkSpend() {
	for _, t := range teams {
		passes := func(skew time.Duration) bool {
			_, err := p.auditTeam(t, skew)
			return err == nil
		}
		if a, err := p.auditTeam(t, 0); err != nil && !passes(-clockResolution) &&
			!passes(clockResolution) {
			p.t.Errorf("team %s in %s: %v", t.name, a.account.month, err)
			a.logBill()
		}
	}
}

// auditTeam audits both months, and returns the first audit that fails.
func (p *platform) auditTeam(t *team, skew time.Duration) (*audit, error) {
	for _, month := range []time.Month{time.January, time.February} {
		a := &audit{platform: p, account: account{t.name, month}, team: t, skew: skew}
		a.final = p.samples[len(p.samples)-1].usage[a.account]
		for _, c := range p.bill {
			if a.accountAt(c.team, c.from) == a.account {
				a.charges = append(a.charges, c)
			}
		}
		err := cmp.Or(a.checkBudget(), a.checkRejections(), a.checkUtilization())
		for _, s := range p.samples {
			err = cmp.Or(err, a.checkReported(s), a.checkEstimated(s))
		}
		if err != nil {
			return a, err
		}
	}
	return nil, nil
}

func (a *audit) accountAt(t *team, at time.Time) account { return accountAt(t, at.Add(a.skew)) }

// maxHold returns the most that a gateway may reserve for a call. Without a cap, that covers the
// model's typical output, which is at most the longest that the gateway has served.
func (a *audit) maxHold(c *call) int64 {
	output := cmp.Or(c.cap, uncappedOutput)
	for i := 0; c.cap == 0 && i < len(a.bill); i++ {
		if b := a.bill[i]; b.process == c.process && b.api == c.api && !b.to.After(c.to) {
			output = max(output, b.output)
		}
	}
	return c.costWith(output)
}

func (a *audit) logBill() {
	for _, c := range a.bill {
		if c.team != a.team {
			continue
		}
		a.t.Logf("  %v gateway %p %s stream=%t: billed %d of at most %d, reported=%t %s", c.interval,
			c.process, c.api.model, c.stream, c.cost, a.maxHold(c.call), c.reported, c.fault)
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

// due reports whether the charge must have been recorded by a time.
func (c charge) due(at time.Time) bool { return !c.process.outages.deadline(c.to).After(at) }

// enforced reports whether the budget had to admit the charge's request.
func (c charge) enforced() bool {
	return c.team.budget == failClosed ||
		c.team.budget == failOpen && !c.process.outages.affect(interval{c.call.from, c.from})
}

// reportedBy returns the cost of the usage that the provider had reported by a time.
func (a *audit) reportedBy(at time.Time) int64 {
	return a.billed(func(c charge) bool { return c.reported && !c.to.After(at) })
}

// dueBy returns the part of reportedBy that must have been recorded.
func (a *audit) dueBy(at time.Time) int64 {
	return a.billed(func(c charge) bool { return c.reported && c.due(at) })
}

// checkReported checks that spend without a mark equals the bill for reported usage. The bounds
// differ only by the requests that ended just before the sample, an outage or a kill.
func (a *audit) checkReported(s sample) error {
	u, least, most := s.usage[a.account], a.dueBy(s.from), a.reportedBy(s.to)
	a.countIf(least == most && least > 0, exactComparison)
	if got := u.used - u.estimated; got < least || got > most {
		return fmt.Errorf("at %v, spend without estimates is %d, and the bill %d..%d",
			s.interval, got, least, most)
	}
	return nil
}

// checkEstimated checks that estimates cover the responses without usage and the holds of killed
// gateways, and nothing else.
func (a *audit) checkEstimated(s sample) error {
	var least, held int64
	most := a.maxSilentHolds(s)
	for _, c := range a.charges {
		if !c.reported && !c.to.After(s.to) {
			most += a.maxHold(c.call)
		}
		switch killed := c.process.killed; {
		case c.due(s.from):
			if !c.reported && c.cost > 0 {
				least += c.input * c.api.cacheRead / 2 // an estimate includes the input
			}
		case killed.IsZero(), a.leaderless.deadline(killed).After(s.from):
		case c.enforced() && c.cap > 0 && (c.reported || !c.to.Before(killed)):
			held += c.cost
		}
	}
	u := s.usage[a.account]
	if u.estimated < least || u.estimated > most {
		return fmt.Errorf("at %v, estimated spend is %d, want %d..%d",
			s.interval, u.estimated, least, most)
	}
	if want := a.dueBy(s.from) + least + held; u.used < want {
		return fmt.Errorf("at %v, spend is %d, want at least %d, of which killed gateways held %d",
			s.interval, u.used, want, held)
	}
	return nil
}

// maxSilentHolds bounds the holds of the gateways that are dead or disconnected at a sample.
func (a *audit) maxSilentHolds(s sample) (sum int64) {
	prefetched := map[*process]int64{}
	for _, c := range a.calls {
		inMonth := a.accountAt(c.team, c.from) == a.account ||
			a.accountAt(c.team, c.to.Add(time.Second)) == a.account // an ask is repeated for a second
		if o := c.process.outages; inMonth && o.affect(s.interval) && !c.from.After(s.to) &&
			o.deadline(c.to).After(s.from) {
			sum += a.maxHold(c)
			prefetched[c.process] = a.Budget / prefetchShares
		}
	}
	for _, amount := range prefetched {
		sum += amount
	}
	return sum
}

// checkBudget checks that capped requests stay within the budget, and that no request is admitted
// once the budget is spent.
func (a *audit) checkBudget() error {
	for _, c := range a.charges {
		if spent := a.dueBy(c.from); c.enforced() && spent >= a.Budget {
			return fmt.Errorf("the request at %v was admitted with %d spent", c.interval, spent)
		}
	}
	a.countIf(a.final.used > a.Budget && a.team.budget == failClosed, overspend)
	a.countIf(a.final.used > a.Budget && a.team.budget == shadow, shadowOverspend)
	if a.team.uncapped {
		return nil
	}
	// No gateway can know the cost of a response without usage, so that counts with its estimate.
	bill := a.billed(func(c charge) bool { return c.enforced() && (c.reported || !a.team.unreliable) })
	if bill > a.Budget || a.team.budget == failClosed && a.final.used > a.Budget {
		return fmt.Errorf("capped requests exceed the budget of %d: billed %d, recorded %d",
			a.Budget, bill, a.final.used)
	}
	return nil
}

// checkRejections checks that a long Retry-After is given only when the money is spent, and that
// only an outage causes another rejection.
func (a *audit) checkRejections() error {
	for _, c := range a.calls {
		if !c.rejected || a.accountAt(c.team, c.to) != a.account {
			continue
		}
		switch limited := c.status == http.StatusTooManyRequests && a.team.budget != shadow; {
		case limited && c.retryAfter > shortRetry:
			a.count(longRetryAfter)
			need := c.costWith(minOutput)
			if c.retryAfter <= refillSoon+shortRetry {
				need = a.maxHold(c)
			}
			if spent := a.reportedBy(c.to) + a.final.estimated; spent+need <= a.Budget {
				return fmt.Errorf("the call at %v must retry after %s with %d spent: %s",
					c.interval, c.retryAfter, spent, c.lastLine)
			}
		case limited && c.retryAfter > 0:
			a.count(shortRetryAfter)
		case c.status == http.StatusServiceUnavailable && c.fault == connectionReset && c.attempts > 0:
		case c.status != http.StatusServiceUnavailable || !c.process.outages.affect(c.interval):
			return fmt.Errorf("the call at %v got status %d: %s", c.interval, c.status, c.lastLine)
		}
	}
	return nil
}

// checkUtilization checks that steady demand has used the budget. The team's only estimates are
// the holds of killed gateways. January is too short to use a budget.
func (a *audit) checkUtilization() error {
	if a.account != accountAt(steady, february) {
		return nil
	}
	bill, usable := a.reportedBy(time.Now()), a.Budget-a.final.estimated
	if usable-bill > a.Budget*(100-minUsedPercent)/100 {
		return fmt.Errorf("steady demand was billed only %d of %d", bill, usable)
	}
	return nil
}
