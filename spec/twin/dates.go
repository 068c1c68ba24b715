package twin

import (
	"cmp"
	"errors"
	"slices"

	"github.com/leased-io/leased/trace"
)

// A node that restarts or catches up applies old entries, and records them at the present time. So
// a wall clock reading is only an upper bound for the date of an entry. Cluster time tightens it:
// it runs no faster than real time, so an entry is older than a later checkpoint by at least the
// cluster time between them.

// logPosition is where in the log a node's file begins.
type logPosition struct {
	// known says that the file begins with the checkpoint of entry index, which has the cluster time
	// t, or with the cluster's first entry. restored says that the checkpoint is of a snapshot.
	known, restored bool
	index           uint64
	t               int64
	cluster         string // empty if the file does not say
}

// maxStartEntries is how many entries of a new cluster are searched for its id.
const maxStartEntries = 256

// scanFile passes the events of a file to visit until it returns false. A file that cannot be
// parsed is left to the check, which may find a violation first.
func scanFile(path string, visit func(*trace.Event) bool) error {
	r, err := trace.Open(path)
	if err != nil {
		return explainDeleted(err)
	}
	for e := new(trace.Event); r.Read(e) == nil; {
		if !visit(e) {
			break
		}
	}
	return r.Close()
}

// readPosition reads the first lines of a node's file.
func readPosition(f *traceFile) error {
	p, fromFirstEntry, entries := &f.position, f.header.Segment <= 1, 0
	return scanFile(f.path, func(e *trace.Event) bool {
		inCheckpoint := p.index > 0
		switch e.Kind {
		case trace.KindRestore, trace.KindGap:
			fromFirstEntry, p.restored = false, e.Kind == trace.KindRestore
		case trace.KindCluster:
			p.cluster = e.Hash
		case trace.KindEntry:
			p.known = p.known || fromFirstEntry
			entries++
			return p.cluster == "" && entries < maxStartEntries
		case trace.KindCheckpoint:
			if entries > 0 {
				return false
			}
			p.known, p.index, p.t = true, e.Index, e.T
		}
		return !inCheckpoint // the cluster's id is a checkpoint's second event
	})
}

// canStartAt reports whether a check can begin with a file: its checkpoint, if any, is complete.
func canStartAt(f *traceFile) (bool, error) {
	if !f.position.known || f.position.index == 0 {
		return f.position.known, nil
	}
	complete := false
	err := scanFile(f.path, func(e *trace.Event) bool {
		complete = e.Kind == trace.KindCheckpointEnd
		return !complete && e.Kind != trace.KindEntry
	})
	return complete, err
}

// logDates has an anchor for each dated file of one cluster, by index.
type logDates []dateAnchor

// dateAnchor says that an entry up to index is no later than its cluster time plus offset.
type dateAnchor struct {
	index  uint64
	offset int64
}

// date returns the date of the entry or checkpoint with an index and a cluster time, which a node
// recorded at wall. Both wall and the result are 0 if they are unknown.
func (d logDates) date(index uint64, t, wall int64) int64 {
	i, _ := slices.BinarySearchFunc(d, index, func(a dateAnchor, index uint64) int {
		return cmp.Compare(a.index, index)
	})
	if i == len(d) {
		return wall
	}
	return earlier(wall, t+d[i].offset)
}

// earlier returns the earlier of two wall clock readings, of which 0 is unknown.
func earlier(a, b int64) int64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// dateFiles sets the position and date of the nodes' files, and returns each cluster's dates.
func dateFiles(streams []fileStream) (map[string]logDates, error) {
	var dated []*traceFile
	var errs []error
	for _, s := range streams {
		for i := range s {
			f := &s[i]
			if f.date = f.header.Wall; s.isOfNode() {
				errs = append(errs, readPosition(f))
			}
			if f.position.known && f.date != 0 {
				dated = append(dated, f)
			}
		}
	}
	slices.SortFunc(dated, func(a, b *traceFile) int {
		return cmp.Compare(b.position.index, a.position.index)
	})
	byCluster := make(map[string]logDates)
	for _, f := range dated {
		p := &f.position
		anchor, later := dateAnchor{p.index, f.date - p.t}, byCluster[p.cluster]
		if len(later) > 0 {
			anchor.offset = min(anchor.offset, later[len(later)-1].offset)
		}
		byCluster[p.cluster] = append(later, anchor)
	}
	for _, d := range byCluster {
		slices.Reverse(d)
	}
	for _, f := range dated {
		f.date = byCluster[f.position.cluster].date(f.position.index, f.position.t, f.date)
	}
	return byCluster, errors.Join(errs...)
}

// dateOfNext returns the date of the entry that is next in r, or 0 if that is unknown.
func (c *checker) dateOfNext(r *replica) int64 {
	index, wall := r.index(), int64(0)
	for _, other := range c.replicas {
		if other.has(index) {
			wall = earlier(wall, other.wallAt(other.group.entry.Event.At))
		}
	}
	return c.period.dates.date(index, r.group.entry.Event.T, wall)
}
