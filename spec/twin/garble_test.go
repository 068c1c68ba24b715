package twin_test

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/test/testseed"
)

// TestGarbledTraces requires that Check ends, with a report or an error, on damaged copies of the
// scripts' traces. If a reader's goroutine panics, -v shows the damage that caused it.
func TestGarbledTraces(t *testing.T) {
	var scripts []datadriven.TestData
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(_ *testing.T, d *datadriven.TestData) string {
			scripts = append(scripts, *d)
			return d.Expected
		})
	})
	dir := t.TempDir()
	for seed := range testseed.Range(t, 300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			script := scripts[rng.IntN(len(scripts))]
			r := record(t, choose(script.Input, rng.IntN(3)))
			for range 1 + rng.IntN(3) {
				t.Logf("%s: %s", script.Pos, r.garble(rng))
			}
			paths, options := r.write(dir)
			options.Chart = func(string, string) bool { return true }
			watchdog := time.AfterFunc(time.Minute, func() { panic(t.Name() + ": Check hangs") })
			defer watchdog.Stop()
			report, err := twin.Check(paths, options)
			if err != nil {
				return
			}
			err = errors.Join(report.WriteText(io.Discard), report.WriteDetails(io.Discard),
				report.WriteJSON(io.Discard))
			if err != nil {
				t.Error(err)
			}
		})
	}
}

// garble drops, repeats or swaps a line, or alters one of its numbers, and describes what it did.
func (r *recording) garble(rng *rand.Rand) string {
	name := slices.Sorted(maps.Keys(r.files))[rng.IntN(len(r.files))]
	events := r.files[name]
	if len(events) == 0 {
		return name + " is empty"
	}
	i, j := rng.IntN(len(events)), rng.IntN(len(events))
	place := fmt.Sprintf("%s:%d", name, i+1)
	switch rng.IntN(8) {
	case 0:
		r.files[name] = slices.Delete(events, i, i+1)
		return place + " is dropped"
	case 1:
		r.files[name] = slices.Insert(events, j, events[i])
		return fmt.Sprintf("%s is repeated before line %d", place, j+1)
	case 2:
		events[i], events[j] = events[j], events[i]
		return fmt.Sprintf("%s is swapped with line %d", place, j+1)
	}
	for {
		e := reflect.ValueOf(&events[i]).Elem()
		field := rng.IntN(e.NumField())
		v := e.Field(field)
		if !v.CanInt() && !v.CanUint() || v.IsZero() && rng.IntN(50) > 0 {
			continue // most fields mean nothing to this kind of event
		}
		old := v.Convert(reflect.TypeFor[int64]()).Int()
		values := []int64{0, 1, -1, old - 1, old + 1, -old, 1 << 40, 1<<60 - 1,
			math.MaxInt64, math.MinInt64}
		v.Set(reflect.ValueOf(values[rng.IntN(len(values))]).Convert(v.Type()))
		return fmt.Sprintf("%s has %s=%v", place, e.Type().Field(field).Name, v)
	}
}
