package sim

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/test/jepsen-lite/sim/hosts"
)

// campaign plays the runs of consecutive seeds on every core, and adds up their results.
type campaign struct {
	first uint64
	more  func(started int) bool
	// draw returns the run of a seed, or false to skip the seed.
	draw       func(seed uint64) (Options, bool)
	unrecorded bool   // see ExamineUnrecorded
	keepGoing  bool   // a failure does not end the campaign
	keep       string // the directory for the traces of failed runs; "": they are deleted

	mu       sync.Mutex
	seeds    uint64 // that were taken, or skipped
	started  int
	failed   []failure
	verdicts map[hosts.View]map[twin.Verdict]int
	reached  map[string]int64 // how often each fault struck, and other events that must occur
}

// failure is a run in which something is wrong.
type failure struct {
	options Options
	finding Finding
}

// run plays the campaign. Seeds are taken in order and played to their end, so the lowest failing
// seed is found however the workers are scheduled.
func (c *campaign) run() error {
	c.verdicts, c.reached = map[hosts.View]map[twin.Verdict]int{}, map[string]int64{}
	errs := make([]error, runtime.GOMAXPROCS(0))
	var workers sync.WaitGroup
	for i := range errs {
		workers.Go(func() {
			for o, ok := c.next(); ok; o, ok = c.next() {
				r, err := c.examine(o)
				if err != nil {
					errs[i] = err
					return
				}
				c.add(o, r)
			}
		})
	}
	workers.Wait()
	slices.SortFunc(c.failed, func(a, b failure) int {
		return cmp.Compare(a.options.Seed, b.options.Seed)
	})
	return errors.Join(errs...)
}

func (c *campaign) next() (Options, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for (c.keepGoing || len(c.failed) == 0) && c.more(c.started) {
		o, ok := c.draw(c.first + c.seeds)
		c.seeds++
		if ok {
			c.started++
			return o, true
		}
	}
	return Options{}, false
}

// examine plays one run. A trace that the checker cannot read is a finding too.
func (c *campaign) examine(o Options) (Result, error) {
	if c.unrecorded {
		return ExamineUnrecorded(o), nil
	}
	dir, err := os.MkdirTemp("", "leased-sim-")
	if err != nil {
		return Result{}, err
	}
	r, err := Examine(o, dir)
	if err != nil {
		r.Finding = cmp.Or(r.Finding, Finding{"error", err.Error()})
	}
	if r.Finding.Reason == "" || c.keep == "" {
		return r, os.RemoveAll(dir)
	}
	kept := filepath.Join(c.keep, fmt.Sprint("seed-", o.Seed))
	return r, errors.Join(os.RemoveAll(kept), os.CopyFS(kept, os.DirFS(dir)), os.RemoveAll(dir),
		os.WriteFile(filepath.Join(kept, "finding.txt"),
			fmt.Appendf(nil, "%s\nreplay: %s\n", r.Finding.Text, o.Replay()), 0o600))
}

func (c *campaign) add(o Options, r Result) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.Finding.Reason != "" {
		c.failed = append(c.failed, failure{o, r.Finding})
	}
	for _, check := range r.Checks {
		if c.verdicts[check.View] == nil {
			c.verdicts[check.View] = map[twin.Verdict]int{}
		}
		verdict := check.Report.Verdict
		if verdict == twin.Unknown && r.Admitted == 0 && r.Checks[0].Report.Credits == 0 {
			verdict = noAdmissions
		}
		c.verdicts[check.View][verdict]++
	}
	c.reached["log entries"] += int64(r.Entries)
	c.reached["credits admitted"] += r.Admitted
	for f, n := range r.Struck {
		c.reached[Fault(f).String()] += n
	}
	for field, n := range reflect.ValueOf(r.Regional).Fields() {
		c.reached["parts: "+field.Name] += n.Int()
	}
}

// noAdmissions stands for an unknown verdict on a run that admitted nothing, such as most logs.
const noAdmissions twin.Verdict = "no admissions"

// summary returns a table of the checker's verdicts, and the failed seeds by reason.
func (c *campaign) summary() string {
	var text strings.Builder
	fmt.Fprintf(&text, "%d runs of seeds %d to %d, %d failed\n",
		c.started, c.first, c.first+c.seeds-1, len(c.failed))
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	if !c.unrecorded {
		fmt.Fprintf(table, "view\tvalid\tinvalid\tunknown\t%s\n", noAdmissions)
	}
	for _, view := range slices.Backward(slices.Sorted(maps.Keys(c.verdicts))) {
		n := c.verdicts[view]
		fmt.Fprintf(table, "%s\t%d\t%d\t%d\t%d\n",
			view, n[twin.Valid], n[twin.Invalid], n[twin.Unknown], n[noAdmissions])
	}
	_ = table.Flush() // it writes to memory
	seeds := map[string][]uint64{}
	for _, f := range c.failed {
		seeds[f.finding.Reason] = append(seeds[f.finding.Reason], f.options.Seed)
	}
	for _, reason := range slices.Sorted(maps.Keys(seeds)) {
		fmt.Fprintf(&text, "%s: seeds %v\n", reason, seeds[reason])
	}
	return text.String()
}

// TestCampaignStopsAtTheLowestFailingSeed also verifies that the failure's trace is kept.
func TestCampaignStopsAtTheLowestFailingSeed(t *testing.T) {
	const most = 100
	c := &campaign{first: 1, keep: t.TempDir(),
		more: func(started int) bool { return started < most },
		draw: func(seed uint64) (Options, bool) {
			o := drawSmall(seed)
			o.Broken = ResumeAhead
			return o, true
		}}
	if err := c.run(); err != nil || len(c.failed) == 0 || c.started == most {
		t.Fatalf("got error %v, and %s", err, c.summary())
	}
	lowest := c.failed[0].options.Seed
	for seed := c.first; seed < lowest; seed++ {
		o, _ := c.draw(seed)
		if r := examine(t, o); r.Finding.Reason != "" {
			t.Errorf("seed %d was reported, but seed %d fails too", lowest, seed)
		}
	}
	for _, file := range []string{"finding.txt", "whole/n1.jsonl", "separate/0000-n1.jsonl"} {
		if _, err := os.Stat(filepath.Join(c.keep, fmt.Sprint("seed-", lowest), file)); err != nil {
			t.Error(err)
		}
	}
}
