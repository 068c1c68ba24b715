package sim

import (
	"runtime/debug"
	"testing"

	"github.com/leased-io/leased/test/cputime"
)

func benchmark(b *testing.B, draw func(seed uint64) Options) {
	defer debug.SetGCPercent(debug.SetGCPercent(garbage)) // as in a campaign
	b.ReportAllocs()
	entries, admitted, seed, cpu := 0, int64(0), uint64(0), cputime.Used()
	for b.Loop() {
		seed++
		out := Run(draw(seed), nil)
		entries += out.Entries
		admitted += out.Admitted
	}
	b.ReportMetric(float64(entries)/float64(seed), "entries/op")
	b.ReportMetric(float64(admitted)/float64(seed), "credits/op")
	b.ReportMetric(float64(cputime.Used()-cpu)/float64(seed), "cpu-ns/op")
}

// BenchmarkSchedule plays unrecorded schedules. BenchmarkLean has the usual size, and
// BenchmarkLarge up to 50 holders.
func BenchmarkSchedule(b *testing.B) { benchmark(b, drawBasic) }
func BenchmarkLean(b *testing.B)     { benchmark(b, drawLean) }
func BenchmarkLarge(b *testing.B)    { benchmark(b, drawLarge) }
func BenchmarkSmall(b *testing.B)    { benchmark(b, drawSmall) }
