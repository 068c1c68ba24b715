//go:build linux

package process

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/spec/twin"
)

// resultFile, in Options.Out, carries the Result from the stage's process to the test.
const resultFile = "result.json"

// Result is what a campaign injected and found.
type Result struct {
	Seed     uint64
	Verdicts []Verdict
	Faults   []Fault
	// Recoveries has, for each round, the time from its healing until all limiters were served.
	Recoveries []time.Duration
	Admitted   int64    // credits, according to the traces
	Without    []string // the faults that this machine cannot inject
}

// Verdict is the result of one check.
type Verdict struct {
	Judge  string // the name of the check
	Result twin.Verdict
	Detail string // the failures, or what was measured
}

// Fault is one injected fault. From and To are relative to the campaign's start.
type Fault struct {
	Kind, Target string
	From, To     time.Duration
	Outcome      string
}

// Valid reports whether there are verdicts, and all of them are valid.
func (r *Result) Valid() bool {
	failed := func(v Verdict) bool { return v.Result != twin.Valid }
	return len(r.Verdicts) > 0 && !slices.ContainsFunc(r.Verdicts, failed)
}

// String returns the seed, and a line for each verdict.
func (r *Result) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d: %d faults, %d credits admitted", r.Seed, len(r.Faults), r.Admitted)
	for _, v := range r.Verdicts {
		fmt.Fprintf(&b, "\n  %-10s %-8s %s", v.Judge, v.Result, v.Detail)
	}
	for _, what := range r.Without {
		fmt.Fprintf(&b, "\n  without %s", what)
	}
	return b.String()
}

func (r *Result) write(dir string) error {
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, resultFile), data, 0o644)
}

func readResult(dir string) (*Result, error) {
	data, err := os.ReadFile(filepath.Join(dir, resultFile))
	if err != nil {
		return nil, err
	}
	var r Result
	if err := json.Unmarshal(data, &r); err != nil {
		return nil, fmt.Errorf("process: %s: %w", resultFile, err)
	}
	return &r, nil
}
