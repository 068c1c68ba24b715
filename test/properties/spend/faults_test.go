package spend

import (
	"math/rand/v2"
	"time"
)

const (
	// faultsPerSeed keeps a run short.
	faultsPerSeed = 3
	// longOutage is what a long partition outlasts.
	longOutage = 10 * time.Second
)

// injectFaults injects different faults of the platform, one after the other.
func (p *platform) injectFaults(rng *rand.Rand) {
	for _, i := range rng.Perm(len(platformFaults))[:faultsPerSeed] {
		p.pause(between(rng, time.Second, 5*time.Second))
		fault, slot, began := platformFaults[i], rng.IntN(len(p.gateways)), time.Now()
		g := p.gateways[slot].Load()
		switch fault {
		case reload:
			for j := range p.gateways {
				each := p.gateways[j].Load()
				config := p.withRouting(each.config, pick(rng, "east", "west"), pick(rng, false, true))
				p.must(each.gateway.Reload(p.t.Context(), config))
			}
		case gatewayKill:
			g.kill()
			p.pause(between(rng, 0, time.Second))
		case longPartition:
			p.spendAcrossPartition(rng, slot)
		default:
			heal := p.beginOutage(fault, g)
			longest := pick(rng, 6*time.Second, 6*time.Second, 15*time.Second)
			if p.pause(between(rng, time.Second, longest)); rng.IntN(10) == 0 {
				g.kill()
			}
			heal()
		}
		p.countIf(fault != lostResponses || g.clusterLink.dropped.Load() > 0, fault)
		p.t.Logf("%v: %s (gateway %p, killed=%t)",
			interval{began, time.Now()}, fault, g, !g.killed.IsZero())
		if !g.killed.IsZero() {
			p.startGateway(slot)
		}
	}
}

// spendAcrossPartition cuts a gateway off while its requests run, and later sends requests for the
// same money to the other gateways. One team's requests there have reserved three fifths of its
// budget, and another team's request is under-reserved.
func (p *platform) spendAcrossPartition(rng *rand.Rand, slot int) {
	send := func(through int, q request) {
		p.traffic.Go(func() { p.send(through%len(p.gateways), q) })
	}
	fifth := func(longest time.Duration) request {
		return drawPriced(rng, partitioned, p.Budget/5, between(rng, time.Second, longest))
	}
	open := func() request {
		q := p.drawRequest(rng, partitionedOpen, partitionedOpen.workload, nil)
		q.overloads = 0
		return q
	}
	p.pause(time.Until(february)) // a budget that refills soon has no under-reserved requests
	// The open request takes two thirds of the rest. The other third is refunded in the partition.
	rest := between[int64](rng, 100_000, 200_000)
	send(slot+1, drawPriced(rng, partitionedOpen, p.Budget-rest, time.Second/10))
	p.pause(time.Second / 2)
	refunding := drawPriced(rng, partitionedOpen, rest/3, 2*time.Second)
	refunding.output = 10
	send(slot+1, refunding)
	p.pause(time.Second / 10)
	send(slot, open())
	for range 3 {
		send(slot, fifth(20*time.Second))
	}
	p.pause(time.Second / 2)

	heal := p.beginOutage(partition, p.gateways[slot].Load())
	defer heal()
	send(slot+1, fifth(3*time.Second))
	p.pause(longOutage + between(rng, time.Second, 4*time.Second))
	send(slot+1, open())
	for i := range 4 {
		send(slot+1+i%2, fifth(3*time.Second))
	}
	p.pause(between(rng, time.Second, 4*time.Second))
}

// drawPriced returns a closed request that costs a little less than a price, and reserves no more.
func drawPriced(rng *rand.Rand, t *team, price int64, duration time.Duration) request {
	q := request{team: t, api: anthropic, stream: pick(rng, false, true), duration: duration}
	q.setPrompt(drawText(rng, q.api, 20, 200))
	q.cap = (price - q.maxInput()*q.api.input) / q.api.output
	q.output = q.cap
	return q
}

// beginOutage cuts g, or all gateways, off from the cluster, and returns what ends that.
func (p *platform) beginOutage(fault string, g *process) (heal func()) {
	began := time.Now()
	end := func(affected ...*process) {
		for _, each := range affected {
			each.outages = append(each.outages, interval{began, time.Now()})
		}
	}
	switch fault {
	case clusterOutage:
		p.cluster.DisconnectClients()
		return func() {
			p.cluster.Heal()
			end(p.processes...)
		}
	case leaderKill, quorumLoss:
		return p.killNodes(fault == quorumLoss, func() {
			p.leaderless = append(p.leaderless, interval{began, time.Now()})
			end(p.processes...)
		})
	case partition:
		g.clusterLink.set(linkDown)
	case lostResponses:
		g.clusterLink.set(linkDropsResponses)
	}
	return func() {
		if end(g); g.killed.IsZero() {
			g.clusterLink.set(linkUp)
		}
	}
}

// killNodes kills the leader, or a majority, and returns what restarts them. It calls elected when
// the cluster has a leader again.
func (p *platform) killNodes(majority bool, elected func()) (restart func()) {
	victims := []string{p.cluster.Leader()}
	if majority {
		victims = p.cluster.Running()[:p.Nodes/2+1]
	}
	for _, id := range victims {
		p.cluster.Kill(id)
	}
	hasQuorum := len(victims) <= p.Nodes/2
	if hasQuorum {
		p.cluster.Leader()
		elected()
	}
	return func() {
		for _, id := range victims {
			p.cluster.Start(id)
		}
		if !hasQuorum {
			p.cluster.Leader()
			elected()
		}
	}
}

func (p *platform) pause(d time.Duration) { sleep(p.t.Context(), d) }
