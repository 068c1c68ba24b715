package efficiency

import (
	"context"
	"flag"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/test/jepsen-lite/cluster"
)

var full = flag.Bool("efficiency.full", false, "run the tests on whole nodes at their full size")

// openLimiters concurrently opens a limiter of budget b for each of the processes from..to-1.
func openLimiters(ctx context.Context, connect cluster.Connect, from, to int) []*client.Limiter {
	limiters := make([]*client.Limiter, to-from)
	var opening sync.WaitGroup
	for i := range limiters {
		opening.Go(func() { limiters[i] = must(must(connect(from+i)).Limiter(ctx, "b")) })
	}
	opening.Wait()
	return limiters
}

// totalCalls returns the number of calls that the limiters have made to the cluster.
func totalCalls(limiters ...*client.Limiter) (n uint64) {
	for _, l := range limiters {
		n += l.Status().Counters.Calls
	}
	return n
}

// returnCredits lets one process reserve a whole budget and then return it. The waiting processes
// want one credit each, and the cancelled ones queued before them and then timed out. It returns
// the sorted times from the return to each admission, and the calls made meanwhile.
func returnCredits(t *testing.T, seed uint64, waiting, cancelled int) ([]time.Duration, uint64) {
	b := budget.Budget{Name: "b", Limits: []budget.Limit{{Metric: "requests",
		Kind: budget.KindWindow, Amount: budget.Credits(waiting), Per: time.Hour}}}
	delays, calls := make([]time.Duration, waiting), uint64(0)
	run := cluster.Healthy{Seed: seed, Budget: b, Length: time.Minute}
	run.Run(t, func(ctx context.Context, connect cluster.Connect) {
		holder := openLimiters(ctx, connect, 0, 1)[0]
		// An unspent lease would be recalled at once.
		reserved := must(holder.Reserve(ctx, client.Cost{"requests": int64(waiting)}))
		sleepUntil(time.Now().Add(50 * time.Millisecond))
		others := openLimiters(ctx, connect, 1, 1+waiting+cancelled)
		var waits sync.WaitGroup
		brief, cancel := context.WithTimeout(ctx, time.Second/2)
		defer cancel()
		for _, l := range others[:cancelled] {
			waits.Go(func() { _ = l.Wait(brief, 1) }) // it times out
		}
		sleepUntil(time.Now().Add(50 * time.Millisecond))
		returnAt := time.Now().Add(time.Second / 2)
		for i, l := range others[cancelled:] {
			waits.Go(func() {
				err := l.Wait(ctx, 1)
				if delays[i] = time.Since(returnAt); err != nil || delays[i] <= 0 {
					t.Errorf("Wait ended %v after the return, with error %v", delays[i], err)
				}
			})
		}
		sleepUntil(returnAt)
		before := totalCalls(holder) + totalCalls(others...)
		reserved.Cancel()
		if err := holder.Close(ctx); err != nil {
			t.Error(err)
		}
		waits.Wait()
		calls = totalCalls(holder) + totalCalls(others...) - before
	})
	slices.Sort(delays)
	return delays, calls
}

// TestCreditsThatComeBack: waiting processes get returned credits within a second, without polling.
// Waiters that have given up do not delay them.
func TestCreditsThatComeBack(t *testing.T) {
	fleets := []struct{ waiting, cancelled int }{{30, 0}, {10, 30}}
	if *full {
		fleets = []struct{ waiting, cancelled int }{{1000, 0}, {200, 800}}
	}
	for i, f := range fleets {
		delays, calls := returnCredits(t, uint64(i+1), f.waiting, f.cancelled)
		last := len(delays) - 1
		p99 := delays[last*99/100]
		t.Logf("%+v: median %v, p99 %v, max %v; %d calls", f, delays[last/2], p99, delays[last], calls)
		if most := uint64(3 * f.waiting); p99 > time.Second || calls > most {
			t.Errorf("%+v: got p99 %v and %d calls, want at most 1s and %d", f, p99, calls, most)
		}
	}
}

// runJobs returns how long processes take whose workers each run a number of jobs in sequence. A
// job holds one of four slots for half a second.
func runJobs(t *testing.T, seed uint64, processes, workers, jobs int) (took time.Duration) {
	const hold = time.Second / 2
	b := budget.Budget{Name: "b", Limits: []budget.Limit{{Metric: "jobs", Kind: budget.KindSlots,
		Amount: 4, Per: 30 * time.Second}}}
	run := cluster.Healthy{Seed: seed, Budget: b, Length: hold * time.Duration(processes*workers*jobs)}
	run.Run(t, func(ctx context.Context, connect cluster.Connect) {
		limiters := openLimiters(ctx, connect, 0, processes)
		var working sync.WaitGroup
		begin := time.Now()
		for i := range processes * workers {
			working.Go(func() {
				for range jobs {
					slot, err := limiters[i/workers].AcquireSlot(ctx)
					if err != nil {
						t.Error(err)
						return
					}
					sleepUntil(time.Now().Add(hold))
					slot.Release()
				}
			})
		}
		working.Wait()
		took = time.Since(begin)
	})
	return took
}

// TestSlotsChangeHands: jobs take at most a tenth longer in ten processes than in one, whether or
// not the workers of a process queue for slots.
func TestSlotsChangeHands(t *testing.T) {
	// The goroutine schedule may leave one worker's last job for an extra round, so one round must be
	// much less than a tenth of the run.
	for i, load := range []struct{ workers, jobs int }{{1, 12}, {4, 1}, {3, 3}} {
		seed := uint64(i + 1)
		one := runJobs(t, seed, 1, 10*load.workers, load.jobs)
		ten := runJobs(t, seed, 10, load.workers, load.jobs)
		t.Logf("%+v: %v in ten processes, %v in one", load, ten, one)
		if ten > one+one/10 {
			t.Errorf("%+v: ten processes took %.3f times as long as one", load, float64(ten)/float64(one))
		}
	}
}
