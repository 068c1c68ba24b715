package main

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/leased-io/leased/client"
)

// applied prints what became of budgets, in the order of the plan.
type applied struct {
	out  io.Writer
	plan *plan

	mu      sync.Mutex
	results []*client.PutResult // nil: it is not there yet
	opening [][]string          // what corrected limits can grant, of each result
	printed int                 // those before it are
	done    int
	created int
	changed int
	err     error // the first
	fleet   time.Duration
}

// fail notes that a step failed. No other is begun then.
func (a *applied) fail(err error) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.err == nil {
		a.err = err
	}
	return err
}

func (a *applied) failed() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.err != nil
}

// add notes the result of a step.
func (a *applied) add(i int, r client.PutResult, opening []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.results[i], a.opening[i] = &r, opening
	a.done++
	a.fleet = max(a.fleet, r.Complies)
	switch {
	case r.Created:
		a.created++
	case r.Changed:
		a.changed++
	}
	if len(a.results) > applyShown {
		if a.done%applyEvery == 0 && a.done < len(a.results) {
			fmt.Fprintf(a.out, "%d of %d budgets\n", a.done, len(a.results))
		}
		return
	}
	a.printLocked(false)
}

// printLocked prints the results up to the first that is not there yet, or all.
func (a *applied) printLocked(all bool) {
	for ; a.printed < len(a.results) && (all || a.results[a.printed] != nil); a.printed++ {
		if r := a.results[a.printed]; r != nil {
			printChange(a.out, a.plan.steps[a.printed].want.Name, *r)
			for _, line := range a.opening[a.printed] {
				fmt.Fprintln(a.out, line)
			}
		}
	}
}

// print prints the results that are there, if each has a line.
func (a *applied) print() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.results) <= applyShown {
		a.printLocked(false)
	}
}

// rest prints the results that are there, after a failure.
func (a *applied) rest() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.results) <= applyShown {
		a.printLocked(true)
	}
}

// sum prints what became of budgets that are too many for a line each.
func (a *applied) sum() {
	if len(a.results) <= applyShown {
		return
	}
	text := fmt.Sprintf("%d budgets: %d created, %d changed, %d unchanged", len(a.results), a.created,
		a.changed, len(a.results)-a.created-a.changed)
	if a.fleet > 0 {
		text += fmt.Sprintf(", in effect on all limiters within %s", a.fleet.Round(time.Millisecond))
	}
	fmt.Fprintln(a.out, text)
}
