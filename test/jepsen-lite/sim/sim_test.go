package sim

import (
	"flag"
	"fmt"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/test/cputime"
	"github.com/leased-io/leased/test/jepsen-lite/sim/hosts"
	"github.com/leased-io/leased/trace"
)

var (
	seed     = flag.Uint64("sim.seed", 1, "the first seed")
	runs     = flag.Int("sim.runs", defaultRuns, "how many runs to play")
	duration = flag.Duration("sim.duration", 0, "play for this long, instead of -sim.runs")
	only     = flag.String("sim.generator", "",
		"play only the seeds of one generator, such as slots or log")
	options    = flag.String("sim.options", "", "play only this run, as a failure printed it")
	unrecorded = flag.Bool("sim.unrecorded", false,
		"record no traces, and so skip the checker and the random logs; many times faster")
	keepGoing = flag.Bool("sim.continue", false, "continue after a failure")
	keep      = flag.String("sim.keep", "", "keep the traces of failed runs in this directory")
	minimise  = flag.Bool("sim.minimise", false, "search for a smaller run with the same failure")
)

const (
	// defaultRuns is enough for every fault to occur, from the default seed.
	defaultRuns = 120
	// verifiedRatio: one in so many unrecorded runs is checked against fsm's invariants, which take
	// longer than the run itself.
	verifiedRatio = 32
	// maxPrinted bounds the failures that are printed in full.
	maxPrinted = 3
	// minimising is how many unrecorded runs may be played to make a failure smaller.
	minimising = 8_000
	// garbage is GOGC: schedules are short, and most of what they leave is garbage at their end.
	// A larger value would cost gigabytes for the trace of a crowd.
	garbage = 300
	// brokenSeeds is how many seeds may be tried until a broken rule shows.
	brokenSeeds = 4_000
)

// TestSim is the random campaign. Every run must satisfy the oracle, the invariants and the trace
// checker, and serve every process after its faults have ended.
func TestSim(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(garbage))
	c := campaignFromFlags(t)
	cpu := cputime.Used()
	if err := c.run(); err != nil {
		t.Fatal(err)
	}
	t.Logf("%s%v of CPU time", c.summary(), (cputime.Used() - cpu).Round(time.Millisecond))
	for _, f := range c.failed[:min(maxPrinted, len(c.failed))] {
		t.Errorf("seed %d: %s\nreplay: %s", f.options.Seed, f.finding.Text, f.options.Replay())
	}
	switch {
	case len(c.failed) > 0 && *minimise:
		t.Logf("the smallest run with the same failure: %s", c.minimise(c.failed[0]).Replay())
	case len(c.failed) == 0 && *only == "" &&
		(c.first == 1 && c.started >= defaultRuns || c.started >= 1000):
		checkNotVacuous(t, c)
	}
}

func campaignFromFlags(t *testing.T) *campaign {
	if *only != "" && !slices.ContainsFunc(generators,
		func(g generator) bool { return g.name == *only }) || *only == "log" && *unrecorded {
		t.Fatalf("-sim.generator=%s selects no run", *only)
	}
	begin := time.Now()
	c := &campaign{first: *seed, unrecorded: *unrecorded, keepGoing: *keepGoing, keep: *keep}
	c.more = func(started int) bool {
		if *duration > 0 {
			return started == 0 || time.Since(begin) < *duration
		}
		return started < *runs
	}
	c.draw = func(seed uint64) (Options, bool) {
		o := Draw(seed)
		o.Verify = o.Log == "" && !o.crowd() && (!c.unrecorded || seed%verifiedRatio == 0)
		selected := *only == "" || *only == generatorOf(seed).name
		return o, selected && (o.Log == "" || !c.unrecorded)
	}
	if *options != "" {
		o := parse(t, *options)
		c.first, c.unrecorded = o.Seed, c.unrecorded && o.Log == ""
		c.more = func(started int) bool { return started == 0 }
		c.draw = func(uint64) (Options, bool) { return o, true }
	}
	return c
}

// minimise returns a smaller run that fails for the same reason. A random log stays as it is.
func (c *campaign) minimise(f failure) Options {
	if f.options.Log != "" {
		return f.options
	}
	search, plays := &campaign{unrecorded: true}, minimising
	reason := ExamineUnrecorded(f.options).Finding.Reason
	if reason == "" { // only the checker objects
		search.unrecorded, plays, reason = false, minimising/10, f.finding.Reason
	}
	return Minimise(f.options, plays, func(o Options) bool {
		r, err := search.examine(o)
		return err == nil && r.Finding.Reason == reason
	})
}

// checkNotVacuous fails if a fault never occurred, or if the checker passed the suffixes only by
// calling most of them unknown.
func checkNotVacuous(t *testing.T, c *campaign) {
	t.Helper()
	for what, n := range c.reached {
		if n == 0 {
			t.Errorf("no run reached %q", what)
		}
	}
	if n := c.verdicts[hosts.SuffixView]; n[twin.Valid] < n[twin.Unknown] {
		t.Errorf("%d suffixes are unknown, and only %d are valid", n[twin.Unknown], n[twin.Valid])
	}
}

// parse reads the options of a run, and turns on the invariants.
func parse(t *testing.T, line string) Options {
	t.Helper()
	o, err := ParseOptions(line)
	if err != nil {
		t.Fatal(err)
	}
	o.Verify = o.Log == "" && !o.crowd()
	return o
}

// examine is Examine in a temporary directory.
func examine(t *testing.T, o Options) Result {
	t.Helper()
	r, err := Examine(o, t.TempDir())
	if err != nil {
		t.Fatalf("%v\nreplay: %s", err, o.Replay())
	}
	return r
}

// mustPass fails the test if the result of o has a finding.
func mustPass(t *testing.T, o Options, r Result) {
	t.Helper()
	if r.Finding.Reason != "" {
		t.Errorf("%s\nreplay: %s", r.Finding.Text, o.Replay())
	}
}

// TestReplay shows that a seed is a schedule: the same state and the same figures each time,
// however closely it is looked at.
func TestReplay(t *testing.T) {
	none := func(string, trace.Event) {}
	all := []Options{drawSmall(1), drawSmall(2), drawSmall(3), drawSmall(4)}
	for _, g := range generators {
		if o := g.draw(1); o.Log == "" {
			all = append(all, o)
		}
	}
	for _, o := range all {
		want := fmt.Sprintf("%+v", Run(o, nil))
		if got := fmt.Sprintf("%+v", Run(o, nil)); got != want {
			t.Errorf("%v: %s, then %s", o, want, got)
		}
		o.Verify = true
		for _, rec := range []Recorder{nil, none} {
			if got := fmt.Sprintf("%+v", Run(o, rec)); got != want {
				t.Errorf("%v: %s, and verified, recorded %t, %s", o, want, rec != nil, got)
			}
		}
	}
}

// TestForkShows: a replica that comes to another state than the others is a violation.
func TestForkShows(t *testing.T) {
	o := drawBasic(1)
	o.Verify = true
	w := newWorld(o, nil)
	c := newCluster(w)
	put(c, o, 0)
	w.run(int64(o.Limits[0].Per))
	if same := c.hashes(); len(same) != 2 || same[0] != same[1] {
		t.Fatalf("got %q, want two that are the same", same)
	}
	c.log[len(c.log)-1].entry.Stamp++
	if fork := c.hashes(); fork[0] == fork[1] {
		t.Errorf("a log with another stamp leads to the same state: %q", fork)
	}
}

// TestCheckerCountsWhatTheOracleCounts compares two sums that share no code.
func TestCheckerCountsWhatTheOracleCounts(t *testing.T) {
	for seed := uint64(1); seed <= 8; seed++ {
		o := drawBasic(seed)
		r := examine(t, o)
		mustPass(t, o, r)
		if got := r.Checks[0].Report; got.Credits != r.Admitted || got.Entries != int64(r.Entries) {
			t.Errorf("got %d credits in %d entries, want %d in %d\nreplay: %s",
				got.Credits, got.Entries, r.Admitted, r.Entries, o.Replay())
		}
	}
}

// TestBrokenRules breaks one rule at a time. The oracle must notice, and so must the checker, which
// sees only the trace.
func TestBrokenRules(t *testing.T) {
	for _, tt := range []struct {
		limits string
		draw   func(uint64) Options
		rules  []Broken
	}{
		{"rates", drawBasic, []Broken{TimeFromReceipt, StampEarly, ResumeAhead, NoMargin}},
		{"slots", drawSlots, []Broken{TimeFromReceipt, ResumeAhead, NoMargin}},
	} {
		for _, rule := range tt.rules {
			t.Run(tt.limits+"/"+string(rule), func(t *testing.T) {
				o := firstViolation(t, tt.draw, rule)
				r := examine(t, o)
				if got := r.Checks[0].Report.Verdict; got != twin.Invalid {
					t.Errorf("the oracle says %q, and the checker %s\nreplay: %s",
						r.Violations[0], got, o.Replay())
				}
			})
		}
	}
}

// firstViolation returns the first schedule in which the oracle notices a broken rule.
func firstViolation(t *testing.T, draw func(uint64) Options, rule Broken) Options {
	t.Helper()
	for seed := uint64(1); seed <= brokenSeeds; seed++ {
		o := draw(seed)
		o.Broken = rule
		// A holder that is timed from the receipt records false sends: that needs a shared clock.
		if o.DriftPPM < 5_000 || o.Local && rule == TimeFromReceipt {
			continue
		}
		if len(Run(o, nil).Violations) > 0 {
			return o
		}
	}
	t.Fatalf("none of %d schedules broke the bound", brokenSeeds)
	return Options{}
}
