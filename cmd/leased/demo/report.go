package demo

import (
	"fmt"
	"strings"

	"github.com/leased-io/leased/spec/twin"
)

// Report says what a demo has shown. --output json prints it.
type Report struct {
	// Check is the checker's word on the recorded trace.
	Check *twin.Report `json:"check"`
	// TraceDir is where the trace lies.
	TraceDir    string `json:"trace_dir"`
	Interrupted bool   `json:"interrupted"`
	Seed        uint64 `json:"seed"`

	Phases   []Phase       `json:"phases"`
	Requests Requests      `json:"requests"`
	Limits   []LimitReport `json:"limits"`
	Windows  []Window      `json:"windows"`
	// Full sums up the full windows: those that ran out of credits and denied requests.
	// Nil if there was none.
	Full     *FullReport     `json:"full_windows"`
	Failover *FailoverReport `json:"failover,omitempty"`
	// Calls is what the limiters sent to the cluster, retries included.
	Calls  int64 `json:"coordinator_calls"`
	Grants int64 `json:"grants"`
	// MaxLagSec is the longest that the load generator was behind its schedule.
	MaxLagSec float64 `json:"max_lag_seconds"`
}

// busyLagSec is the lag at which the figures describe a lack of CPU time rather than leased.
const busyLagSec = 0.25

// Requests counts the workload's requests by how they ended.
type Requests struct {
	Offered  int64 `json:"offered"`
	Admitted int64 `json:"admitted"`
	Denied   int64 `json:"denied"`
	Cut      int64 `json:"cut"` // unfinished: 0, because a run drains its requests
	Failed   int64 `json:"failed"`
	// Failure is the first failure.
	Failure string `json:"failure,omitempty"`
}

// LimitReport says how close to its amount a limit came.
type LimitReport struct {
	Metric    string `json:"metric"`
	Amount    int64  `json:"amount"`
	Fullest   int64  `json:"fullest"` // credits admitted in its fullest window
	Window    int64  `json:"window"`
	Overshoot int64  `json:"overshoot"` // credits above the amount, in the worst window
}

// Window is one window of the run.
type Window struct {
	Window int64 `json:"window"`
	Uses   []Use `json:"limits"`
	// Waiting is how many requests were waiting for the cluster when it ended.
	Waiting int64 `json:"waiting_at_end"`
	// Binding is the metric that ran out: of several, the one that was used most. Empty where
	// none did.
	Binding     string  `json:"binding,omitempty"`
	Utilisation float64 `json:"utilisation,omitempty"` // of Binding, 0..1
	// Cut marks the last window: the run ended in it, so that what it used says nothing.
	Cut bool `json:"cut,omitempty"`
}

// FullReport sums up the full windows, but for one that the run's end cut.
type FullReport struct {
	Count  int     `json:"count"`
	Lowest float64 `json:"lowest_utilisation"` // of the binding limit, 0..1
	Worst  int64   `json:"lowest_window"`
	Mean   float64 `json:"mean_utilisation"`
}

// FailoverReport says what the kill cost.
type FailoverReport struct {
	Killed string  `json:"killed"`
	AtSec  float64 `json:"at_seconds"`
	// GapSec is the time from the last grant before the kill to the first after it; 0 if there
	// was none after it.
	GapSec float64 `json:"grant_gap_seconds"`
	// Admitted counts the admissions inside the gap, from leases that limiters held.
	Admitted int64 `json:"admitted_in_gap"`
	// PauseSec is the time from the kill to a new leader's first grant; 0 if there was none.
	PauseSec float64 `json:"pause_seconds"`
	// InPause counts the requests that arrived in the pause. AdmittedLocally counts those of them
	// that were admitted without waiting.
	InPause         Requests `json:"requests_in_pause"`
	AdmittedLocally int64    `json:"admitted_locally_in_pause"`
}

// report prints the remaining results and checks the trace. The fleet and the nodes must have
// stopped, so that the trace is complete.
func (r *runner) report() (*Report, error) {
	if err := r.tails.catchUp(); err != nil {
		return nil, fmt.Errorf("read the trace in %s: %w", r.dir, err)
	}
	ledger := r.tails.ledger
	report := &Report{
		TraceDir: r.dir, Interrupted: r.interrupted, Seed: r.cfg.Seed,
		Phases: r.phases(r.finished), Failover: r.failover(),
		Calls: ledger.Sends, Grants: ledger.Grants, MaxLagSec: r.generator.maxLag.Seconds(),
	}
	for _, p := range report.Phases {
		report.Requests.add(p.Requests)
	}
	report.addWindows(ledger.Windows(), r.windows)
	r.screen.print(phaseLines(r.cfg.plan(), report.Phases, report.Failover, false))

	r.screen.setStatus("Checking the trace...")
	defer r.screen.setStatus("")
	var err error
	if report.Check, err = checkTrace(r.dir); err != nil {
		return nil, fmt.Errorf("check the trace in %s: %w", r.dir, err)
	}
	return report, nil
}

// addWindows adds the windows, in order, and their summaries.
func (r *Report) addWindows(windows [][]Use, loads map[int64]windowLoad) {
	limits := map[string]int{} // by metric: index in r.Limits
	full, sum := FullReport{Lowest: 1}, 0.0
	for i, uses := range windows {
		w := Window{Window: uses[0].Window, Uses: uses, Cut: i == len(windows)-1}
		w.Waiting = loads[w.Window].waitingAtEnd
		for _, use := range uses {
			if used := share(use.Admitted, use.Amount); use.Full() && used >= w.Utilisation {
				w.Binding, w.Utilisation = use.Metric, used
			}
			at, known := limits[use.Metric]
			if !known {
				at = len(r.Limits)
				limits[use.Metric] = at
				r.Limits = append(r.Limits, LimitReport{Metric: use.Metric})
			}
			r.Limits[at].add(use)
		}
		if w.Binding != "" && loads[w.Window].denied > 0 && !w.Cut {
			full.Count++
			sum += w.Utilisation
			if w.Utilisation <= full.Lowest {
				full.Lowest, full.Worst = w.Utilisation, w.Window
			}
		}
		r.Windows = append(r.Windows, w)
	}
	if full.Count > 0 {
		full.Mean = sum / float64(full.Count)
		r.Full = &full
	}
}

func (l *LimitReport) add(use Use) {
	if use.Admitted >= l.Fullest {
		l.Fullest, l.Window = use.Admitted, use.Window
	}
	l.Amount = max(l.Amount, use.Amount)
	l.Overshoot = max(l.Overshoot, use.Admitted-use.Amount)
}

// Text is the conclusion that follows the phases, which Run has printed. It ends with the verdict.
func (r *Report) Text() string {
	var b strings.Builder
	b.WriteByte('\n')
	if r.Interrupted {
		b.WriteString("Interrupted: the check covers the events recorded so far.\n")
	}
	if r.MaxLagSec > busyLagSec {
		fmt.Fprintf(&b, "This machine was too busy for typical figures: traffic ran up to %s late.\n",
			latency(r.MaxLagSec))
	}
	if q := r.Requests; q.Failed > 0 {
		fmt.Fprintf(&b, "%s failed. The first error:\n  %s\n", plural(q.Failed, "request"), q.Failure)
	}
	fmt.Fprintf(&b, "Trace: %s\n%s\n", r.TraceDir, r.headline())
	return b.String()
}
