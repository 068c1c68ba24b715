package mutants

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/leased-io/leased/internal/testing/testseed"
)

// runTimeout bounds one detector's run: several times what the unchanged code takes.
const runTimeout = 15 * time.Minute

// Schedules is how many schedules a detector runs at most: several times as many as the most
// elusive mutant needs.
const Schedules = 400

// A run of whole nodes counts as many schedules: that of the Cluster detector takes about a second,
// and those of the others up to three.
const (
	schedulesPerRun     = 10
	schedulesPerLongRun = 40
)

// The checks of a suffix: see Runner.Suffixes. They have no column in the table.
const (
	SharedClock    Judge = "suffix on a shared clock"
	SeparateClocks Judge = "suffix on separate clocks"
)

// Runner builds detectors with mutants in them, and runs them. It is safe for concurrent use.
type Runner struct {
	root, dir string
	shared    string // the overlay that contains all switchable mutants
	// First stops a run at its first catch, so that the other checks' results stay unknown.
	First bool
	// Suffixes has the pure detector check only the suffixes of traces in which a limit is exceeded.
	// It reports two catches for each: of SharedClock and of SeparateClocks.
	Suffixes bool

	compiling sync.Mutex // concurrent builds would compile their common packages twice
	programs  sync.Map   // by target, a func() (string, error) that builds it once
}

// target is a detector's package with an overlay.
type target struct{ pkg, overlay string }

// pureDetector is the only detector that is a command and not a test.
const pureDetector = "test/jepsen-lite/mutants/detect"

// NewRunner returns a runner for these mutants of the module at root. It builds under dir.
func NewRunner(root, dir string, mutants []Mutant) (*Runner, error) {
	files, err := patchAll(NewSource(root), mutants)
	if err != nil {
		return nil, err
	}
	shared, err := writeOverlay(root, dir, files)
	return &Runner{root: root, dir: dir, shared: shared}, err
}

// Run runs one of the runner's mutants, or the unchanged code if m has no edits, with temporary
// files under dir. A mutant that does not compile, or hangs, is an error and not a catch.
func (r *Runner) Run(ctx context.Context, dir string, m Mutant, schedules int) (Findings, error) {
	output := filepath.Join(dir, "findings.json")
	pkg, args := r.detector(m, schedules, output)
	program, err := r.program(ctx, dir, pkg, m)
	if err != nil {
		return Findings{}, fmt.Errorf("mutant %s does not build: %w", m.Name, err)
	}
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = filepath.Join(r.root, filepath.FromSlash(pkg))
	// A property test that fails must neither shrink its input nor save it in the checkout. Tests
	// use their default seed, because the question is whether CI catches the mutant.
	cmd.Env = append(os.Environ(), "TMPDIR="+dir, activeEnv+"="+m.Name, testseed.Env+"=",
		"RAPID_SHRINKTIME=1ms", "RAPID_NOFAILFILE=true")
	began := time.Now()
	out, err := cmd.CombinedOutput()
	if m.By == Tested && failedIn(out, m.Test) {
		return Findings{[]Catch{{Judge: ByTest, Caught: true, What: m.Test.Name, Text: string(out),
			Replay: "go test -tags " + allTags + " ./" + pkg + " -run '^" + m.Test.Name + "$'",
			After:  time.Since(began), Schedules: 1}}}, nil
	}
	if err != nil {
		return Findings{}, fmt.Errorf("mutant %s: the detector: %w\n%s", m.Name,
			errors.Join(err, ctx.Err()), out)
	}
	if m.By == Tested {
		return Findings{[]Catch{{Judge: ByTest, After: time.Since(began), Schedules: 1}}}, nil
	}
	var found Findings
	data, err := os.ReadFile(output)
	if err == nil {
		err = json.Unmarshal(data, &found)
	}
	if err != nil {
		return Findings{}, fmt.Errorf("mutant %s: %w", m.Name, err)
	}
	return found, nil
}

// RunLinear runs a mutant of another detector under the Histories detector, with two histories.
func (r *Runner) RunLinear(ctx context.Context, dir string, m Mutant) (Findings, error) {
	m.By = Histories
	return r.Run(ctx, dir, m, 2*schedulesPerLongRun)
}

// failedIn reports whether the output of a test's run says that it failed. A run that fails in
// another way, or hangs, does not say so.
func failedIn(output []byte, t Test) bool {
	return strings.Contains("\n"+string(output), "\n--- FAIL: "+t.Name+" ")
}

// detector returns the package of a mutant's detector, and the arguments that run it.
func (r *Runner) detector(m Mutant, schedules int, output string) (pkg string, args []string) {
	switch m.By {
	case Tested:
		return m.Test.Package, []string{"-test.run=^" + m.Test.Name + "$", "-test.failfast"}
	case Pure:
		return pureDetector, []string{"-findings=" + output, "-schedules=" + strconv.Itoa(schedules),
			"-first=" + strconv.FormatBool(r.First), "-suffixes=" + strconv.FormatBool(r.Suffixes)}
	}
	runs := schedules / schedulesPerLongRun
	if m.By == Cluster {
		runs = schedules / schedulesPerRun
	}
	return "test/jepsen-lite/cluster", []string{"-test.run=^TestDetect$",
		"-cluster.findings=" + output, "-cluster.detector=" + string(m.By),
		"-cluster.runs=" + strconv.Itoa(runs)}
}

// program returns the binary of a package that contains the mutant, and builds it on first use.
func (r *Runner) program(ctx context.Context, dir, pkg string, m Mutant) (_ string, err error) {
	t := target{pkg, r.shared}
	if !m.switchable() {
		if t.overlay, err = m.Overlay(r.root, dir); err != nil {
			return "", err
		}
	}
	build, _ := r.programs.LoadOrStore(t, sync.OnceValues(func() (string, error) {
		return r.build(ctx, t)
	}))
	return build.(func() (string, error))()
}

// allTags makes a build contain the tests of every tier.
const allTags = "integration,nightly"

func (r *Runner) build(ctx context.Context, t target) (program string, err error) {
	r.compiling.Lock()
	defer r.compiling.Unlock()
	dir, err := os.MkdirTemp(r.dir, "build")
	if err != nil {
		return "", err
	}
	program = filepath.Join(dir, "detect")
	args := []string{"test", "-c", "-vet=off"}
	if t.pkg == pureDetector {
		args = []string{"build"}
	}
	// Without debugging information the linker is much faster.
	cmd := exec.CommandContext(ctx, "go", append(args, "-tags="+allTags, "-ldflags=-s -w",
		"-overlay="+t.overlay, "-o", program, "./"+t.pkg)...)
	cmd.Dir = r.root
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w\n%s", err, out)
	}
	return program, nil
}

// Catch is what one judge has to say of a build.
type Catch struct {
	Judge Judge `json:"judge"`
	// Caught is whether it found anything wrong, and What the first it found: one word for the
	// table, such as an invariant's name. Text is the whole of it.
	Caught bool   `json:"caught"`
	What   string `json:"what,omitempty"`
	Text   string `json:"text,omitempty"`
	// Seed is that of the schedule, and Replay the command that plays it, on the mutant's build.
	Seed   uint64 `json:"seed,omitempty"`
	Replay string `json:"replay,omitempty"`
	// After is how long it took to the catch, or to the end without one; Schedules how many.
	After     time.Duration `json:"after"`
	Schedules int           `json:"schedules"`
}

// Findings are what a detector prints: the word of each of its judges.
type Findings struct {
	Catches []Catch `json:"catches"`
}

// Caught reports whether anybody caught the build.
func (f Findings) Caught() bool {
	for _, c := range f.Catches {
		if c.Caught {
			return true
		}
	}
	return false
}
