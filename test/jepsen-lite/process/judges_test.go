//go:build linux && integration && nightly

package process

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/spec/twin"
)

// TestPlants breaks the harness itself: the judge of each must say so, by name.
func TestPlants(t *testing.T) {
	for _, plant := range []struct {
		name string
		// judge must fail, and no other.
		judge string
		// names are the checker's invariants that may come first; empty: the trace is valid.
		names []string
	}{
		{PlantSlowFleet, judgeTrace, []string{twin.LeaseCover, twin.NoCarryOver, twin.Books}},
		{PlantNodeJumps, judgeTrace, []string{twin.NeverFast}},
		{PlantUnhealed, judgeLiveness, nil},
		{PlantDeath, judgeProcesses, nil},
		{PlantLedger, judgeLedger, nil},
	} {
		t.Run(plant.name, func(t *testing.T) {
			o := Draw(*seed, 2*time.Second)
			o.Nodes, o.Fleets, o.Workload, o.Plant = 3, 2, Ample, plant.name
			if plant.name == PlantUnhealed {
				o.Elect = time.Second
			}
			o.Only = []string{"stop-fleet"}
			for _, v := range play(t, o, t.TempDir()).Verdicts {
				got, want := v.Result != twin.Valid, v.Judge == plant.judge
				if got != want {
					t.Errorf("judge %s: failed %t, want %t: %s", v.Judge, got, want, v.Detail)
				}
				named := slices.ContainsFunc(plant.names, func(name string) bool {
					return strings.Contains(v.Detail, name)
				})
				if v.Judge == judgeTrace && named != (len(plant.names) > 0) {
					t.Errorf("the checker says %s; want one of %q", v.Detail, plant.names)
				}
			}
		})
	}
}

// TestFaults: faults that an ordinary campaign may not come to begin, and come to their end.
func TestFaults(t *testing.T) {
	for kind, duration := range map[string]time.Duration{
		"stranger":        5 * time.Second,
		"new-addresses":   5 * time.Second,
		"replace-rolling": 5 * time.Second,
		"remove-crashed":  5 * time.Second,
		"lose-cluster":    atStake + 5*time.Second, // no cluster is lost before
	} {
		t.Run(kind, func(t *testing.T) {
			o := Draw(*seed, duration)
			o.Nodes, o.Fleets, o.Workload, o.Only = 3, 2, "hot", []string{kind}
			o.Round = duration
			r := play(t, o, t.TempDir())
			wantValid(t, r)
			ended := func(f Fault) bool {
				return f.Kind == kind && f.To > f.From && !strings.Contains(f.Outcome, ":")
			}
			if !slices.ContainsFunc(r.Faults, ended) {
				t.Errorf("no %s came to its end: %+v", kind, r.Faults)
			}
		})
	}
}

// TestStalledLeader: a leader whose fsync never returned kept sending heartbeats, so there was no
// election and no grant.
func TestStalledLeader(t *testing.T) {
	o := Draw(*seed, 3*time.Second)
	o.Nodes, o.Fleets, o.Workload, o.Only = 3, 2, Ample, []string{stallLeader}
	r := play(t, o, t.TempDir())
	wantValid(t, r)
	if countFaults(r, stallLeader) == 0 &&
		!strings.Contains(strings.Join(r.Without, "\n"), "stalling") {
		t.Error("no disk was stalled")
	}
}

// TestWithout plays short campaigns as where the system forbids what a campaign uses: they say
// so, and judge all the rest.
func TestWithout(t *testing.T) {
	for _, test := range []struct {
		name  string
		avoid []string
		want  []string // what the result says that it is without
	}{
		{"namespaces", []string{AvoidNamespaces},
			[]string{"network faults and full disks"}},
		{"devices", []string{AvoidTun, AvoidSeccomp},
			[]string{"network faults", "failing and stalling disks"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			o := Draw(*seed, 2*time.Second)
			o.Nodes, o.Fleets, o.Workload, o.Avoid = 3, 2, "hot", test.avoid
			r := play(t, o, t.TempDir())
			wantValid(t, r)
			if r.Admitted == 0 || len(r.Faults) == 0 {
				t.Errorf("%d faults, %d credits; want some of each", len(r.Faults), r.Admitted)
			}
			if len(r.Without) != len(test.want) {
				t.Fatalf("without %q, want %q", r.Without, test.want)
			}
			for i, want := range test.want {
				if !strings.HasPrefix(r.Without[i], want) {
					t.Errorf("without %q, want %q", r.Without[i], want)
				}
			}
		})
	}
}

// TestNothingIsLeft kills a campaign in its middle: all its processes die with it.
func TestNothingIsLeft(t *testing.T) {
	for _, avoid := range [][]string{nil, {AvoidNamespaces}} {
		t.Run(fmt.Sprintf("avoid=%q", avoid), func(t *testing.T) {
			o := Draw(*seed, time.Minute)
			o.Nodes, o.Avoid = 3, avoid
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			dir, done := t.TempDir(), make(chan error)
			go func() {
				_, err := tryPlay(ctx, o, dir, dir)
				done <- err
			}()
			// Each of them has the directory among its arguments.
			await(t, func() bool { return len(processesOf(t, dir)) >= 3+o.Fleets })
			cancel()
			if err := <-done; err == nil {
				t.Error("a campaign that was killed has a result")
			}
			await(t, func() bool { return len(processesOf(t, dir)) == 0 })
		})
	}
}

// await waits until ok, and fails the test if that takes too long.
func await(t *testing.T, ok func() bool) {
	t.Helper()
	late := time.After(foundBound)
	tick := time.NewTicker(settle)
	defer tick.Stop()
	for !ok() {
		select {
		case <-tick.C:
		case <-late:
			t.Fatalf("not within %s", foundBound)
		}
	}
}

// processesOf returns the processes of this machine with dir in their command lines.
func processesOf(t *testing.T, dir string) (found []string) {
	t.Helper()
	lines, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range lines {
		// One that ends meanwhile is not found.
		if line, err := os.ReadFile(path); err == nil && strings.Contains(string(line), dir) {
			found = append(found, path)
		}
	}
	return found
}
