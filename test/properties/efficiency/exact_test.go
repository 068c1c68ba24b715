package efficiency

import (
	"cmp"
	"slices"
	"testing"
	"time"
)

// counter is one account of an exact central limiter, which serves requests in order of arrival.
type counter struct {
	cell
	phase time.Duration   // of the window at time 0
	taken []time.Duration // when each credit was spent; for slots, when each is released
	full  time.Duration   // when the bucket is full again
	last  time.Duration   // no later request is admitted before this
}

// free returns the first instant from t on at which there are n credits.
func (k *counter) free(t time.Duration, n int) time.Duration {
	t = max(t, k.last)
	if k.kind == "bucket" || k.burst > 0 {
		t = max(t, k.full-time.Duration(cmp.Or(k.burst, k.amount)-n)*k.per/time.Duration(k.amount))
	}
	if k.kind == "bucket" || len(k.taken)+n <= k.amount {
		return t
	}
	switch old := k.taken[len(k.taken)+n-1-k.amount]; k.kind {
	case "window":
		return max(t, ((old+k.phase)/k.per+1)*k.per-k.phase)
	case "sliding":
		return max(t, old+k.per)
	default:
		return max(t, old)
	}
}

func (k *counter) take(t time.Duration, a arrival) {
	k.last, k.full = t, max(k.full, t)+time.Duration(a.cost)*k.per/time.Duration(k.amount)
	if k.kind == "slots" {
		t += a.hold + k.rtt // a central semaphore loses a round trip too
	}
	i, _ := slices.BinarySearch(k.taken, t+1)
	k.taken = slices.Insert(k.taken, i, slices.Repeat([]time.Duration{t}, a.cost)...)
}

// outcome is what became of an arrival, and when.
type outcome struct {
	Admitted, Pending bool
	Failed            bool // the verdict was neither an admission nor a lack of credits
	At                time.Duration
}

// attempt is the first try or a retry of the arrival with the given index.
type attempt struct {
	at    time.Duration
	index int
}

// compareAttempts orders attempts by time, and simultaneous ones by arrival.
func compareAttempts(a, b attempt) int {
	return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.index, b.index))
}

// exact returns the outcomes at an exact central limiter. Its callers retry by the same rule as
// those of leased: a denial reserves nothing, so another request can take the credits first.
func (c cell) exact(all []arrival, phase time.Duration) []outcome {
	out, keys := make([]outcome, len(all)), make([]counter, max(1, c.keys))
	for i := range keys {
		keys[i] = counter{cell: c, phase: phase}
	}
	shared := &counter{cell: c, phase: phase} // the parent or the second budget
	shared.amount, shared.burst = cmp.Or(c.parent, c.second), 0
	var retries []attempt // sorted
	for next := 0; next < len(all) || len(retries) > 0; {
		var try attempt
		if len(retries) > 0 && (next == len(all) || retries[0].at <= all[next].at) {
			try, retries = retries[0], retries[1:]
		} else {
			try, next = attempt{all[next].at, next}, next+1
		}
		a := all[try.index]
		counters := []*counter{&keys[a.key]}
		if a.kind == secondRequest {
			counters[0] = shared
		} else if c.parent > 0 || a.kind == jointRequest {
			counters = append(counters, shared)
		}
		if t, ok := c.admit(counters, a, try.at); ok {
			out[try.index] = outcome{Admitted: true, At: t}
		} else if c.retries(a, t) {
			retry := attempt{t, try.index}
			i, _ := slices.BinarySearchFunc(retries, retry, compareAttempts)
			retries = slices.Insert(retries, i, retry)
		}
	}
	return out
}

// admit returns the first instant from now on at which all counters have credits for a. It charges
// them if the caller waits that long.
func (c cell) admit(counters []*counter, a arrival, now time.Duration) (t time.Duration, ok bool) {
	for _, k := range counters {
		t = max(t, k.free(now, a.cost))
	}
	if t-now > c.patience {
		return t, false
	}
	for _, k := range counters {
		turn := k.free(now, a.cost)
		if k.take(t, a); a.kind == jointRequest {
			k.last = turn // later callers may use the other credits while a waits for its other limit
		}
	}
	return t, true
}

func TestExactCounter(t *testing.T) {
	requests := []arrival{{at: 600 * ms, cost: 3}, {at: 700 * ms, cost: 2}, {at: 800 * ms, cost: 1},
		{at: 1100 * ms, cost: 2}}
	for line, want := range map[string][]time.Duration{
		"window 4/1s 1 1 Decide":  {600, denied, 800, 1100},
		"sliding 4/1s 1 1 Decide": {600, denied, 800, denied},
		"bucket 4/1s 1 1 Decide":  {600, denied, 800, 1100},
		"window 4/1s 1 1 Wait":    {600, 1000, 1000, 2000},
		"sliding 4/1s 1 1 Wait":   {600, 1600, 1600, 2600},
		"bucket 4/1s 1 1 Wait":    {600, 850, 1100, 1600},

		"window 4/1s 1 1 Decide retry=2s":    {600, 1000, 800, 1100},
		"window 4/1s 1 1 Decide retry=299ms": {600, denied, 800, 1100},
		"sliding 4/1s 1 1 Decide retry=2s":   {600, 1600, 800, 1800},
		// The third request takes a credit for which the second was told to retry at 850 ms.
		"bucket 4/1s 1 1 Decide retry=2s": {600, 1100, 800, 1600},
	} {
		checkAdmissions(t, line, requests, want)
	}
}

func TestExactCounterOfTwoLimits(t *testing.T) {
	requests := []arrival{{at: 100 * ms, cost: 2, kind: secondRequest},
		{at: 200 * ms, cost: 1, kind: jointRequest}, {at: 300 * ms, cost: 1}, {at: 400 * ms, cost: 1}}
	for method, want := range map[string][]time.Duration{
		"Decide":          {100, denied, 300, 400},
		"Decide retry=2s": {100, 1300, 300, 400},
		"Wait":            {100, 1100, 300, 1300},
	} {
		checkAdmissions(t, "sliding 2/1s 1 1 "+method+" second=2 joint=50", requests, want)
	}
}

const ms, denied = time.Millisecond, -1

// checkAdmissions compares the counter's admission times with want, which is in milliseconds.
func checkAdmissions(t *testing.T, line string, requests []arrival, want []time.Duration) {
	t.Helper()
	var got []time.Duration
	for _, o := range must(parseCell(line)).exact(requests, 0) {
		if got = append(got, o.At/ms); !o.Admitted {
			got[len(got)-1] = denied
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s: got admissions at %d ms, want %d", line, got, want)
	}
}

// TestArrivalsAreStable guards the figures of release ad3b822 in testdata/cells.txt, which were
// measured on these arrivals.
func TestArrivalsAreStable(t *testing.T) {
	for line, want := range map[string][2]int{
		"window 100/1m 20 3 Decide":                          {1753, 600},
		"sliding 10/1s 1 0.9 Decide":                         {332, 281},
		"bucket 100/1m 1 3 Wait":                             {1753, 699},
		"slots 10/30s 20 3 Decide rtt=30ms run=15s":          {2187, 703},
		"window 5/1m 20 1 Decide keys=50 shape=visit gap=2s": {250, 250},
		"bucket 5/1m 3 3 Decide keys=100 shape=zipf run=10m": {763, 661},
		"window 100/1m 1 0.05 Decide keys=100 parent=1000":   {1486, 1486},
	} {
		c := must(parseCell(line))
		all := c.arrivals()
		admitted, _ := c.admitted(all, c.exact(all, 0), anyRequest)
		if got := [2]int{len(all), admitted}; got != want {
			t.Errorf("%s: got %v requests and admissions, want %v", line, got, want)
		}
	}
}
