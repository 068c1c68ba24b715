package spend

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"time"
)

// The promises of docs/reference/llm-charges.md. The oracle imports none of them from the product.
const (
	reportDelay    = 5 * time.Second // until spend is recorded
	prefetchShares = 16              // a gateway prefetches at most this fraction of a budget
	uncappedOutput = 32_768          // tokens that a request without a cap reserves
	coldOutput     = 1024            // tokens of a typical response, until a gateway has seen one
	minOutput      = 256             // tokens that the last dollars must pay for
	minUsedPercent = 95
	shortRetry     = 10 * time.Second
	// A request keeps its cap, and is rejected, if the budget refills within refillSoon.
	refillSoon = 2 * time.Minute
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

// checkSpend audits the teams. A request within clockResolution of midnight may count in either
// month, but in only one.
func (p *platform) checkSpend(teams ...*team) {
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

// costWith bounds the cost of a call with that much output, for a gateway that cannot count input
// tokens: each byte may be one, the provider may add a preamble, and stored input may fill the
// context window.
func (c *call) costWith(output int64) int64 {
	const preamble = 2048
	input := int64(len(c.prompt)) + preamble
	if c.stored.kind != "" {
		input += c.api.contextWindow
	}
	return c.price(input, c.inputPrice(), output)
}

// minCost is the money with which a call must be served: that for its input, with a margin for the
// error of an estimate, and for a short response. A job and a thinking budget cannot be shortened.
func (c *call) minCost() int64 {
	const inputMargin, preamble = 2, 256
	output := c.thinking + minOutput
	if c.items > 0 {
		output = cmp.Or(c.cap, c.api.maxOutput)
	}
	return c.price(inputMargin*c.input+preamble, c.inputPrice(), output)
}

// longestOutput bounds the typical output of a call's model, as its gateway has learned it.
func (a *audit) longestOutput(c *call) int64 {
	output := int64(coldOutput)
	for _, b := range a.bill {
		if b.process == c.process && b.api == c.api && !b.to.After(c.to) {
			output = max(output, b.output)
		}
	}
	return output
}

// maxHold returns the most that a gateway may reserve for a call.
func (a *audit) maxHold(c *call) int64 {
	return c.costWith(cmp.Or(c.cap, min(max(uncappedOutput, a.longestOutput(c)), c.api.maxOutput)))
}

// maxTypical returns the most that a call may be charged if its gateway falls silent.
func (a *audit) maxTypical(c *call) int64 {
	return c.costWith(min(a.longestOutput(c), cmp.Or(c.cap, c.api.maxOutput)))
}

// minEstimate returns the least that an estimate of a call may be: it includes the prompt.
func (c *call) minEstimate() int64 {
	return c.price(c.input-c.stored.tokens, c.api.cacheRead, 0) / 2
}

func (a *audit) logBill() {
	for _, c := range a.bill {
		if c.team != a.team {
			continue
		}
		a.t.Logf("  %v gateway %p %s stream=%t: billed %d for %d input tokens, cap %d, "+
			"reported=%t %s%s", c.interval, c.process, c.api.model, c.stream, c.cost, c.input, c.cap,
			c.reported, c.fault, c.stored.kind)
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
func (c charge) due(at time.Time) bool {
	if c.items > 0 {
		return c.jobSettled(at)
	}
	return !c.process.outages.deadline(c.to).After(at)
}

// refundedInPartition reports whether the cluster may have refunded the request's reservation while
// it ran, as it does after a kill.
func (c charge) refundedInPartition() bool {
	return c.enforced() && slices.ContainsFunc(c.process.presumedDead,
		func(i interval) bool { return c.call.from.Before(i.to) && !c.due(i.from) })
}

// lost reports whether a kill may have kept the charge's usage from the cluster.
func (c charge) lost() bool {
	end := c.to
	if c.items > 0 { // another gateway can settle a job that the cluster knows
		end = c.call.to
	}
	return !c.process.killed.IsZero() && c.process.outages.deadline(end).After(c.process.killed)
}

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

// checkEstimated checks that estimates cover the responses without usage, unfinished jobs and the
// requests of silent gateways, and nothing else.
func (a *audit) checkEstimated(s sample) error {
	var least, lost int64
	most := a.maxSilentEstimates(s)
	for _, c := range a.charges {
		if !c.reported && !c.to.After(s.to) || c.items > 0 && !c.from.After(s.to) && !c.due(s.from) {
			most += a.maxHold(c.call)
		}
		switch killed := c.process.killed; {
		case c.due(s.from):
			if !c.reported && c.cost > 0 {
				least += c.minEstimate()
			}
		case killed.IsZero(), a.leaderless.deadline(killed).After(s.from):
		case c.enforced() && c.cap > 0 && (c.reported || !c.to.Before(killed)):
			lost += c.minEstimate()
		}
	}
	u := s.usage[a.account]
	if u.estimated < least || u.estimated > most {
		return fmt.Errorf("at %v, estimated spend is %d, want %d..%d",
			s.interval, u.estimated, least, most)
	}
	if want := a.dueBy(s.from) + least + lost; u.used < want {
		return fmt.Errorf("at %v, spend is %d, want at least %d, of which %d for killed gateways",
			s.interval, u.used, want, lost)
	}
	return nil
}

// maxSilentEstimates bounds the estimates for the gateways that are dead or disconnected at a
// sample: a typical response for each request, and what they had prefetched.
func (a *audit) maxSilentEstimates(s sample) (sum int64) {
	prefetched := map[*process]int64{}
	for _, c := range a.calls {
		inMonth := a.accountAt(c.team, c.from) == a.account ||
			a.accountAt(c.team, c.to.Add(time.Second)) == a.account // an ask is repeated for a second
		if o := c.process.outages; inMonth && o.affect(s.interval) && !c.from.After(s.to) &&
			o.deadline(c.to).After(s.from) {
			sum += a.maxTypical(c)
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
	limit := a.Budget + a.maxUnknownInput() + a.maxUncappedJob()
	for _, c := range a.charges {
		if c.refundedInPartition() {
			limit += max(c.cost-c.minEstimate(), 0)
		}
	}
	if a.team.budget == failClosed && a.final.used > limit {
		return fmt.Errorf("capped requests exceed the limit of %d: recorded %d", limit, a.final.used)
	}
	// After a kill, the bound grows by what the lost requests cost beyond their estimates.
	lost := a.billed(func(c charge) bool { return c.enforced() && c.lost() })
	if a.team.unreliable { // its estimates are also for other requests
		limit += lost
	} else {
		limit += max(lost-a.final.estimated, 0)
	}
	if bill > limit {
		return fmt.Errorf("capped requests exceed the limit of %d: billed %d, %d of it lost in kills",
			limit, bill, lost)
	}
	return nil
}

// maxUnknownInput returns the largest cost of one request's stored input whose size no response had
// told its gateway for that deployment. Such a request is served even if the context window does
// not fit the budget. It counts only if it was unsettled when the last request was admitted.
func (a *audit) maxUnknownInput() (most int64) {
	for _, c := range a.charges {
		settled := slices.ContainsFunc(a.charges, func(b charge) bool { return c.due(b.from) })
		if c.stored.kind != "" && !settled && !slices.ContainsFunc(a.bill, func(b charge) bool {
			return b.process == c.process && b.host == c.host && b.reported &&
				b.call.to.Before(c.call.from) &&
				(b.stored.id == c.stored.id || b.providerID() == c.stored.id)
		}) {
			most = max(most, c.stored.tokens*c.api.input)
		}
	}
	return most
}

// maxUncappedJob returns the most that a job without caps cost beyond its prompt, if it was
// unsettled when the last request was admitted. No gateway can lower a job's output.
func (a *audit) maxUncappedJob() (most int64) {
	for _, c := range a.charges {
		settled := slices.ContainsFunc(a.charges, func(b charge) bool { return c.due(b.from) })
		if c.items > 0 && c.cap == 0 && !settled && c.enforced() {
			most = max(most, c.cost-c.minEstimate())
		}
	}
	return most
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
			need := c.minCost()
			if c.retryAfter <= refillSoon+shortRetry {
				need = a.maxHold(c)
			}
			spent := a.reportedBy(c.to) + a.final.estimated + a.runningWhileCutOff(c.to)
			if spent+need <= a.Budget {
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

// runningWhileCutOff returns the cost of the requests that disconnected gateways are serving at a
// time, as far as the cluster's estimates may include it already.
func (a *audit) runningWhileCutOff(at time.Time) (sum int64) {
	for _, c := range a.charges {
		if c.reported && !c.from.After(at) && c.to.After(at) &&
			c.process.outages.affect(interval{at, at}) {
			sum += min(c.cost, a.maxTypical(c.call))
		}
	}
	return sum
}

// checkUtilization checks that the bill of a team with steady demand has reached the budget.
// January is too short for that.
func (a *audit) checkUtilization() error {
	if !a.team.usesUpBudget() || a.account.month != time.February {
		return nil
	}
	bill, want := a.billed(func(charge) bool { return true }), a.Budget*minUsedPercent/100
	if a.team == steady {
		// One typical response of this team can cost a third of the budget, and a kill may cut it short.
		want -= max(a.final.used-bill, 0)
	} else {
		a.countIf(bill >= want, usedUp)
		a.countIf(bill >= want && a.final.estimated > 0, usedUpAfterKill)
		// A killed gateway may not have known that another one had cached the request's input.
		var misses int64
		for _, c := range a.charges {
			if c.lost() && c.cached > 0 {
				misses += max(c.input*c.api.cacheWrite-c.cost, 0)
			}
		}
		// Nor can the cluster know that a gateway died before it received a reservation.
		for _, c := range a.calls {
			unanswered := c.attempts == 0 && (c.status == http.StatusServiceUnavailable || c.status == 0)
			if c.team == a.team && unanswered && !c.process.killed.IsZero() &&
				c.process.outages.deadline(c.to).After(c.process.killed) {
				misses += a.maxTypical(c)
			}
		}
		want -= min(max(a.final.used-bill, 0), misses)
	}
	if bill < want {
		return fmt.Errorf("steady demand was billed only %d of %d, with estimates of %d",
			bill, a.Budget, a.final.estimated)
	}
	return nil
}
