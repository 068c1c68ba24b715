package usage

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/tier"
)

func uuid(i int) string {
	return fmt.Sprintf("%08x-7c1e-4b7a-9d3f-5a6b7c8d9e0f", uint32(i)*2654435761)
}

// nextHour advances the clock to another hour, as a running leader does, and does not compact.
func (f *fixture) nextHour(d time.Duration) {
	f.now = f.now.Add(d)
	f.Advance(f.now)
	f.Expire(f.now, f.lookup)
}

// workload is the traffic of a budget with the default history. Each key of a day is active in
// every retained hour, and the keys arrive in random order.
type workload struct {
	name    string
	newKeys bool    // every day has other keys
	amounts []int64 // for each metric, the most that a key uses in an hour
	zone    bool
	// maxBytes bounds the estimate, for each key of a day.
	maxBytes int
}

var workloads = []workload{
	{name: "same-keys", amounts: []int64{1000}, maxBytes: 700},
	{name: "three-metrics-and-zone", amounts: []int64{1000, 1e6, 1e6}, zone: true, maxBytes: 2000},
	{name: "new-keys", newKeys: true, amounts: []int64{1}, maxBytes: 4500},
}

// age returns a store after the whole retention, and the time of each step of compaction.
func (w workload) age(t testing.TB, keys int, rules Rules) (f *fixture, steps []time.Duration) {
	f = newFixture(t, budget.Budget{}.Retention())
	f.SetRules(rules)
	f.budgets["b"] = &Meter{}
	if w.zone {
		f.config.Zone = findZone(t, "Europe/Berlin")
	}
	rng, names := rand.New(rand.NewPCG(1, 0)), make([]string, keys)
	days := f.config.Retention.Days + 2
	f.nextHour(2 * time.Hour) // to the first hour of a day
	for hour := range days * hoursPerDay {
		if hour%hoursPerDay == 0 {
			for i, j := range rng.Perm(keys) {
				if names[i] = uuid(j); w.newKeys {
					names[i] = uuid(hour*keys + j)
				}
			}
		}
		// Before the retained hours, one hour before local midnight and one after it stand for a day.
		scale := int64(1)
		if hour < days*hoursPerDay-f.config.Retention.Hours {
			scale = map[int]int64{0: hoursPerDay - 1, hoursPerDay - 1: 1}[hour%hoursPerDay]
		}
		for i := 0; scale > 0 && i < len(w.amounts); i++ {
			var m Meter
			f.Bind(&m, Source{"b", fmt.Sprint("m", i), f.config, 1, true}, f.lookup)
			for _, key := range names {
				f.Grant(&m, key, budget.Credits(1+rng.Int64N(scale*w.amounts[i])))
			}
		}
		if f.Evict(); hour < days*hoursPerDay-1 {
			f.nextHour(time.Hour)
		}
		for len(f.queue) > 0 {
			before := time.Now()
			f.Compact()
			steps = append(steps, time.Since(before))
		}
	}
	return f, steps
}

func liveHeap() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// TestSizeOfTheDefaultHistory uses 4 % of the default keys. BenchmarkAgedHistory uses all.
func TestSizeOfTheDefaultHistory(t *testing.T) {
	tier.Long(t)
	const keys = budget.DefaultHistoryKeys / 25
	for _, w := range workloads {
		before := liveHeap()
		f, _ := w.age(t, keys, latestRules)
		for _, state := range []string{"aged", "restored"} {
			if heap := liveHeap() - before; f.Bytes() > keys*w.maxBytes ||
				heap > f.Bytes()*115/100 || heap < f.Bytes()*80/100 {
				t.Errorf("%s, %s: got an estimate of %d bytes and a heap of %d, want both near %d at most",
					w.name, state, f.Bytes(), heap, keys*w.maxBytes)
			}
			f = f.restored()
		}
		if !w.newKeys && w.maxBytes*budget.DefaultHistoryKeys > MaxBytes*3/4 {
			t.Errorf("%s: the default history leaves less than a quarter of MaxBytes", w.name)
		}
	}
}

// TestSparseDayIsSmall: a day must not cost memory for each key of the dictionary.
func TestSparseDayIsSmall(t *testing.T) {
	f := newLatestFixture(t, budget.History{Days: 9, Keys: 50_000})
	finishDay := func() int {
		for f.nextHour(oneDay); len(f.queue) > 0; {
			f.Compact()
		}
		return f.Bytes()
	}
	for i := range 50_000 {
		f.Grant(f.meter("b"), uuid(i), 1)
	}
	before := finishDay()
	f.grant("b", uuid(0), 1)
	f.grant("b", uuid(49_999), 1)
	if grown := finishDay() - before; grown > 600 {
		t.Errorf("a day of two known keys takes %d bytes", grown)
	}
}

// BenchmarkAgedHistory reports the size of the default history with all its keys, the longest steps
// of its compaction, and the time of its queries.
func BenchmarkAgedHistory(b *testing.B) {
	for _, w := range workloads {
		for _, rules := range []Rules{{DeferredExpiry: true, SplitDays: true}, latestRules} {
			b.Run(fmt.Sprintf("%s/compaction=%t", w.name, rules.Compaction), func(b *testing.B) {
				before := liveHeap()
				f, steps := w.age(b, budget.DefaultHistoryKeys, rules)
				heap, days := liveHeap()-before, 0
				for _, d := range f.histories["b"].days {
					days += min(1, d.keys.len())
				}
				b.Run("snapshot", func(b *testing.B) {
					size := 0
					for b.Loop() {
						size = len(f.encoded())
					}
					b.ReportMetric(float64(days), "days")
					b.ReportMetric(float64(size)/1e6, "snapshot-MB")
					b.ReportMetric(float64(f.Bytes())/1e6, "estimate-MB")
					b.ReportMetric(float64(heap)/1e6, "heap-MB")
					if slices.Sort(steps); len(steps) > 0 {
						b.ReportMetric(float64(steps[len(steps)/2].Microseconds()), "median-step-µs")
						b.ReportMetric(float64(steps[len(steps)*99/100].Microseconds()), "p99-step-µs")
					}
				})
				b.Run("restore", func(b *testing.B) {
					for b.Loop() {
						f.restored()
					}
				})
				benchmarkQueries(b, f)
			})
		}
	}
}

// benchmarkQueries reads one page of the last five days, which every workload still has.
func benchmarkQueries(b *testing.B, f *fixture) {
	days := f.histories["b"].days
	key, from := days[len(days)-2].keys.get(7), (f.hour - 5*hoursPerDay).start()
	for _, tt := range []struct {
		name string
		Query
	}{{"all", Query{}}, {"key", Query{Key: key}}, {"prefix", Query{Prefix: "00"}},
		{"zone", Query{Zone: f.config.Zone}}} {
		tt.Budget, tt.From = "b", from
		b.Run(tt.name, func(b *testing.B) {
			for b.Loop() {
				f.Rows(tt.Query, 8192)
			}
		})
	}
}

// TestImportNearTheBound: a restore once left the last day of each budget unpacked, and then
// evicted days that had fitted in the source cluster.
func TestImportNearTheBound(t *testing.T) {
	const keys, budgets = 500, 4
	source, _ := workload{amounts: []int64{3}}.age(t, keys, latestRules)
	f := newFixture(t, budget.Budget{}.Retention())
	f.maxHistories = budgets
	f.SetRules(latestRules)
	f.SetClock(0, budget.CalendarOf(source.hour.start().Add(50*time.Minute)))
	f.SetMaxBytes(source.Bytes() * budgets * 11 / 10)
	for i := range budgets {
		for _, record := range source.exported() {
			record.Budget = fmt.Sprint("b", i)
			f.Import(record, 0, f.lookup)
			f.Compact()
			f.Evict()
		}
	}
	for name, h := range f.histories {
		for _, d := range h.days {
			if d.keys.len() != keys {
				t.Errorf("budget %s, day %d: got %d keys, want %d", name, d.date, d.keys.len(), keys)
			}
		}
	}
}
