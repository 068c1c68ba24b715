package main

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/test/jepsen-lite/kinds"
	"github.com/leased-io/leased/test/jepsen-lite/mutants"
	"github.com/leased-io/leased/test/jepsen-lite/sim"
	"github.com/leased-io/leased/test/jepsen-lite/sim/hosts"
	"github.com/leased-io/leased/trace"
)

// maxSuffixes is how many suffixes with an overshoot end the search.
const maxSuffixes = 4

// overshootingSuffixes looks for schedules in which the oracle sees a limit exceeded, and checks a
// suffix of each that contains the whole overshoot.
func overshootingSuffixes(dir string, seed uint64, schedules int) (all []mutants.Catch, _ error) {
	for s := seed; s < seed+uint64(schedules) && len(all) < 2*maxSuffixes; s++ {
		for i, draw := range []func(uint64) sim.Options{
			sim.DrawSmall, kinds.Draw, kinds.DrawSlots, kinds.DrawFamily,
		} {
			o := draw(s)
			o.Local = false // the suffix is cut by true time
			catches, err := checkOvershoot(filepath.Join(dir, fmt.Sprint(s, "-", i)), o)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", o.Replay(), err)
			}
			all = append(all, catches...)
		}
	}
	return all, nil
}

func checkOvershoot(dir string, o sim.Options) (catches []mutants.Catch, _ error) {
	out, _, _, err := sim.Examine(o, false)
	var longest time.Duration
	for _, l := range o.Limits {
		longest = max(longest, l.Per, l.Memory())
	}
	by := out.OvershotAt - 2*int64(longest)
	if err != nil || by <= 0 {
		return nil, err
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	if _, _, _, err := sim.Judge(o, dir); err != nil {
		return nil, err
	}
	files, err := trace.Files(dir)
	if err != nil {
		return nil, err
	}
	reports, err := hosts.CheckSuffix(files, o.Seed, by, twin.Options{})
	for i, r := range reports {
		w := judged(r)
		catches = append(catches, mutants.Catch{
			Judge:  []mutants.Judge{mutants.SharedClock, mutants.SeparateClocks}[i],
			Caught: w.text != "", What: w.what, Seed: o.Seed, Replay: o.Replay(),
			Text: fmt.Sprintf("overshoot at %d, suffix from %d: %s %s %q", out.OvershotAt, by, r.Verdict,
				w.text, r.Unchecked),
		})
	}
	return catches, err
}
