package fsm

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

func perMinuteBucket(amount budget.Credits) budget.Limit {
	return budget.Limit{Metric: "m", Kind: budget.KindBucket, Amount: amount, Per: time.Minute}
}

// drain takes all that is left for a session of key, and returns how much that was.
func drain(t *testing.T, r *replicas, key string, at budget.Instant, ttl time.Duration) int {
	t.Helper()
	opened := r.at(t, at, sessionOn("b", key))[0]
	limits, _ := r.a.Use("b", key, at)
	left := min(limits[0].Left, limits[0].Limit.Bound())
	c := ask(opened.Session, 1, opened.Revision, max(1, left))
	c.Acquire.Asks[0].TTL = ttl
	res := r.at(t, at, c, Command{Return: &Return{Session: opened.Session, Close: true}})[0]
	if (res.Code == CodeDone) != (left > 0) {
		t.Fatalf("key %s has %d left, and got %s", key, left, show(res))
	}
	return int(left)
}

func TestKeyBucketRates(t *testing.T) {
	slow := Command{SetLimit: &SetLimit{Budget: "b", Metric: "m", Key: "k", Amount: 60, Burst: 600}}
	wider := perMinuteBucket(60)
	wider.Burst = 600
	for name, c := range map[string]struct {
		before, change Command // k's bucket is drained at 0s, and the change comes at 20s
		at             int64
		least, most    int
	}{
		"plan":           {assignKeys("pro", "k"), assignKeys("pro", "j"), 30, 250, 300},
		"plan is raised": {assignKeys("pro", "k"), putWithPro(1200, perMinuteBucket(60)), 30, 950, 1000},
		"plan is cut":    {assignKeys("pro", "k"), putWithPro(300, perMinuteBucket(60)), 30, 200, 250},
		"upgrade":        {assignKeys("pro", "j"), assignKeys("pro", "k"), 30, 590, 600},
		"downgrade":      {assignKeys("pro", "k"), assignKeys("", "k"), 30, 60, 60},
		"slow and idle":  {slow, assignKeys("pro", "j"), 300, 290, 300},
		"limit replaced": {assignKeys("pro", "k"), putWithPro(60, wider), 30, 200, 210},
	} {
		r := openReplicas(t)
		r.mustApply(t, 0, upgradeTo(LatestVersion), putWithPro(600, perMinuteBucket(60)), c.before)
		drain(t, r, "k", 0, 0)
		r.mustApply(t, sec(20), c.change)
		if got := drain(t, r, "k", sec(c.at), 0); got < c.least || got > c.most {
			t.Errorf("%s: got %d, want %d..%d", name, got, c.least, c.most)
		}
	}
}

// TestSlowKeyAfterRestore: the limit opens when its own bucket has refilled, and that of a slower
// key is not full by then.
func TestSlowKeyAfterRestore(t *testing.T) {
	r := openReplicas(t)
	r.mustApply(t, 0, upgradeTo(LatestVersion), Command{TakeOver: &TakeOver{Backup: backupID('a')}},
		putWithPro(600, perMinuteBucket(60)),
		Command{SetLimit: &SetLimit{Budget: "b", Metric: "m", Key: "k", Amount: 60, Burst: 600}})
	if got := drain(t, r, "k", sec(200), 0); got < 60 || got > 200 {
		t.Errorf("got %d after 200s at 1 per second", got)
	}
}

// randomKeyCommand returns a change of budget b or of one of its keys, which may be invalid.
func randomKeyCommand(random *rand.Rand, key string, replace bool) Command {
	amount := func() budget.Credits { return budget.Credits(30 << random.IntN(5)) }
	lasts := time.Duration(random.IntN(3)) * 20 * time.Second
	if replace && random.IntN(6) == 0 {
		return Command{Credit: &Credit{ID: fmt.Sprint(random.Uint64()), Budget: "b", Key: key,
			Metric: "m", Amount: amount()}}
	}
	switch random.IntN(7) {
	case 0:
		l := perMinuteBucket(amount())
		if replace {
			l.Kind = spendingKinds[random.IntN(len(spendingKinds))]
			l.Per *= time.Duration(1 + random.IntN(2))
		}
		c := putWithPro(amount()*budget.Credits(min(1, random.IntN(6))), l)
		if random.IntN(4) == 0 {
			c.PutBudget.Budget.Plans[0].Limits = nil
		}
		return c
	case 1, 2:
		return assignKeys([]string{"", "pro"}[random.IntN(2)], key)
	case 3:
		return setKeysOf("b", budget.KeyAll, budget.KeySettings{Key: key})
	case 4:
		return blockWholeKey(key, lasts+time.Second)
	case 5:
		key = ""
	}
	return Command{SetLimit: &SetLimit{Budget: "b", Metric: "m", Key: key, Amount: amount(),
		Burst: amount() * budget.Credits(random.IntN(2)), For: lasts}}
}

// TestRandomKeyChanges changes plans, keys and limits at random on two replicas. While the limit
// is not replaced, a key gets no more in any interval than its largest burst and rate allow. The
// trace checker must accept the trace.
func TestRandomKeyChanges(t *testing.T) {
	type step struct {
		at      budget.Instant
		in      budget.Limit
		granted int
	}
	seeds := []uint64{176, 212} // the checker lost an excess when it raised the burst of an override
	for seed := range uint64(sample(32)) {
		seeds = append(seeds, seed)
	}
	for _, seed := range seeds {
		random, replace := rand.New(rand.NewPCG(seed, 1)), seed%2 == 1
		r, check := tracedReplicas(t, version8)
		r.mustApply(t, 0, putWithPro(600, perMinuteBucket(60)))
		steps, upgradeAt := map[string][]step{}, max(0, random.IntN(40)-20)
		for i := range 40 {
			if i == upgradeAt {
				r.mustApply(t, r.a.T(), upgradeTo(LatestVersion))
			}
			now, key := r.a.T().Add(time.Duration(random.IntN(4)<<random.IntN(6))*time.Second), "j"
			if random.IntN(4) > 0 {
				key = "k"
			}
			r.at(t, now) // an override may expire, and the command may change the key again
			steps["k"] = append(steps["k"], step{at: now, in: r.a.budgets["b"].states[0].ForKey("k")})
			granted := 0
			if random.IntN(2) == 0 {
				r.at(t, now, randomKeyCommand(random, key, replace))
			} else {
				granted = drain(t, r, key, now, time.Duration(random.IntN(2))*time.Second)
			}
			for _, k := range []string{"j", "k"} {
				steps[k] = append(steps[k], step{at: now, in: r.a.budgets["b"].states[0].ForKey(k)})
			}
			steps[key][len(steps[key])-1].granted = granted
		}
		if err := check(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		for from := 0; from < len(steps["k"]) && !replace; from++ {
			var sum, burst, amount budget.Credits
			for _, s := range steps["k"][from:] {
				sum += budget.Credits(s.granted)
				burst, amount = max(burst, s.in.Burst), max(amount, s.in.Amount)
				elapsed := s.at.Sub(steps["k"][from].at)
				if most := burst + amount*budget.Credits(elapsed/time.Second)/60; sum > most {
					t.Fatalf("seed %d: %d are granted in %s from step %d, at most %d", seed, sum, elapsed,
						from, most)
				}
			}
		}
	}
}

// BenchmarkPlanAssignments imports keys as long as UUIDs in random order. It reports the memory
// and time per assignment, and the time of the operations that must not grow with the table.
func BenchmarkPlanAssignments(b *testing.B) {
	heapBytes := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	for _, n := range []int{20_000, 100_000, 1_000_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				s := newState(upgradeTo(LatestVersion), putWithPro(600, perMinuteBucket(60)))
				random, before, start := rand.New(rand.NewPCG(1, 1)), heapBytes(), b.Elapsed()
				lap := func(unit string, per int) {
					b.ReportMetric(float64(b.Elapsed()-start)/float64(per), unit)
					start = b.Elapsed()
				}
				keys := make([]string, MaxKeysPerCommand)
				for range n / len(keys) {
					for i := range keys {
						keys[i] = fmt.Sprintf("%036x", random.Uint64())
					}
					s.applyAt(0, assignKeys("pro", keys...))
				}
				lap("ns/key", n)
				s.Freeze()
				lap("freeze-µs", 1000)
				s.applyAt(0, putWithPro(1200, perMinuteBucket(60)), putWithPro(1200, hourly(60)))
				lap("edits-µs", 1000)
				s.Hash()
				lap("snapshot-ns/key", n)
				b.ReportMetric((heapBytes()-before)/float64(n), "B/key")
				if got := s.KeyCounts("b").Plans["pro"]; got != n {
					b.Fatalf("%d keys are assigned, want %d", got, n)
				}
			}
		})
	}
}
