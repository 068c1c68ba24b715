//go:build unix

package gateway_test

import (
	"testing"

	"github.com/leased-io/leased/test/cputime"
)

// BenchmarkOpenStreams has many callers read streams of 50 events a second through a plain reverse
// proxy or the gateway. It reports how many such streams one core carries.
func BenchmarkOpenStreams(b *testing.B) {
	load := startLoader(b)
	forEachWay(b, load.upstream, func(b *testing.B, way way) {
		load.round(b, way) // opens the connections
		rounds, before := 0, cputime.Used()
		for b.Loop() {
			load.round(b, way)
			rounds++
		}
		streams := float64(rounds) * openStreams * streamEvents * streamPause.Seconds()
		b.ReportMetric(streams/(cputime.Used()-before).Seconds(), "streams/core")
	})
}
