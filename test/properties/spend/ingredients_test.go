package spend

import (
	"slices"
	"time"
)

// The ingredients of the simulation. Each is counted when it occurs.
const (
	// Faults of a request.
	leaveEarly       = "disconnect before the end"
	leaveInReasoning = "disconnect during hidden reasoning"
	leaveAtFinish    = "disconnect at the finish reason"
	noUsage          = "response without usage"
	connectionReset  = "connection reset"

	// Closed requests.
	fileDocument  = "document by file ID"
	urlDocument   = "document by URL"
	storedContext = "continued thread or response"
	cacheHit      = "conversation read from the cache"
	cacheMiss     = "conversation not in the cache"
	cacheDropped  = "cache dropped by a new thinking budget"
	finishedJob   = "batch job"
	uncappedJob   = "batch job without caps"
	denseText     = "dense text"
	uncapped      = "uncapped request"
	longestOutput = "uncapped response of max_output tokens"

	// Open requests.
	toolLoop       = "tool loop"
	longToolLoop   = "tool loop beyond its maximum"
	raisedToolLoop = "tool loop after one beyond its maximum"
	fallback       = "request with a fallback"
	fellBack       = "response of a fallback model"
	unknownField   = "unknown field"
	misplacedCap   = "cap in the field of another API"

	// Faults of the platform.
	clusterOutage = "cluster unreachable"
	quorumLoss    = "cluster without a leader"
	leaderKill    = "leader killed"
	partition     = "one gateway partitioned"
	longPartition = "one gateway partitioned for over 10 s"
	lostResponses = "cluster responses lost"
	gatewayKill   = "gateway killed"
	reload        = "reload"

	// Their effects.
	parallelStreams   = "parallel long streams"
	parallelOpen      = "parallel open requests"
	acrossMonths      = "request across the month boundary"
	killedInFlight    = "request in flight at a kill"
	endedInOutage     = "request ended in an outage"
	spentInPartition  = "spend beside a gateway that is partitioned for over 10 s"
	openInPartition   = "under-reserved request at a partitioned gateway"
	surge             = "surge of requests that cost their maximum"
	failedOpen        = "request failed open"
	retry             = "retry"
	failover          = "failover"
	loweredCap        = "lowered cap"
	addedCap          = "cap added for lack of money"
	overspend         = "overspend"
	toolLoopOverspend = "overspend beyond one request, by tool loops"
	shadowOverspend   = "overspend in shadow mode"
	shortRetryAfter   = "short Retry-After"
	longRetryAfter    = "long Retry-After"
	spentByOtherTeams = "rejection by a parent budget that other teams have spent"
	exactComparison   = "spend compared to the microdollar"
	usedUp            = "bill of 90 % of the budget"
	usedUpInHardMode  = "bill of 90 % of the budget in hard mode"
	usedUpAfterHour   = "bill of 90 % of the budget an hour after a kill"
	lostToKills       = "lower bill because of a kill"
)

var (
	platformFaults = []string{
		clusterOutage, quorumLoss, leaderKill, partition, longPartition, lostResponses, gatewayKill,
		reload,
	}
	// rareIngredients occur so seldom that scheduling could remove them from the default seeds.
	rareIngredients = []string{
		cacheMiss, cacheDropped, uncappedJob, raisedToolLoop, parallelStreams, openInPartition,
		toolLoopOverspend, spentByOtherTeams, usedUpAfterHour, lostToKills,
	}
	ingredients = append([]string{
		leaveEarly, leaveInReasoning, leaveAtFinish, noUsage, connectionReset,
		fileDocument, urlDocument, storedContext, cacheHit, cacheMiss, cacheDropped, finishedJob,
		uncappedJob, denseText, uncapped, longestOutput,
		toolLoop, longToolLoop, raisedToolLoop, fallback, fellBack, unknownField, misplacedCap,
		parallelStreams, parallelOpen, acrossMonths, killedInFlight, endedInOutage, spentInPartition,
		openInPartition, surge, failedOpen, retry, failover, loweredCap, addedCap, overspend,
		toolLoopOverspend, shadowOverspend, shortRetryAfter, longRetryAfter, spentByOtherTeams,
		exactComparison, usedUp, usedUpInHardMode, usedUpAfterHour, lostToKills,
	}, platformFaults...)
)

// countBilledIngredients counts the ingredients that the bill shows.
func (h *history) countBilledIngredients() {
	for _, c := range h.bill {
		if c.cost > 0 {
			h.countRequest(c)
			h.countEffects(c)
		}
	}
}

func (h *history) countRequest(c charge) {
	enforcedUncapped := c.enforced() && c.cap == 0 && c.items == 0 && c.open.kind == ""
	h.countIf(c.fault != "" && (c.fault != leaveEarly || c.aborted), c.fault)
	h.countIf(c.fault == leaveEarly && c.aborted && c.stream && c.hiddenReasoning, leaveInReasoning)
	h.countIf(c.stored.kind != "", c.stored.kind)
	h.countIf(c.items > 0, finishedJob)
	h.countIf(c.items > 0 && c.cap == 0, uncappedJob)
	h.countIf(c.dense, denseText)
	h.countIf(enforcedUncapped, uncapped)
	h.countIf(enforcedUncapped && c.outputTokens == c.api.maxOutput, longestOutput)
	h.countIf(c.open.kind != "", c.open.kind)
	h.countIf(c.overrun() > 0, longToolLoop)
	h.countIf(c.open.kind == toolLoop && h.knownOverrun(c) > 0, raisedToolLoop)
	h.countIf(c.open.fallbackOutput > 0, fellBack)
}

func (h *history) countEffects(c charge) {
	inOutage := func(at time.Time) bool {
		return slices.ContainsFunc(c.process.outages, interval{at, at}.overlaps)
	}
	// elsewhere reports whether another gateway has an earlier request of the account that matches.
	elsewhere := func(matches func(charge) bool) bool {
		return slices.ContainsFunc(h.bill, func(o charge) bool {
			return accountAt(o.team, o.from) == accountAt(c.team, c.from) && o.process != c.process &&
				o.from.Before(c.from) && matches(o)
		})
	}
	long := func(c charge) bool { return c.stream && c.to.Sub(c.from) > 2*reportDelay }
	cutOff := func(o charge) bool {
		return slices.ContainsFunc(o.process.outages, func(i interval) bool {
			return !i.from.Equal(o.process.killed) && o.overlaps(i) &&
				c.from.Sub(i.from) > longOutage && c.from.Before(i.to)
		})
	}
	h.countIf(c.from.Before(february) && c.to.After(february), acrossMonths)
	h.countIf(c.killedInFlight(), killedInFlight)
	h.countIf(c.reported && inOutage(c.to), endedInOutage)
	h.countIf(c.team.budget == failOpen && inOutage(c.from), failedOpen)
	h.countIf(c.team.failsClosed() && elsewhere(cutOff), spentInPartition)
	h.countIf(c.team == partitionedOpen && c.open.kind != "" && inOutage(c.to), openInPartition)
	h.countIf(long(c) && elsewhere(func(o charge) bool { return long(o) && o.to.After(c.from) }),
		parallelStreams)
	h.countIf(c.open.kind != "" &&
		elsewhere(func(o charge) bool { return o.open.kind != "" && o.to.After(c.from) }), parallelOpen)
}
