package metrics

import (
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/internal/overview"
)

// latest is how many synced writes a node remembers.
const latest = 100

// disk remembers how long the latest synced writes took.
type disk struct {
	mu   sync.Mutex
	took [latest]time.Duration
	n    int // writes so far
}

func (d *disk) wrote(took time.Duration) {
	d.mu.Lock()
	d.took[d.n%latest] = took
	d.n++
	d.mu.Unlock()
}

// Disk says how long the latest synced writes took.
func (m *Metrics) Disk() overview.Disk {
	m.disk.mu.Lock()
	took := slices.Clone(m.disk.took[:min(m.disk.n, latest)])
	m.disk.mu.Unlock()
	if len(took) == 0 {
		return overview.Disk{}
	}
	slices.Sort(took)
	ms := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
	return overview.Disk{Writes: len(took), MedianMS: ms(took[len(took)/2]),
		WorstMS: ms(took[len(took)-1])}
}
