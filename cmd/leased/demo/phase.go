package demo

import "time"

// Phase has the measurements of one phase of the demo.
type Phase struct {
	// Name is "local", "bounded" or "failover".
	Name     string   `json:"name"`
	Requests Requests `json:"requests"`
	// Load is the measured rate of offered tokens, as a multiple of the token limit.
	Load float64 `json:"load"`
	// Local are the decisions that needed no round trip. Remote are those that waited for one.
	Local  Decisions `json:"local_decisions"`
	Remote Decisions `json:"remote_decisions"`
	// RPCs counts what the limiters sent to the cluster, with retries and before batching.
	RPCs int64 `json:"rpcs"`
	// Steps has the figures by fleet size. It omits a step that was interrupted.
	Steps []Step `json:"steps"`
}

// Decisions is a number of decisions with their latency.
type Decisions struct {
	Count     int64   `json:"count"`
	MedianSec float64 `json:"median_seconds"`
	P99Sec    float64 `json:"p99_seconds"`
}

// Step has the tokens of consecutive windows with the same load and fleet size.
type Step struct {
	Limiters int   `json:"limiters"`
	Limit    int64 `json:"limit_tokens"` // summed over the windows
	Offered  int64 `json:"offered_tokens"`
	Admitted int64 `json:"admitted_tokens"` // according to the trace
	// PerProcess is what independent limiters admitted of the same arrivals. Each had the budget
	// divided by the fleet's initial size.
	PerProcess int64 `json:"per_process_admitted_tokens"`
}

// phases groups finished steps by phase.
func (r *runner) phases(steps []*stepRun) []Phase {
	phases := []Phase{}
	limit := int64(r.policy.Limits[1].Amount)
	var tokens, elapsed int64 // of the last phase
	for i, s := range steps {
		if i == 0 || s.phase != steps[i-1].phase {
			phases = append(phases, s.stats.phase(s.phase))
			tokens, elapsed = 0, 0
		}
		p := &phases[len(phases)-1]
		tokens, elapsed = tokens+s.offeredTokens, elapsed+int64(s.ended.Sub(s.began))
		p.Load = share(tokens, limit) * share(int64(r.cfg.Window), elapsed)
		p.RPCs += s.rpcs
		if !s.partial {
			p.Steps = append(p.Steps, Step{
				Limiters:   len(s.fleet),
				Limit:      (s.end - s.first) * limit,
				Offered:    s.offeredTokens,
				Admitted:   r.tails.ledger.admitted(metricTokens, s.first, s.end),
				PerProcess: s.baselineTokens,
			})
		}
	}
	return phases
}

// failover returns the measurements of the failover, or nil if no leader was killed.
func (r *runner) failover() *FailoverReport {
	k := r.killed.Load()
	if k == nil {
		return nil
	}
	f := &FailoverReport{Killed: k.node, AtSec: k.at.Sub(r.started).Seconds()}
	if gap, ok := r.tails.ledger.Failover(k.traceAt); ok {
		pause := time.Duration(gap.FirstGrant - k.traceAt)
		f.GapSec, f.Admitted, f.PauseSec = gap.Duration().Seconds(), gap.Admitted, pause.Seconds()
		f.InPause, f.AdmittedLocally = k.stats.between(k.at, k.at.Add(pause))
	}
	return f
}
