package sim

import (
	"fmt"

	"github.com/leased-io/leased/trace"
)

// Outcome is what one schedule came to.
type Outcome struct {
	Violations []string // the oracle's, first ones first; empty for a sound schedule
	Starved    []string // processes that the healed phase did not serve
	Hash       string   // of the final state, the same on every replica
	// Broken is the first of fsm.Invariants that a state broke; empty if none did, or Verify
	// is off.
	Broken string

	Entries  int
	Struck   Counts // by what
	Admitted int64  // credits, less refunds
	Regional RegionalCoverage
}

// Recorder receives every event of a schedule as it happens. Nil records nothing.
type Recorder func(recorder string, e trace.Event)

// Run plays the schedule that belongs to o and returns what it came to. It panics only where
// the product does.
func Run(o Options, rec Recorder) Outcome {
	w := newWorld(o, rec)
	c := newCluster(w)
	begin(c, o)
	fleet := make([]*process, o.Holders)
	for i := range fleet {
		fleet[i] = newProcess(w, c, i)
	}
	startFaults(w, c, fleet)
	w.run(int64(o.Length))
	w.healed = true
	put(c, o, 0)
	w.run(int64(o.Length + o.Healed))
	out := outcome(w, c, fleet)
	w.end()
	return out
}

// outcome sums up a schedule that is over.
func outcome(w *world, c *cluster, fleet []*process) Outcome {
	o, judge := w.o, &w.judge
	var covered RegionalCoverage
	if r := judge.regional; r != nil {
		r.finish()
		covered = r.covered
	}
	out := Outcome{
		Violations: judge.violations, Broken: c.broken, Entries: c.entries,
		Struck: w.struck, Admitted: judge.admitted, Regional: covered,
	}
	for _, p := range fleet {
		if o.heals() && p.healedAt == 0 {
			out.Starved = append(out.Starved, p.name)
		}
	}
	hashes := c.hashes()
	out.Hash = hashes[0]
	for _, h := range hashes {
		if h != out.Hash {
			out.Violations = append(out.Violations,
				fmt.Sprintf("at the end: the replicas differ: %s and %s", out.Hash, h))
		}
	}
	return out
}
