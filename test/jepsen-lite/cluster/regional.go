package cluster

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/leased-io/leased/budget"
)

// regions is how many groups of processes lose their WAN link together.
const regions = 3

// ofWAN are the faults of the links between regions and the cluster.
var ofWAN = []strike{{"WAN cut", false, (*storm).cutRegion}}

// DrawRegional returns a run with a regional sliding window and a regional token bucket. It has WAN
// cuts beside the faults of DrawLong.
func DrawRegional(seed uint64, length time.Duration) Options {
	r := rand.New(rand.NewPCG(seed, 0x4e610))
	o := DrawLong(seed, length)
	o.Nodes, o.Holders, o.Loads = 3, 8, nil
	o.Silence, o.Every = time.Second, 2*o.Every
	for _, kind := range []budget.Kind{budget.KindSliding, budget.KindBucket} {
		amount := budget.Credits(30 + r.IntN(60))
		b := requests(string(kind), amount, time.Duration(2+r.IntN(4))*time.Second)
		if b.Limits[0].Kind = kind; kind == budget.KindBucket {
			b.Limits[0].Burst = amount
		}
		b.Regional = budget.Regional{Survive: budget.MinSurvive, Percent: 30 + r.IntN(50)}
		o.Loads = append(o.Loads, Load{Budget: b, Cost: 1 + r.Int64N(2), Demand: 50 + r.Int64N(200)})
	}
	return o
}

// regionalLease returns the longest lease of parts, or 0 if no budget is regional.
func (o Options) regionalLease() (longest time.Duration) {
	for _, l := range o.Loads {
		longest = max(longest, l.Budget.Regional.LeaseTTL())
	}
	return longest
}

// cutRegion resets or stalls the connections between a region's processes and all nodes, for up to
// 1.5 leases of parts. The processes keep running.
func (s *storm) cutRegion(ctx context.Context, rng *hand) {
	live, resets := s.fleet.live(), rng.IntN(2) == 0
	var lines []*end
	for i := rng.IntN(regions); i < len(live); i += regions {
		rng.victims = append(rng.victims, live[i].name)
		for _, id := range s.c.members() {
			lines = append(lines, s.c.wires.line(live[i].name, apiAddress(id)))
		}
	}
	for _, line := range lines {
		line.still.close()
		s.c.wires.cut(line, resets)
	}
	pause(ctx, between(rng, s.o.regionalLease()*3/4))
	for _, line := range lines {
		s.c.wires.cut(line, false)
		line.still.open()
	}
}
