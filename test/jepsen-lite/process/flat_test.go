//go:build linux

package process

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// TestGrows plants leaks of a few of something in each turn among noise, and looks for growth where
// there is only noise: a warm-up, peaks, and levels that go up and down.
func TestGrows(t *testing.T) {
	const life = 20 * time.Minute // of a node in a soak of an hour
	for _, test := range []struct {
		name, what string
		is, noise  float64
		leaks      float64 // in each turn
		warms      float64 // in the first quarter
		lives      time.Duration
		want       bool
	}{
		{"goroutines leak", goroutinesOf, 90, 8, 2, 0, life, true},
		{"goroutines are busy", goroutinesOf, 90, 30, 0, 40, life, false},
		{"descriptors leak", filesOf, 35, 2, 0.25, 0, life, true},
		{"descriptors come and go", filesOf, 35, 4, 0, 0, life, false},
		{"the heap leaks", heapOf, 5 << 20, 1 << 20, 200 << 10, 0, life, true},
		{"the heap is warm after a while", heapOf, 5 << 20, 1 << 20, 0, 3 << 20, life, false},
		{"memory leaks", memoryOf, 40 << 20, 2 << 20, 1 << 20, 0, life, true},
		{"memory is flat", memoryOf, 40 << 20, 4 << 20, 0, 8 << 20, life, false},
		{"the disk fills", diskOf, 30 << 20, 0, 1 << 20, 0, life, true},
		{"too short to tell", goroutinesOf, 90, 0, 10, 0, judgedFrom / 2, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			for seed := range uint64(100) {
				rng := rand.New(rand.NewPCG(seed, 0xf1a7))
				var samples []sample
				for at := time.Duration(0); at <= test.lives; at += sampleEvery {
					turns := float64(at / (mostApart + spreads))
					warm := min(1, 4*float64(at)/float64(test.lives))
					samples = append(samples, sample{int64(at),
						test.is + test.leaks*turns + test.warms*warm + test.noise*rng.Float64()})
				}
				r := riseOf(level{"n1-1", test.what}, samples)
				if r.grows() != test.want {
					t.Fatalf("seed %d: from %f to %f, grows: %t, want %t", seed, r.from, r.to,
						r.grows(), test.want)
				}
			}
		})
	}
}

// TestStepsAreNoLeaks: what connections and a heap with two levels explain is no growth, and a leak
// beside them still is.
func TestStepsAreNoLeaks(t *testing.T) {
	const samples = 120
	for _, test := range []struct {
		name, what string
		opened     float64 // connections, in the second half
		is         func(i int) float64
		want       bool
	}{
		{"six clients connect", goroutinesOf, 6, func(i int) float64 { return step(i, 80, 20) }, false},
		{"no client connects", goroutinesOf, 0, func(i int) float64 { return step(i, 80, 20) }, true},
		{"goroutines leak too", goroutinesOf, 6,
			func(i int) float64 { return step(i, 80, 20) + float64(i)/2 }, true},
		{"descriptors leak too", filesOf, 6, func(i int) float64 { return step(i, 17, 3) }, true},
		{"the heap is more often high", heapOf, 0, twoLevels, false},
		{"the heap leaks too", heapOf, 0,
			func(i int) float64 { return twoLevels(i) + float64(i<<15) }, true},
	} {
		l := levels{series: map[level][]sample{}}
		of, connections := level{"n1-1", test.what}, level{"n1-1", connectionsOf}
		for i := range samples {
			at := int64(i) * int64(sampleEvery)
			l.series[of] = append(l.series[of], sample{at, test.is(i)})
			l.series[connections] = append(l.series[connections], sample{at, step(i, 8, test.opened)})
		}
		if got := slices.ContainsFunc(l.rises(), rise.grows); got != test.want {
			t.Errorf("%s: grows: %t, want %t", test.name, got, test.want)
		}
	}
}

// step is a level that rises once, at sample 60.
func step(i int, from, by float64) float64 { return from + by*float64(i/60) }

// twoLevels is a heap that is high in two of five samples, and from sample 60 on in three.
func twoLevels(i int) float64 {
	if i%5 < 2+i/60 {
		return 4.8 * (1 << 20)
	}
	return 3.7 * (1 << 20)
}
