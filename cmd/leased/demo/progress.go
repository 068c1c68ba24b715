package demo

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
)

// introduction describes the setup.
func introduction(cfg Config, policy budget.Budget) string {
	requests, tokens := policy.Limits[0], policy.Limits[1]
	return fmt.Sprintf("leased demo: nodes %d, limiters %d, seed %d\n"+
		"Everything runs in this process. Each limiter stands for one app process.\n"+
		"The limiters share one LLM budget: %s and %s per %s.\n",
		cfg.Nodes, cfg.Limiters, cfg.Seed, plural(int64(tokens.Amount), "token"),
		plural(int64(requests.Amount), "request"), tokens.Per)
}

// statusLine describes the running phase.
func statusLine(elapsed time.Duration, limiters int, r Requests) string {
	return fmt.Sprintf("   %.0f s, %s: %s admitted, %s denied", elapsed.Seconds(),
		plural(limiters, "limiter"), Grouped(r.Admitted), Grouped(r.Denied))
}

// phaseLines returns the captions and results of the phases so far. While the demo is running,
// they end with the caption of the next result. Later results only append lines.
func phaseLines(plan []step, phases []Phase, failover *FailoverReport, running bool) []string {
	var lines []string
	for i, name := range []string{phaseLocal, phaseBounded, phaseFailover} {
		steps := slices.DeleteFunc(slices.Clone(plan), func(s step) bool { return s.phase != name })
		if len(steps) == 0 || i == len(phases) && !running {
			break
		}
		lines = append(lines, "")
		lines = append(lines, caption(name, plan[0].limiters, plan[len(plan)-1].limiters)...)
		if i == len(phases) {
			break
		}
		p := phases[i]
		switch name {
		case phaseLocal:
			lines = append(lines, localLines(p)...)
		case phaseBounded:
			lines = append(lines, boundedLines(p)...)
		case phaseFailover:
			lines = append(lines, failoverLines(failover)...)
		}
		if running && len(p.Steps) < len(steps) {
			break
		}
		lines = append(lines, totalsLine(p))
		if name == phaseFailover && failover != nil && p.Requests.Denied > 0 {
			lines = append(lines,
				"   A failover can cause denials: the current window is extended by the pause,",
				"   but its limit stays the same.")
		}
	}
	return lines
}

func totalsLine(p Phase) string {
	q := p.Requests
	return fmt.Sprintf("   %s, %.0f %% load: %s denied, %s failed, %.2f RPCs/decision",
		plural(q.Offered, "request"), 100*p.Load, Grouped(q.Denied), Grouped(q.Failed),
		share(p.RPCs, p.Local.Count+p.Remote.Count))
}

// caption says what a phase does.
func caption(phase string, initial, final int) []string {
	switch phase {
	case phaseLocal:
		return []string{fmt.Sprintf("1. Local: %s at %.0f %% of the token limit",
			plural(initial, "limiter"), 100*normalLoad)}
	case phaseFailover:
		return []string{fmt.Sprintf("3. Failover: the leader is killed, with %s at %.0f %% load",
			plural(final, "limiter"), 100*normalLoad)}
	}
	fleet := "on " + plural(final, "limiter")
	if final > initial {
		fleet = fmt.Sprintf("while the fleet grows from %d to %s", initial, plural(final, "limiter"))
	}
	return []string{
		fmt.Sprintf("2. Bounded: %.0f %% load %s", 100*overload, fleet),
		"             tokens admitted, as a share of the limit",
		fmt.Sprintf("   limiters  with leased         with 1/%d of the limit in each process", initial),
	}
}

func localLines(p Phase) []string {
	var lines []string
	add := func(d Decisions, what string) {
		if d.Count > 0 {
			lines = append(lines, fmt.Sprintf("   %4.1f %% %-34s median %s, p99 %s",
				100*share(d.Count, p.Local.Count+p.Remote.Count), what, latency(d.MedianSec),
				latency(d.P99Sec)))
		}
	}
	add(p.Local, "of decisions needed no round trip:")
	add(p.Remote, "waited for the cluster:")
	return lines
}

func boundedLines(p Phase) []string {
	var lines []string
	for _, s := range p.Steps {
		lines = append(lines, strings.TrimRight(fmt.Sprintf("   %8s  %7s %-*s    %7s %s",
			Grouped(int64(s.Limiters)), percent(s.Admitted, s.Limit), barCellsPerLimit,
			bar(s.Admitted, s.Limit), percent(s.PerProcess, s.Limit), bar(s.PerProcess, s.Limit)), " "))
	}
	return lines
}

func failoverLines(f *FailoverReport) []string {
	switch {
	case f == nil:
		return []string{"   The run ended before the leader was killed."}
	case f.PauseSec == 0:
		return []string{"   No node granted a lease after " + f.Killed + " was killed."}
	}
	lines := []string{
		fmt.Sprintf("   A new leader granted leases %s after %s was killed.", latency(f.PauseSec),
			f.Killed),
		fmt.Sprintf("   %s in that pause: %s admitted at once, %s after a wait",
			plural(f.InPause.Offered, "request"), Grouped(f.AdmittedLocally),
			Grouped(f.InPause.Admitted-f.AdmittedLocally)),
	}
	if q := f.InPause; q.Admitted < q.Offered {
		lines = append(lines, fmt.Sprintf("   (the rest: %s denied, %s failed)",
			Grouped(q.Denied), Grouped(q.Failed)))
	}
	return lines
}
