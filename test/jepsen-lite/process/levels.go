//go:build linux

package process

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"runtime/metrics"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Levels are what a process takes of its machine.
type Levels struct {
	Memory     float64 // resident, in bytes
	Heap       float64 // what lives on it after a collection, in bytes, 2 MB at least
	Goroutines float64
	// Connections are those that it may have by design, and Files all other open descriptors.
	Connections, Files float64
}

// OwnLevels are those of the calling process.
func OwnLevels() (l Levels, err error) {
	goal := []metrics.Sample{{Name: "/gc/heap/goal:bytes"}}
	metrics.Read(goal)
	l.Heap, l.Goroutines = float64(goal[0].Value.Uint64())/2, float64(runtime.NumGoroutine())
	if l.Connections, l.Files, err = countDescriptors(os.Getpid(), nil); err != nil {
		return l, err
	}
	status, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return l, err
	}
	pages, err := strconv.ParseFloat(strings.Fields(string(status))[1], 64)
	l.Memory = pages * float64(os.Getpagesize())
	return l, err
}

// The kinds of levels.
const (
	memoryOf     = "memory"
	heapOf       = "heap"
	goroutinesOf = "goroutines"
	filesOf      = "descriptors"
	diskOf       = "disk"
	// connectionsOf is bounded by definition, and not judged: see countDescriptors.
	connectionsOf = "connections"
)

const (
	// scrapeEvery is how often a node's metrics and its page's data are asked for.
	scrapeEvery = 5 * time.Second
	// sampleEvery is how often a process's levels are noted.
	sampleEvery = 10 * time.Second
	// scrapeTimeout bounds one answer.
	scrapeTimeout = 5 * time.Second
)

// levels have what was measured of all processes, while a soak goes on.
type levels struct {
	mu     sync.Mutex
	series map[level][]sample
}

// level is one thing of one life of a process.
type level struct{ process, what string }

type sample struct {
	at int64 // on the trace's clock
	n  float64
}

func (l *levels) add(process, what string, n float64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.series == nil {
		l.series = map[level][]sample{}
	}
	of := level{process, what}
	l.series[of] = append(l.series[of], sample{now(), n})
}

func (l *levels) addAll(process string, is Levels) {
	l.add(process, memoryOf, is.Memory)
	l.add(process, heapOf, is.Heap)
	l.add(process, goroutinesOf, is.Goroutines)
	l.add(process, filesOf, is.Files)
	l.add(process, connectionsOf, is.Connections)
}

// scrape asks a node for its metrics as Prometheus does, and for its page's data, until ctx ends.
func (l *levels) scrape(ctx context.Context, m *member, raftPorts []int, web *http.Transport) {
	prometheus := &http.Client{Timeout: scrapeTimeout, Transport: web}
	defer prometheus.CloseIdleConnections()
	tick := time.NewTicker(scrapeEvery)
	defer tick.Stop()
	life, started, sampled := 0, 0.0, time.Time{}
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		is, err := values(ctx, prometheus, "http://"+m.http()+"/metrics")
		if err == nil {
			_, err = values(ctx, prometheus, "https://"+m.http()+"/overview.json?find=")
		}
		if err != nil || time.Since(sampled) < sampleEvery-scrapeEvery/2 {
			continue // a node may be down
		}
		if at := is["process_start_time_seconds"]; at != started {
			life, started = life+1, at
		}
		sampled = time.Now()
		role := ""
		if is["leased_leader"] > 0 {
			role = " leads" // which takes more
		}
		levels, err := scrapedLevels(is, int(m.pid.Load()), raftPorts)
		if err != nil {
			continue // it has just ended
		}
		l.addAll(fmt.Sprintf("%s-%d%s", m.id, life, role), levels)
		l.add(m.id+role, heapOf, levels.Heap) // a restart keeps the replicated state
		l.add(m.id+role, connectionsOf, levels.Connections)
		if n, err := sizeOf(m.script.DataDir); err == nil {
			l.add(m.id, diskOf, n)
		}
	}
}

// scrapeService samples the levels of an agent or a gateway until ctx ends.
func (l *levels) scrapeService(ctx context.Context, p *service) {
	prometheus := &http.Client{Timeout: scrapeTimeout, Transport: &http.Transport{}}
	defer prometheus.CloseIdleConnections()
	for ; ctx.Err() == nil; pause(ctx, sampleEvery) {
		series, err := values(ctx, prometheus, p.metricsURL+"/metrics")
		if err != nil {
			continue // its callers report a process that does not respond
		}
		if levels, err := scrapedLevels(series, p.proc.cmd.Process.Pid, nil); err == nil {
			l.addAll(p.proc.name, levels)
		}
	}
}

// scrapedLevels returns the levels of a process that exports these series.
func scrapedLevels(series map[string]float64, pid int, raftPorts []int) (l Levels, err error) {
	l.Memory, l.Goroutines = series["process_resident_memory_bytes"], series["go_goroutines"]
	// The collector's goal is the live heap plus GOGC percent, which leased adapts as it runs.
	l.Heap = series["go_memstats_next_gc_bytes"] / (1 + series["go_gc_gogc_percent"]/100)
	l.Connections, l.Files, err = countDescriptors(pid, raftPorts)
	return l, err
}

// values returns the series without labels that are at an address.
func values(ctx context.Context, c *http.Client, url string) (map[string]float64, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	resp, err := c.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	found := map[string]float64{}
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		name, value, _ := strings.Cut(lines.Text(), " ")
		if n, err := strconv.ParseFloat(value, 64); err == nil {
			found[name] = n
		}
	}
	_, _ = io.Copy(io.Discard, resp.Body) // after a line that is too long
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("process: %s: %s", url, resp.Status)
	}
	return found, nil
}

// sizeOf is what a directory's files take of the disk.
func sizeOf(dir string) (n float64, err error) {
	err = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // it was removed just now
		}
		if err != nil || e.IsDir() {
			return err
		}
		if info, err := e.Info(); err == nil {
			n += float64(info.Size())
		}
		return nil
	})
	return n, err
}
