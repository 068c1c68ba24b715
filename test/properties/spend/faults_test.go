package spend

import (
	"math/rand/v2"
	"time"

	"github.com/leased-io/leased/internal/spend"
)

// faultsPerSeed keeps a run short.
const faultsPerSeed = 3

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

// beginOutage cuts g, or all gateways, off from the cluster, and returns what ends that.
func (p *platform) beginOutage(fault string, g *process) (heal func()) {
	began := time.Now()
	end := func(affected ...*process) {
		// In both faults the cluster keeps its leader, and does not hear from the gateway.
		const released = spend.SilenceTimeout + spend.RequestTimeout - spend.Heartbeat
		dead := (fault == partition || fault == clusterOutage) && time.Since(began) >= released
		for _, each := range affected {
			if each.outages = append(each.outages, interval{began, time.Now()}); dead {
				each.presumedDead = append(each.presumedDead, interval{began, time.Now()})
			}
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
