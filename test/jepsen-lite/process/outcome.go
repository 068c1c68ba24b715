//go:build linux

package process

import (
	"fmt"
	"strings"
	"time"

	"github.com/leased-io/leased/spec/twin"
)

// outcome collects a campaign's result while it runs.
type outcome struct {
	zero     int64         // the campaign's start, on the trace's clock
	length   time.Duration // set when the campaign has ended
	result   Result
	failures map[string][]string // by judge
	unknown  map[string][]string // why a judge cannot tell, by judge
	figures  map[string][]string // what a judge went through, by judge
	kills    []int64             // of leaders, on the trace's clock
}

func newOutcome(o Options) *outcome {
	return &outcome{
		zero:     now(),
		result:   Result{Seed: o.Seed},
		failures: map[string][]string{},
		unknown:  map[string][]string{},
		figures:  map[string][]string{},
	}
}

// into is how long the campaign had run at an instant of the trace's clock.
func (o *outcome) into(at int64) time.Duration { return time.Duration(at - o.zero) }

// fault notes that something is broken from the instant at on, and returns its place in the
// result. It is over at once unless its end is noted.
func (o *outcome) fault(kind, target string, at int64) int {
	o.result.Faults = append(o.result.Faults, Fault{
		Kind: kind, Target: target, From: o.into(at), To: o.into(at),
	})
	return len(o.result.Faults) - 1
}

// over notes the end of a fault, and what came of it.
func (o *outcome) over(fault int, what string) {
	f := &o.result.Faults[fault]
	f.To, f.Outcome = o.into(now()), what
}

// healed records how long it took to serve all limiters after the faults of a round had ended.
func (o *outcome) healed(took time.Duration) {
	o.result.Recoveries = append(o.result.Recoveries, took)
}

// The judges of a campaign.
const (
	judgeTrace     = "trace"
	judgeGuests    = "guests"
	judgeLiveness  = "liveness"
	judgeReplicas  = "replicas"
	judgeLedger    = "ledger"
	judgeProcesses = "processes"
	judgeStop      = "stop"
	judgeTakeover  = "takeover"
	judgeFailover  = "failover"
	judgeLevels    = "levels"
	judgePauses    = "pauses"
	judgeAlerts    = "alerts"
	judgeHarness   = "harness"
)

var judges = []string{
	judgeTrace, judgeGuests, judgeLiveness, judgeReplicas, judgeLedger,
	judgeProcesses, judgeStop, judgeTakeover, judgeFailover, judgeLevels,
	judgePauses, judgeAlerts, judgeHarness,
}

// maxTold bounds what a verdict tells of one judge's findings: the first ones matter.
const maxTold = 5

// conclude gives the verdict of every judge that has judged something. Those that have nothing to
// say but if something fails are in every campaign.
func (o *outcome) conclude(absent map[string]bool) {
	for _, name := range judges {
		if absent[name] {
			continue
		}
		v := Verdict{Judge: name, Result: twin.Valid, Detail: listed(o.figures[name])}
		switch {
		case len(o.failures[name]) > 0:
			v.Result, v.Detail = twin.Invalid, listed(o.failures[name])
		case len(o.unknown[name]) > 0:
			v.Result, v.Detail = twin.Unknown, listed(o.unknown[name])
		}
		o.result.Verdicts = append(o.result.Verdicts, v)
	}
}

func listed(texts []string) string {
	if more := len(texts) - maxTold; more > 0 {
		texts = append(texts[:maxTold:maxTold], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(texts, "; ")
}

// figure notes what a judge went through.
func (o *outcome) figure(judge, format string, args ...any) {
	o.figures[judge] = append(o.figures[judge], fmt.Sprintf(format, args...))
}

// unsure notes why a judge cannot tell.
func (o *outcome) unsure(judge, format string, args ...any) {
	o.unknown[judge] = append(o.unknown[judge], fmt.Sprintf(format, args...))
}

// violated notes what must not happen.
func (o *outcome) violated(judge, text string) {
	o.failures[judge] = append(o.failures[judge], text)
}
