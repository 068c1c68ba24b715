package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/leased-io/leased/test/jepsen-lite/lockstep"
	"github.com/leased-io/leased/test/jepsen-lite/mutants"
)

// tourEdges is how many edges of each small scope are walked.
const tourEdges = 30_000

// lockstepped has the code walk along the specification's state graph, at two small scopes.
func lockstepped(_ string, seed uint64, _ int) ([]mutants.Catch, error) {
	begin := time.Now()
	c := mutants.Catch{Judge: mutants.Lockstep}
	for _, name := range []string{"small-v1", "retry-v1"} {
		scope, ok := lockstep.FindScope(name)
		if !ok {
			return nil, fmt.Errorf("lockstep: there is no scope %s", name)
		}
		err := survive(func() error {
			_, err := lockstep.Run(scope, lockstep.Options{Seed: seed, MaxEdges: tourEdges})
			return err
		})
		if c.Schedules++; err != nil {
			return []mutants.Catch{lost(c, seed, begin, err)}, nil
		}
	}
	c.After = time.Since(begin)
	return []mutants.Catch{c}, nil
}

// lost is what is told of a walk that failed.
func lost(c mutants.Catch, seed uint64, begin time.Time, err error) mutants.Catch {
	c.Caught, c.What, c.Text, c.Seed, c.After = true, "tour", err.Error(), seed, time.Since(begin)
	if f, ok := errors.AsType[*lockstep.Failure](err); ok {
		c.Replay = f.Replay()
	}
	return c
}

// survive returns the error of walk, or its panic's text as one.
func survive(walk func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the code panics: %v", p)
		}
	}()
	return walk()
}
