// Command detect is the detector that mutants of the pure packages are built into. It plays a
// number of schedules and prints, as JSON, who of its judges noticed anything.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"runtime/debug"

	"github.com/leased-io/leased/test/jepsen-lite/mutants"
)

func main() {
	seed := flag.Uint64("seed", 1, "the first seed")
	schedules := flag.Int("schedules", 400, "how many schedules each judge sees at most")
	first := flag.Bool("first", false, "stop when anyone has noticed anything")
	suffixes := flag.Bool("suffixes", false, "check only suffixes in which a limit is exceeded")
	findings := flag.String("findings", "", "the file to write them to; empty: standard output")
	flag.Parse()
	debug.SetGCPercent(400) // schedules are short and their garbage is small
	if err := run(*seed, *schedules, *first, *suffixes, *findings); err != nil {
		fmt.Fprintln(os.Stderr, "detect:", err)
		os.Exit(1)
	}
}

// quickRounds are the numbers of schedules that every detector runs first, if the first catch ends
// the search: most mutants are caught within them.
var quickRounds = []int{2, 20}

// search runs all detectors. The lockstep is left out of the quick rounds: it takes seconds.
func search(seed uint64, schedules int, first bool) (mutants.Findings, error) {
	detectors := []detector{simulate, logged, timed, dated, slotted, related}
	for _, n := range quickRounds {
		if !first || n >= schedules {
			break
		}
		if found, err := hunt(detectors, seed, n, first); err != nil || found.Caught() {
			return found, err
		}
	}
	return hunt(append(detectors, lockstepped), seed, schedules, first)
}

func run(seed uint64, schedules int, first, suffixes bool, output string) (err error) {
	var found mutants.Findings
	if suffixes {
		found, err = hunt([]detector{overshootingSuffixes}, seed, schedules, false)
	} else {
		found, err = search(seed, schedules, first)
	}
	if err != nil {
		return err
	}
	data, err := json.Marshal(found)
	if err != nil {
		return err
	}
	if output == "" {
		_, err = fmt.Printf("%s\n", data)
		return err
	}
	return os.WriteFile(output, data, 0o600)
}

// hunt has every detector look, or until the first catch.
func hunt(
	detectors []detector, seed uint64, schedules int, first bool,
) (found mutants.Findings, err error) {
	dir, err := os.MkdirTemp("", "detect")
	if err != nil {
		return found, err
	}
	for _, look := range detectors {
		catches, err := look(dir, seed, schedules)
		if err != nil {
			return found, err
		}
		found.Catches = append(found.Catches, catches...)
		if first && found.Caught() {
			break
		}
	}
	return found, os.RemoveAll(dir)
}

// detector plays schedules of seed and after, with files under dir, and returns what each of
// its judges has to say.
type detector func(dir string, seed uint64, schedules int) ([]mutants.Catch, error)
