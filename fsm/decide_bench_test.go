package fsm

import (
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/trace"
)

// loadBatchItems is the number of decisions in each batch of a directLoad.
const loadBatchItems = 256

var rateKinds = []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket}

// directLoad sends batches to a limit of 100 a minute for each key, with the usage history. Each
// batch confirms the one before it.
type directLoad struct {
	*State
	batch *direct.Batch
	// step is the cluster time between two batches.
	step time.Duration
	// user returns the number of the next key.
	user func() int
	cost budget.Credits
}

// newDirectLoad returns a load of perMinute decisions a minute, each with a new key.
func newDirectLoad(kind budget.Kind, perMinute int) *directLoad {
	users := 0
	return &directLoad{
		State: meteredState(keyed(put("b", limitOfKind(kind, 100, time.Minute))), parentOn("b")),
		batch: batchOf(0, 1), step: time.Minute * loadBatchItems / time.Duration(perMinute),
		user: func() int { users++; return users }, cost: 1,
	}
}

// zipf returns a source of numbers below n, each about as likely as its reciprocal.
func zipf(n int) func() int {
	r, drawn := rand.New(rand.NewPCG(1, 2)), make([]int32, 4*n)
	for i := range drawn {
		drawn[i] = int32(math.Pow(float64(n), r.Float64()))
	}
	next := 0
	return func() int {
		next = (next + 1) % len(drawn)
		return int(drawn[next])
	}
}

// next returns the next entry, which is valid until the next call.
func (l *directLoad) next() Entry {
	b, key := l.batch, make([]byte, 0, 32)
	b.Serial, b.Floor, b.Items = b.Serial+1, b.Serial+1, b.Items[:0]
	for range loadBatchItems {
		key = strconv.AppendInt(append(key[:0], "user-"...), int64(l.user()), 10)
		b.Items = direct.AppendItem(b.Items,
			direct.Part{Key: string(key), Cost: []budget.Credits{l.cost}})
	}
	return Entry{Epoch: 1, Stamp: l.t.Add(l.step), Commands: []Command{{Decide: b}}}
}

// run applies batches with at least n decisions.
func (l *directLoad) run(tb testing.TB, n int) {
	for ; n > 0; n -= loadBatchItems {
		if res := l.Apply(l.index+1, 1, l.next())[0]; res.Code != CodeDone {
			tb.Fatalf("got %s, want done", show(res))
		}
	}
}

// BenchmarkDecide applies batches of 256 direct decisions, a million decisions a minute in cluster
// time, after a first minute. The keys are new, or drawn from a million users with a Zipf
// distribution. The time includes building the batch.
func BenchmarkDecide(b *testing.B) {
	const million = 1_000_000
	for _, kind := range rateKinds {
		for _, keys := range []string{"new", "zipf"} {
			b.Run(string(kind)+"/keys="+keys, func(b *testing.B) {
				load := newDirectLoad(kind, million)
				if keys == "zipf" {
					load.user = zipf(million)
				}
				load.run(b, million)
				b.ReportAllocs()
				for b.Loop() {
					load.run(b, loadBatchItems)
				}
				b.ReportMetric(float64(b.Elapsed())/float64(b.N*loadBatchItems), "ns/decision")
			})
		}
	}
}

// BenchmarkDecideRecorded is BenchmarkDecide with new keys, without and with a trace directory.
func BenchmarkDecideRecorded(b *testing.B) {
	for _, recorded := range []bool{false, true} {
		b.Run("recorded="+strconv.FormatBool(recorded), func(b *testing.B) {
			load := newDirectLoad(budget.KindWindow, 1_000_000)
			if recorded {
				header := trace.Event{Run: "run", Recorder: "n1", Role: trace.RoleNode}
				w, err := trace.CreateDir(b.TempDir(), header, trace.SystemClock())
				if err != nil {
					b.Fatal(err)
				}
				defer w.Close()
				load.sink = w.Record
			}
			for b.Loop() {
				load.run(b, loadBatchItems)
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*loadBatchItems), "ns/decision")
		})
	}
}

// agedLoad returns a load in which each of some users makes 720 requests an hour, each with a cost,
// under a sliding window that admits 1,000 of them. It has run for more than an hour.
func agedLoad(tb testing.TB, users int, cost budget.Credits) *directLoad {
	const perHour = 720
	load, user := newDirectLoad(budget.KindSliding, users*perHour/60), 0
	load.State = meteredState(keyed(put("b", limitOfKind(budget.KindSliding, 1000*cost, time.Hour))),
		parentOn("b"))
	load.cost, load.user = cost, func() int { user++; return user % users }
	load.run(tb, users*perHour*5/4)
	return load
}

// BenchmarkDecideAged is BenchmarkDecide for 5,000 accounts that have a full period of charges.
func BenchmarkDecideAged(b *testing.B) {
	for _, cost := range []budget.Credits{1, 5000} {
		b.Run("cost="+strconv.Itoa(int(cost)), func(b *testing.B) {
			load := agedLoad(b, 5000, cost)
			b.ReportAllocs()
			for b.Loop() {
				load.run(b, loadBatchItems)
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*loadBatchItems), "ns/decision")
		})
	}
}

// BenchmarkCountDecide is BenchmarkDecide with new keys, small enough for bench/baseline.tsv.
func BenchmarkCountDecide(b *testing.B) {
	for _, kind := range rateKinds {
		b.Run(string(kind), func(b *testing.B) {
			load := newDirectLoad(kind, 1_000_000)
			b.ReportAllocs()
			for b.Loop() {
				load.run(b, loadBatchItems)
			}
		})
	}
}
