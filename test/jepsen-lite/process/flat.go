//go:build linux

package process

import (
	"cmp"
	"slices"
	"time"
)

const (
	// judgedFrom is how long a process must have lived for its levels to be judged.
	judgedFrom = 10 * time.Minute
	// fewest is how many samples a quarter of that has at least.
	fewest = 10
	// clusterWarmUp is how long the state of a new cluster grows under a steady load.
	clusterWarmUp = 12 * time.Minute
)

// allowed is by how much a level may rise that does not grow: by a share of what it was, or by an
// amount if that is more. A process that leaks a few of something in every turn exceeds it. Each
// connection that was opened on demand meanwhile adds its buffers and goroutines.
var allowed = map[string]struct{ share, amount, perConnection float64 }{
	memoryOf:     {0.10, 6 << 20, 512 << 10},
	heapOf:       {0.10, 1 << 20, 256 << 10},
	goroutinesOf: {0, 10, 4},
	filesOf:      {0, 2, 0},
	diskOf:       {0.10, 8 << 20, 0},
}

// rise is how a level went in the life of a process: its typical value in the second quarter,
// when all is warm, and in the last one.
type rise struct {
	level
	lived    time.Duration
	fromAt   int64 // the start of the second quarter
	from, to float64
	judged   bool // it lived long enough
	// opened is how many more connections the process had in the last quarter.
	opened float64
}

func riseOf(of level, samples []sample) rise {
	n := len(samples)
	r := rise{level: of, lived: time.Duration(samples[n-1].at - samples[0].at)}
	r.from, r.to = typical(of.what, samples[n/4:max(n/2, n/4+1)]), typical(of.what, samples[n*3/4:])
	r.fromAt = samples[n/4].at
	r.judged = r.lived >= judgedFrom && n/4 >= fewest && of.what != connectionsOf
	return r
}

// grows reports whether the level rose by more than is allowed.
func (r rise) grows() bool {
	may := allowed[r.what]
	return r.judged && r.to-r.from > max(may.share*r.from, may.amount)+r.opened*may.perConnection
}

// typical is a value that peaks do not move, while a leak lifts every sample: the median, or for
// the heap the lowest decile. About half of a node's heap samples are almost 1 MiB above the
// others, so their median jumps between the two.
func typical(what string, of []sample) float64 {
	sorted := slices.SortedFunc(slices.Values(of), func(a, b sample) int {
		return cmp.Compare(a.n, b.n)
	})
	if what == heapOf {
		return sorted[len(sorted)/10].n
	}
	return sorted[len(sorted)/2].n
}

// rises are those of all levels, by process.
func (l *levels) rises() (all []rise) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for of, samples := range l.series {
		r, connections := riseOf(of, samples), level{of.process, connectionsOf}
		if samples := l.series[connections]; len(samples) > 0 {
			c := riseOf(connections, samples)
			r.opened = max(c.to-c.from, 0)
		}
		all = append(all, r)
	}
	slices.SortFunc(all, func(a, b rise) int {
		return cmp.Or(cmp.Compare(a.process, b.process), cmp.Compare(a.what, b.what))
	})
	return all
}
