package spend

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/test/testseed"
)

// Every ingredient occurs in any manySeeds, and all but the rare ones in the first defaultSeeds.
const defaultSeeds, manySeeds = 12, 300

var seeds = flag.Uint64("spend.seeds", defaultSeeds, "the number of seeds to simulate")

// february is the first month boundary in a synctest bubble.
var february = time.Date(2000, time.February, 1, 0, 0, 0, 0, time.UTC)

func TestSimulation(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // a run has a small heap and much garbage
	total, runs := newResults(), 0
	for seed := range testseed.Range(t, *seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Logf("replay: %s=%d go test ./test/properties/spend -run TestSimulation "+
				"-spend.seeds 1 -count 20",
				testseed.Env, seed)
			synctest.Test(t, func(t *testing.T) { total.add(simulate(t, seed)) })
			runs++
		})
	}
	complete := runs >= manySeeds || runs >= defaultSeeds && os.Getenv(testseed.Env) == ""
	for _, ingredient := range ingredients {
		t.Logf("%7d %s", total.counts[ingredient], ingredient)
		if total.counts[ingredient] == 0 && complete &&
			(runs >= manySeeds || !slices.Contains(rareIngredients, ingredient)) {
			t.Errorf("%q did not occur in %d seeds", ingredient, runs)
		}
	}
	checkReservations(t, total.ratios, complete)
}

// simulate runs and checks one seed, with a few of the teams.
func simulate(t *testing.T, seed uint64) results {
	t.Helper()
	rng := rand.New(rand.NewPCG(seed, 0))
	o := options{Nodes: pick(rng, 1, 1, 1, 3), Budget: between[int64](rng, 1_000_000, 3_000_000),
		MaxWait:   pick(rng, 0, 0, 2*time.Second, 2*time.Second, 6*time.Second, 20*time.Second),
		Hierarchy: pick(rng, false, true), TokenLimits: pick(rng, false, false, true),
		Hard: pick(rng, false, false, false, true)}
	t.Logf("%+v", o)
	sleep(t.Context(), time.Until(february)-between(rng, 2*time.Second, 15*time.Second))
	p := newPlatform(t, o)
	teams := slices.Concat(chooseTwo(rng, seed, outputTeams), chooseTwo(rng, seed, inputTeams))
	surging := chooseTwo(rng, seed, surgeTeams)
	audited := slices.Concat(teams, surging, []*team{partitioned, partitionedOpen})
	if i := int(seed % uint64(len(openTeams)+1)); i < len(openTeams) {
		teams, audited = append(teams, openTeams[i]), append(audited, openTeams[i])
	} else {
		teams, audited = append(teams, members...), append(audited, members[0])
	}
	p.runTraffic(rng, teams)
	p.finish(rng, teams, surging)
	p.addFinalSample()
	p.checkSpend(audited...) // the gateways are still running
	p.countBilledIngredients()
	p.spendAfterKills(rng, audited)
	p.checkUtilization(audited...)
	p.checkCluster()
	return p.results
}

// spendAfterKills continues the steady demand that was blocked by the reservations of a killed
// gateway, once they have returned. With several nodes, that hour would take too much CPU time.
func (p *platform) spendAfterKills(rng *rand.Rand, teams []*team) {
	blocked := slices.DeleteFunc(slices.Clone(teams),
		func(t *team) bool { return !t.steady || p.isUsedUp(t) })
	if len(blocked) == 0 || !p.hasKilledGateway() || p.Nodes > 1 {
		return
	}
	p.restartGatewaysAfter(requestTimeout + 2*time.Minute)
	for _, t := range blocked {
		(&caller{platform: p, rng: rng, team: t}).spendRemainder()
		p.countIf(p.isUsedUp(t), usedUpAfterHour)
	}
	p.addFinalSample()
}

// addFinalSample reads the usage history once everything must have been recorded.
func (p *platform) addFinalSample() {
	p.pause(reportDelay + time.Second) // a provider may outlast its caller
	final, err := p.readUsage()
	p.must(err)
	p.addSample(final)
}

// chooseTwo returns two teams. Consecutive seeds cover all.
func chooseTwo(rng *rand.Rand, seed uint64, from []*team) []*team {
	n := uint64(len(from))
	return []*team{from[seed%n], from[(seed+1+rng.Uint64N(n-1))%n]}
}

// runTraffic runs the teams' callers through the faults and into February, and samples the usage
// history meanwhile.
func (p *platform) runTraffic(rng *rand.Rand, teams []*team) {
	defer p.traffic.Wait()
	ctx, stop := context.WithCancel(p.t.Context())
	defer stop()
	for _, t := range teams {
		for range t.callers {
			c := &caller{platform: p, rng: fork(rng), team: t, slot: rng.IntN(len(p.gateways))}
			p.traffic.Go(func() { c.run(ctx) })
		}
	}
	p.traffic.Go(func() {
		for sleep(ctx, 2*time.Second) {
			if s, err := p.readUsage(); err == nil { // it fails in an outage
				p.addSample(s)
			}
		}
	})
	p.injectFaults(rng)
	p.pause(max(time.Until(february), 0) + 3*time.Second)
}

// finish runs the phase without faults. Callers read their batch jobs, the teams with steady demand
// use up their budgets, the surges arrive, and reservations are measured.
func (p *platform) finish(rng *rand.Rand, teams, surging []*team) {
	for _, c := range p.calls {
		if c.items > 0 && c.id != "" && c.status == http.StatusOK {
			p.pause(time.Until(*c.jobEnds.Load()))
			p.readJob(c.index%len(p.gateways), c)
		}
	}
	var running sync.WaitGroup
	defer running.Wait()
	running.Go((&caller{platform: p, rng: fork(rng), team: measured}).sendMeasured)
	for _, t := range surging {
		running.Go((&caller{platform: p, rng: fork(rng), team: t}).surge)
	}
	for _, t := range teams {
		if c := (&caller{platform: p, rng: fork(rng), team: t}); t.steady {
			running.Go(func() {
				c.competeForLastDollars()
				c.spendRemainder()
			})
		}
	}
}

// surge sends requests for twice the budget at once.
func (c *caller) surge() {
	c.count(surge)
	var running sync.WaitGroup
	defer running.Wait()
	for demand := int64(0); demand < 2*c.Budget; {
		q, slot := c.draw(c.team.workload), c.rng.IntN(len(c.gateways))
		q.duration = between(c.rng, time.Second/2, time.Second)
		demand += q.price(q.input+q.open.input, q.api.input, q.output+q.open.output) +
			q.open.fallbackOutput*fallbackModel.output
		running.Go(func() { c.send(slot, q) })
	}
}

// drawQuick is draw for a request that ends within a second.
func (c *caller) drawQuick(w workload) request {
	q := c.draw(w)
	q.duration /= 20
	return q
}

// spendRemainder continues a team's demand until its budget is spent, or only a killed gateway's
// reservations are left.
func (c *caller) spendRemainder() {
	const maxRequests = 200 // several times what a budget pays for
	for range maxRequests {
		c.pause(time.Second / 4) // until the cluster has the last refund
		c.chooseGateway()
		q := c.drawQuick(longResponse)
		q.output = max(q.output, q.cap/2)
		sent := c.send(c.slot, q)
		if sent.retryAfter > refillSoon || sent.retryAfter > 0 && c.hasKilledGateway() {
			return
		}
		c.pause(sent.retryAfter)
	}
	c.t.Errorf("team %s could not spend its budget", c.team.name)
}

// competeForLastDollars spends most of the budget on one response, and lets parallel callers of the
// team's own workload compete for the rest.
func (c *caller) competeForLastDollars() {
	const callers, requests = 3, 3
	q := c.drawQuick(longResponse)
	surplus := c.Budget - c.billedTo(accountAt(c.team, february)) - between(c.rng, 0, c.Budget/4)
	if q.cap = min(surplus/q.api.output, q.api.maxOutput); q.cap > 0 {
		q.output, q.overloads = q.cap, 0
		c.send(c.slot, q)
	}
	var running sync.WaitGroup
	defer running.Wait()
	for slot := range callers {
		each := &caller{platform: c.platform, rng: fork(c.rng), team: c.team, slot: slot}
		if c.team.parent != nil {
			each.team = members[slot]
		}
		running.Go(func() {
			for range requests {
				each.chooseGateway()
				each.call(each.drawQuick(each.team.workload))
			}
		})
	}
}
