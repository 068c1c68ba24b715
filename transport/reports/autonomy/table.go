// Package autonomy tells the leader how long each regional limiter could serve without the cluster.
//
// Each client's Reporter sends that time to the leader's Table, which counts it down until the next
// report. This is soft state: it affects no decision, is not in the Raft log, and is rebuilt at a
// new leader by the periodic reports.
//
// The Go API of this package may change in any release.
package autonomy

import (
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

const (
	// MaxReports bounds the reports of one process.
	MaxReports = 1024
	// maxEntries bounds the reports in a Table.
	maxEntries = 16 * MaxReports
	// retention keeps a report well beyond the longest autonomy, so that operators see it at 0.
	retention = 2 * budget.MaxRegionalLease
)

// Report says how long the limiter of a session could serve alone.
type Report struct {
	Session  lease.SessionID
	Autonomy time.Duration
}

// Source identifies a Reporter. A process has one for each of its clients.
type Source struct{ Process, Reporter uint64 }

// Entry is a Report whose Autonomy has been counted down by its Age.
type Entry struct {
	Report
	Source Source
	Age    time.Duration
}

// Table has the latest reports of each source. The zero Table is empty. It is safe for concurrent
// use.
type Table struct {
	mu         sync.Mutex
	sources    map[Source]batch // none is empty
	perProcess map[uint64]int   // counts the reports
	total      int
	swept      time.Time
}

type batch struct {
	received time.Time
	reports  []Report
}

// Put replaces all reports of a source. If they exceed a bound, it drops the last ones.
func (t *Table) Put(from Source, reports []Report) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	t.sweepLocked(now)
	t.deleteLocked(from)
	n := min(len(reports), MaxReports-t.perProcess[from.Process], maxEntries-t.total)
	if n == 0 {
		return
	}
	if t.sources == nil {
		t.sources, t.perProcess = map[Source]batch{}, map[uint64]int{}
	}
	t.sources[from] = batch{now, append([]Report(nil), reports[:n]...)}
	t.perProcess[from.Process] += n
	t.total += n
}

// Entries returns all reports, in no particular order. Their sessions may have ended.
func (t *Table) Entries() []Entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	t.sweepLocked(now)
	entries := make([]Entry, 0, t.total)
	for source, b := range t.sources {
		age := now.Sub(b.received)
		for _, r := range b.reports {
			r.Autonomy = max(0, r.Autonomy-age)
			entries = append(entries, Entry{r, source, age})
		}
	}
	return entries
}

// sweepLocked deletes the expired reports, at most once per Interval.
func (t *Table) sweepLocked(now time.Time) {
	if now.Sub(t.swept) < Interval {
		return
	}
	t.swept = now
	for source, b := range t.sources {
		if now.Sub(b.received) >= retention {
			t.deleteLocked(source)
		}
	}
}

func (t *Table) deleteLocked(source Source) {
	n := len(t.sources[source].reports)
	if n == 0 {
		return
	}
	delete(t.sources, source)
	t.total -= n
	if t.perProcess[source.Process] -= n; t.perProcess[source.Process] == 0 {
		delete(t.perProcess, source.Process)
	}
}
