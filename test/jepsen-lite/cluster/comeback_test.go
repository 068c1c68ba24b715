package cluster

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestCreditsThatComeBack: who was refused has the credits that another process gives back within a
// second, without asking in vain. Those who waited longer and left hold nobody up.
func TestCreditsThatComeBack(t *testing.T) {
	fleets := []Comeback{{Seed: 1, Waiting: 30}, {Seed: 2, Waiting: 10, Gone: 30}}
	if *crowds {
		fleets = []Comeback{{Seed: 1, Waiting: 1000}, {Seed: 2, Waiting: 200, Gone: 800}}
	}
	for _, fleet := range fleets {
		var served Served
		var err error
		dir := t.TempDir()
		synctest.Test(t, func(*testing.T) { served, err = fleet.Play(dir) })
		if err != nil {
			t.Fatalf("%+v: %v", fleet, err)
		}
		t.Logf("%+v: half were admitted within %v, 99 %% within %v, all within %v; %d calls", fleet,
			served.Quantile(0.5), served.Quantile(0.99), served.Quantile(1), served.Calls)
		if got := served.Quantile(0.99); got > time.Second {
			t.Errorf("%+v: 99 %% were admitted within %v, want a second", fleet, got)
		}
		if most := uint64(3 * fleet.Waiting); served.Calls > most {
			t.Errorf("%+v: %d calls, want at most %d", fleet, served.Calls, most)
		}
	}
}

// TestSlotsChangeHands: jobs over many processes take at most a tenth longer than in one, whether
// the workers of a process queue for slots or each process has one.
func TestSlotsChangeHands(t *testing.T) {
	for _, jobs := range []Jobs{
		// The goroutine schedule may leave one worker's last job for an extra round, so one round must
		// be much less than a tenth of the run.
		{Seed: 1, Workers: 1, Each: 12},
		{Seed: 2, Workers: 4, Each: 1},
		{Seed: 3, Workers: 3, Each: 3},
	} {
		jobs.Slots, jobs.Takes, jobs.Per = 4, time.Second/2, 30*time.Second
		one, many := jobs, jobs
		one.Processes, one.Workers = 1, 10*jobs.Workers
		many.Processes = 10
		var took, alone time.Duration
		var calls uint64
		var err error
		dir, other := t.TempDir(), t.TempDir()
		synctest.Test(t, func(*testing.T) { alone, _, err = one.Play(other) })
		if err != nil {
			t.Fatalf("%+v: %v", one, err)
		}
		synctest.Test(t, func(*testing.T) { took, calls, err = many.Play(dir) })
		if err != nil {
			t.Fatalf("%+v: %v", many, err)
		}
		t.Logf("%+v: took %v, and %v in one process: %.3f times; %d calls", many, took, alone,
			float64(took)/float64(alone), calls)
		if float64(took) > 1.1*float64(alone) {
			t.Errorf("%+v: took %v, and %v in one process", many, took, alone)
		}
	}
}
