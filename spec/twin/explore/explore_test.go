package explore

import (
	"strings"
	"testing"
)

// quick is the most states, as TLC counted them, of a configuration that TestAgainstTLC explores.
// TestProof explores the larger ones too.
const quick = 300_000

// judge fails the test if r is not what TLC found.
func judge(t *testing.T, c Count, r Result) {
	t.Helper()
	if r.Violated != c.Violates {
		t.Errorf("%s: got %s, want violated %q\n%s", c.Config, r.Verdict(), c.Violates, r.Trace)
	}
	if c.Violates != "" {
		if len(r.Trace) < 2 || len(r.Trace) != r.Depth+1 {
			t.Errorf("%s: trace has %d states at depth %d", c.Config, len(r.Trace), r.Depth)
		}
		return
	}
	if !r.Exhausted {
		t.Errorf("%s: not exhausted", c.Config)
	}
	if c.Comparable() && (r.Generated != c.Generated || r.Distinct != c.Distinct) {
		t.Errorf("%s: got %d generated, %d distinct; want %d, %d, as TLC",
			c.Config, r.Generated, r.Distinct, c.Generated, c.Distinct)
	}
}

// Every configuration has its row, and every row its configuration.
func TestRecorded(t *testing.T) {
	rows := make(map[string]bool)
	for _, c := range Recorded() {
		if _, ok := Find(c.Config); !ok || rows[c.Config] {
			t.Errorf("%s: no configuration, or two rows", c.Config)
		}
		rows[c.Config] = true
	}
	for _, c := range Configs() {
		if !rows[c.Name] {
			t.Errorf("%s: not in Recorded", c.Name)
		}
	}
	if _, ok := Find("W_none"); ok {
		t.Error("found a configuration that there is not")
	}
}

// The twin and TLC agree: on the counts where the protocol passes, and on what is violated
// where a rule was taken away or a witness is wanted.
func TestAgainstTLC(t *testing.T) {
	for _, c := range Recorded() {
		if c.Generated == 0 || c.Generated > quick {
			continue
		}
		t.Run(c.Config, func(t *testing.T) {
			t.Parallel()
			config, _ := Find(c.Config)
			judge(t, c, config.Run(Options{}))
		})
	}
}

// A trace reads as a story: each step is named, and says what it changed.
func TestTrace(t *testing.T) {
	config, _ := Find("W_abl_viii_nodedupe")
	r := config.Run(Options{})
	got := r.Trace.String()
	for _, want := range []string{
		"  1  Init ", "  2  Send(a1) ", "Propose(reserve)(a1)", "Commit", "avail=",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("trace does not say %q:\n%s", want, got)
		}
	}
	for i, step := range r.Trace[1:] {
		if len(step.Changes) == 0 {
			t.Errorf("step %d changes nothing:\n%s", i+2, got)
		}
	}
}

func BenchmarkWindow(b *testing.B) {
	config, _ := Find(compared)
	b.ReportAllocs()
	states := 0
	for b.Loop() {
		states += config.Run(Options{}).Generated
	}
	b.ReportMetric(float64(states)/b.Elapsed().Seconds(), "states/s")
}
