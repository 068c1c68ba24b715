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
const defaultSeeds, manySeeds = 12, 100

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
		MaxWait:   pick(rng, 0, 0, 2*time.Second, 2*time.Second, 6*time.Second, 50*time.Second),
		Hierarchy: pick(rng, false, true), TokenLimits: pick(rng, false, false, true)}
	t.Logf("%+v", o)
	sleep(t.Context(), time.Until(february)-between(rng, 2*time.Second, 15*time.Second))
	p := newPlatform(t, o)
	teams := slices.Concat(chooseTwo(rng, seed, outputTeams), chooseTwo(rng, seed, inputTeams))
	p.runTraffic(rng, teams)
	p.finish(rng, teams)
	p.pause(reportDelay + time.Second) // a provider may outlast its caller
	final, err := p.readUsage()
	p.must(err)
	p.addSample(final)
	p.checkSpend(teams...) // the gateways are still running
	p.countBilledIngredients()
	p.checkCluster()
	return p.results
}

// chooseTwo returns two teams. Consecutive seeds cover all.
func chooseTwo(rng *rand.Rand, seed uint64, from []*team) []*team {
	n := uint64(len(from))
	return []*team{from[seed%n], from[(seed+1+rng.Uint64N(n-1))%n]}
}

// runTraffic runs the teams' callers through the faults and into February, and samples the usage
// history meanwhile.
func (p *platform) runTraffic(rng *rand.Rand, teams []*team) {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(p.t.Context())
	defer stop()
	for _, t := range teams {
		for range t.callers {
			c := &caller{platform: p, rng: fork(rng), team: t, slot: rng.IntN(len(p.gateways))}
			running.Go(func() { c.run(ctx) })
		}
	}
	running.Go(func() {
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
// use up their budgets, and reservations are measured.
func (p *platform) finish(rng *rand.Rand, teams []*team) {
	for _, c := range p.calls {
		if c.items > 0 && c.id != "" && c.status == http.StatusOK {
			p.pause(time.Until(*c.jobEnds.Load()))
			p.readJob(c.index%len(p.gateways), c)
		}
	}
	var running sync.WaitGroup
	defer running.Wait()
	running.Go((&caller{platform: p, rng: fork(rng), team: measured}).sendMeasured)
	for _, t := range teams {
		if t.usesUpBudget() {
			running.Go((&caller{platform: p, rng: fork(rng), team: t}).spendRemainder)
		}
	}
}

func (t *team) usesUpBudget() bool { return t == steady || slices.Contains(inputTeams, t) }

// drawQuick is draw for a request that ends within a second.
func (c *caller) drawQuick(w workload) request {
	q := c.draw(w)
	q.duration /= 20
	return q
}

// spendRemainder continues a team's demand until its budget is spent.
func (c *caller) spendRemainder() {
	if c.team != steady {
		c.competeForLastDollars()
	}
	const maxRequests = 200 // ten times what a budget pays for
	for range maxRequests {
		c.chooseGateway()
		q := c.drawQuick(longResponse)
		q.output = max(q.output, q.cap/2)
		sent := c.send(c.slot, q)
		if sent.retryAfter > refillSoon {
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
		running.Go(func() {
			for range requests {
				each.chooseGateway()
				each.call(each.drawQuick(c.team.workload))
			}
		})
	}
}
