//go:build linux && integration && nightly

package process

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

var (
	seed     = flag.Uint64("process.seed", 1, "the campaign's seed")
	duration = flag.Duration("process.duration", shortly, "how long things are broken")
	workload = flag.String("process.workload", "", "the workload; empty: drawn from the seed")
	nodes    = flag.Int("process.nodes", 0, "how many nodes; 0: drawn from the seed")
	only     = flag.String("process.only", "", "kinds of faults, by comma; empty: all")
	kills    = flag.Int("process.kills", 0, "kill that many leaders instead, and measure")
	loss     = flag.String("process.loss", LossKill, "how: kill, hang, cut, stop or stall")
	majority = flag.Bool("process.majority", false, "also take a majority of the nodes")
	patience = flag.Duration("process.elect", 0,
		"how long a healed cluster may take; 0: what a machine of its own allows")
	outDir = flag.String("process.out", "", "keep what was recorded in this directory")
)

// shortly is how long an ordinary run of the tests breaks things.
const shortly = 6 * time.Second

// built is where binaries has put them, if it was called.
var built string

// binaries builds the product and the actor once for all tests.
var binaries = sync.OnceValues(func() (string, error) {
	sweep()
	dir, err := os.MkdirTemp("", fmt.Sprintf("%s%d-", builtPrefix, os.Getpid()))
	if err != nil {
		return "", err
	}
	built = dir
	const module = "github.com/leased-io/leased/"
	build := exec.Command("go", "build", "-ldflags=-w", "-o", dir+"/", module+"cmd/leased",
		module+"test/jepsen-lite/process/actor")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w: %s", err, out)
	}
	return dir, nil
})

// builtPrefix is followed by the number of the process whose binaries they are.
const builtPrefix = "leased-process-bin-"

// sweep removes the binaries of tests that were killed. They had no other trace.
func sweep() {
	old, _ := filepath.Glob(filepath.Join(os.TempDir(), builtPrefix+"*"))
	for _, dir := range old {
		id, _, _ := strings.Cut(strings.TrimPrefix(filepath.Base(dir), builtPrefix), "-")
		pid, err := strconv.Atoi(id)
		if err == nil && errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) {
			_ = os.RemoveAll(dir)
		}
	}
}

func TestMain(m *testing.M) {
	code := m.Run()
	if built != "" {
		_ = os.RemoveAll(built)
	}
	os.Exit(code)
}

// play runs a campaign with its files in out, and returns its result.
func play(t *testing.T, o Options, out string) *Result {
	t.Helper()
	ctx, cancel := signal.NotifyContext(t.Context(), os.Interrupt)
	defer cancel()
	r, err := tryPlay(ctx, o, out, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// wantValid logs the result, and fails the test unless all checks have passed.
func wantValid(t *testing.T, r *Result) {
	t.Helper()
	t.Log(r)
	if !r.Valid() {
		t.Errorf("seed %d failed", r.Seed)
	}
}

// countFaults returns how many faults of a kind were injected.
func countFaults(r *Result, kind string) (n int) {
	for _, f := range r.Faults {
		if f.Kind == kind {
			n++
		}
	}
	return n
}

// defaultElect is how long a healed cluster may take to recover when no duration is given. Such a
// run checks that the cluster recovers, on a machine of any speed, and not how soon.
const defaultElect = 90 * time.Second

func tryPlay(ctx context.Context, o Options, out, scratch string) (*Result, error) {
	if *duration == shortly && *kills == 0 {
		o.Elect = cmp.Or(o.Elect, defaultElect)
	}
	dir, err := binaries()
	if err != nil {
		return nil, err
	}
	o.Leased, o.Actor = filepath.Join(dir, "leased"), filepath.Join(dir, "actor")
	o.Out, o.Scratch = out, scratch
	return Launch(ctx, o, os.Stderr)
}

// out is the directory of what a test records.
func out(t *testing.T) string {
	t.Helper()
	if *outDir == "" {
		return t.ArtifactDir()
	}
	dir, err := filepath.Abs(*outDir)
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// TestCampaign plays the campaign that belongs to the seed: nothing may fail.
func TestCampaign(t *testing.T) {
	o := Draw(*seed, *duration)
	o.Kills, o.Loss, o.MajorityLoss, o.Elect = *kills, *loss, *majority, *patience
	if *workload != "" {
		o.Workload = *workload
	}
	if *nodes > 0 {
		o.Nodes = *nodes
	}
	if o.Kills > 0 {
		o.Nodes = max(*nodes, 3)
		o.Workload = cmp.Or(*workload, Ample)
	}
	if *only != "" {
		o.Only = strings.Split(*only, ",")
	}
	replay := fmt.Sprintf("go test -tags integration,nightly ./test/jepsen-lite/process "+
		"-run TestCampaign -v -count=1 -timeout=%s -process.seed=%d -process.duration=%s "+
		"-process.workload=%s -process.nodes=%d -process.only=%s -process.kills=%d "+
		"-process.loss=%s -process.majority=%t",
		(o.limit() + time.Minute).Round(time.Minute), o.Seed, o.Duration, o.Workload, o.Nodes,
		*only, o.Kills, o.Loss, o.MajorityLoss)
	t.Logf("seed %d: %s", o.Seed, replay)
	r := play(t, o, out(t))
	wantValid(t, r)
	if len(r.Faults) == 0 || r.Admitted == 0 || len(r.Recoveries) == 0 {
		t.Error("the campaign exercised too little to prove anything")
	}
}

// TestStubborn: a process that does not stop in time is a failure, and is killed.
func TestStubborn(t *testing.T) {
	h, err := newHost(netip.MustParseAddr("127.0.0.1"), nil, false)
	if err != nil {
		t.Fatal(err)
	}
	p, err := startProc(h, t.TempDir(), "stubborn",
		[]string{"sh", "-c", "trap '' TERM; while :; do sleep 1; done"})
	if err != nil {
		t.Fatal(err)
	}
	if err := p.end(time.Millisecond); err == nil || !p.ended() {
		t.Errorf("error %v, ended %t", err, p.ended())
	}
}
