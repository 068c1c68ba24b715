package model

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/test/tier"
)

func TestRandomScripts(t *testing.T) {
	playSeeds(t, 38, generate)
}

// TestLowerBound plays scripts to which the lower bound applies, as it seldom does to the others.
func TestLowerBound(t *testing.T) {
	tier.Long(t)
	const scripts = 20
	if exact := playSeeds(t, scripts, generateExact).Exact; exact < scripts {
		t.Errorf("the lower bound applied to %d requests, want at least %d", exact, scripts)
	}
}

// TestDirectDecisions plays scripts whose calls are mostly direct decisions.
func TestDirectDecisions(t *testing.T) {
	tier.Long(t)
	if playSeeds(t, 5, generateDirect).Direct == 0 {
		t.Error("the scripts do not exercise direct decisions")
	}
}

// playSeeds plays the scripts of n seeds, and returns what they have exercised together. It ends
// the test at the first violation. With -short it plays only two.
func playSeeds(t *testing.T, n int, generate func(seed uint64) script) (total counts) {
	if testing.Short() {
		n = 2
	}
	for seed := range testseed.Range(t, uint64(n)) {
		fmt.Println("seed", seed) // a panic would lose the output of t.Log
		r := play(t, generate(seed))
		if r.Property != "" {
			t.Fatal(report(t, seed, generate(seed), r, play))
		}
		total.add(r.counts)
	}
	t.Logf("%+v", total)
	return total
}

// report shrinks the script of a seed that has failed, and describes the failure.
func report(
	t *testing.T, seed uint64, failed script, last result, play func(*testing.T, script) result,
) string {
	shrink(failed, func(s script) bool {
		r := play(t, s)
		if r.Property != last.Property {
			return false
		}
		last = r
		return true
	})
	return fmt.Sprintf("seed %d violates the property %q: %s\n%s",
		seed, last.Property, last.Message, last.Transcript)
}

// playFiles plays every script in a directory of testdata.
func playFiles(
	t *testing.T, dir string, opts traceOptions, check func(t *testing.T, name string, r result),
) {
	for _, file := range must(filepath.Glob(filepath.Join("testdata", dir, "*.txt"))) {
		name := strings.TrimSuffix(filepath.Base(file), ".txt")
		t.Run(name, func(t *testing.T) {
			r := playWith(t, must(parse(string(must(os.ReadFile(file))))), opts)
			t.Log("\n" + r.Transcript)
			if r.Property != "" {
				t.Errorf("the script violates the property %q: %s", r.Property, r.Message)
			}
			check(t, name, r)
		})
	}
}

func TestRegressions(t *testing.T) {
	playFiles(t, "regression", traceOptions{}, wantNoKnownFault)
}

// TestTraceSuffixes plays scripts whose traces are hard to check, also from a late preamble.
func TestTraceSuffixes(t *testing.T) {
	playFiles(t, "trace", traceOptions{suffixes: tier.Sample(5)}, wantNoKnownFault)
}

func wantNoKnownFault(t *testing.T, _ string, r result) {
	if len(r.Known) > 0 {
		t.Errorf("the script meets the known faults %v, which may hide a regression", r.Known)
	}
}

func TestKnownFaults(t *testing.T) {
	for name := range knownFaults {
		if _, err := os.Stat(filepath.Join("testdata", "known", name+".txt")); err != nil {
			t.Errorf("the known fault %s needs a script: %v", name, err)
		}
	}
	playFiles(t, "known", traceOptions{}, func(t *testing.T, name string, r result) {
		if fault, _, _ := strings.Cut(name, "."); !r.Known[fault] {
			t.Error("the fault no longer occurs: remove it from knownFaults, " +
				"and move its script to testdata/regression")
		}
	})
}

func TestEveryMethodHasAnOperation(t *testing.T) {
	var listed []string
	for _, op := range operations {
		listed = append(listed, strings.Fields(op.covers)...)
	}
	for _, methods := range withoutOperation {
		listed = append(listed, strings.Fields(methods)...)
	}
	for prefix, value := range map[string]any{
		"Client": &client.Client{}, "Limiter": &client.Limiter{}, "Key": client.Key{},
		"KeyedLimiter": &client.KeyedLimiter{}, "Meter": &client.Meter{}, "Slot": &client.Slot{},
		"Reservation": &client.Reservation{}, "Reservations": client.Reservations{},
		"HeldReservation": &client.HeldReservation{}, "admin": &admin.Client{},
	} {
		for method := range reflect.TypeOf(value).Methods() {
			name := prefix + "." + method.Name
			i := slices.Index(listed, name)
			if i < 0 {
				t.Errorf("%s has no operation: add one, or a reason to withoutOperation", name)
				continue
			}
			listed = slices.Delete(listed, i, i+1)
		}
	}
	if len(listed) > 0 {
		t.Errorf("these methods are listed twice or do not exist: %v", listed)
	}
}

func TestShrink(t *testing.T) {
	long := must(parse("put kind=bucket amount=0\nsleep\nDecide n=3\nrestore resync=no\nsleep"))
	got := shrink(long, func(s script) bool {
		_, after, _ := strings.Cut(s.String(), "amount=0")
		return strings.Contains(after, "restore")
	})
	if want := "put amount=0\nrestore\n"; got.String() != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
