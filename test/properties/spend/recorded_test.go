package spend

import (
	"fmt"
	"time"
)

// This file compares the usage history with the bill.

// due reports whether the charge must have been recorded by a time.
func (c charge) due(at time.Time) bool {
	if c.items > 0 {
		return c.jobSettled(at)
	}
	return !c.process.outages.deadline(c.to).After(at)
}

// killedInFlight reports whether the request ended because its gateway was killed.
func (c charge) killedInFlight() bool {
	return !c.reported && !c.process.killed.IsZero() && !c.to.Before(c.process.killed)
}

// reportedBy returns the cost of the usage that the provider had reported by a time.
func (a *audit) reportedBy(at time.Time) int64 {
	return a.billed(func(c charge) bool { return c.reported && !c.to.After(at) })
}

// dueBy returns the part of reportedBy that must have been recorded.
func (a *audit) dueBy(at time.Time) int64 {
	return a.billed(func(c charge) bool { return c.reported && c.due(at) })
}

// maxSpentBy adds the estimates for missing usage to reportedBy. Reservations are not spent, and
// neither are the estimates for a silent gateway.
func (a *audit) maxSpentBy(at time.Time) int64 {
	var estimates int64
	for _, c := range a.charges {
		if !c.reported && !c.killedInFlight() && !c.to.After(at) {
			_, most := a.missingUsageRange(c)
			estimates += most
		}
	}
	return a.reportedBy(at) + estimates
}

// silentCalls returns the account's calls that may be unsettled during an interval in which their
// gateway is dead or disconnected.
func (a *audit) silentCalls(i interval) (calls []*call) {
	for _, c := range a.calls {
		inMonth := a.accountAt(c.team, c.from) == a.account ||
			a.accountAt(c.team, c.to.Add(time.Second)) == a.account // an ask is repeated for a second
		if o := c.process.outages; inMonth && o.affect(i) && !c.from.After(i.to) &&
			o.deadline(c.to).After(i.from) {
			calls = append(calls, c)
		}
	}
	return calls
}

// maxReservedByJobs bounds the reservations of the jobs that may be unsettled during an interval.
func (a *audit) maxReservedByJobs(i interval) (sum int64) {
	for _, c := range a.charges {
		if c.items > 0 && !c.from.After(i.to) && !c.due(i.from) {
			sum += a.maxReservation(c.call)
		}
	}
	return sum
}

// maxReservedBySilent bounds the reservations of the silentCalls, and what their gateways have
// reserved ahead for the account.
func (a *audit) maxReservedBySilent(i interval) (sum int64) {
	gateways := map[*process]bool{}
	for _, c := range a.silentCalls(i) {
		sum += a.maxReservation(c)
		gateways[c.process] = true
	}
	return sum + int64(len(gateways))*a.Budget/prefetchShares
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
	most := a.maxReservedByJobs(s.interval)
	for _, c := range a.silentCalls(s.interval) {
		most += a.maxTypical(c)
	}
	for _, c := range a.charges {
		if !c.reported && !c.killedInFlight() && !c.to.After(s.to) {
			low, high := a.missingUsageRange(c)
			most += high
			if c.due(s.from) {
				least += low
			}
		}
		killed := c.process.killed
		if !killed.IsZero() && !a.leaderless.deadline(killed).After(s.from) && !c.due(s.from) &&
			c.enforced() && (c.reported || c.killedInFlight()) {
			lost += c.minInputEstimate()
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
