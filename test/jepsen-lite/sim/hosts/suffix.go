package hosts

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"

	"github.com/leased-io/leased/trace"
)

// recording is the events of one process, from all of its files.
type recording struct {
	header trace.Event
	events []trace.Event
	ended  bool
}

// Suffix copies into dir what rotation could have left of a trace, and returns the copies. Each
// node's files begin at a random preamble. A client's begin at a random event, or are whole.
// Suffix returns no files if the trace has no such preamble.
//
// For some seeds, the files also end early, as those of a running cluster do, or clients lose
// events.
func Suffix(files []string, dir string, seed uint64) ([]string, error) {
	all, err := readRecordings(files)
	if err != nil {
		return nil, err
	}
	r := rand.New(rand.NewPCG(seed, 1))
	// Cuts near each other are the hard case, so they scatter around one point of the run.
	around, live := r.Float64()*0.8, r.IntN(4) == 0
	spread := []float64{0.01, 0.1, 0.4}[r.IntN(3)]
	lossy := seed%8 == 1
	var copies []string
	hasNode := false
	for i, rec := range all {
		point := func(p float64) int { return int(min(1, max(0, p)) * float64(len(rec.events))) }
		begin := point(around + spread*(2*r.Float64()-1))
		if rec.header.Role == trace.RoleNode {
			var ok bool
			begin, ok = rec.preambleNear(begin)
			if !ok {
				continue
			}
			hasNode = true
		} else if r.IntN(3) == 0 {
			begin = 0
		}
		if end := max(begin, point(0.9+0.1*r.Float64())); live {
			rec.dropFrom(end)
		}
		rec.dropBefore(begin)
		if !slices.ContainsFunc(all, rec.sharesClockWithNode) {
			rec.header.Wall = 0 // a simulated clock stops for minutes, so it cannot date events
		}
		if lossy && rec.header.Role != trace.RoleNode {
			rec.lose(r)
		}
		path := filepath.Join(dir, fmt.Sprintf("%s-%d.jsonl", rec.header.Recorder, i))
		if err := rec.write(path); err != nil {
			return nil, err
		}
		copies = append(copies, path)
	}
	if !hasNode {
		return nil, nil
	}
	return copies, nil
}

func (rec *recording) sharesClockWithNode(other *recording) bool {
	return other.header.Role == trace.RoleNode && other.header.Clock == rec.header.Clock
}

// preambleNear returns the last preamble at or before an event, or else the first one.
func (rec *recording) preambleNear(i int) (at int, ok bool) {
	for j := range rec.events {
		if rec.events[j].Kind == trace.KindPreamble && (j <= i || !ok) {
			at, ok = j, true
		}
	}
	return at, ok
}

// dropBefore leaves the events from i on, as the second file of a stream.
func (rec *recording) dropBefore(i int) {
	if i == 0 {
		return
	}
	at := rec.header.At
	for j := range rec.events[:i] {
		at = max(at, rec.events[j].At)
	}
	h := &rec.header
	h.At, h.Wall, h.Segment, rec.events = at, h.Wall+at-h.At, 2, rec.events[i:]
}

// dropFrom leaves the events before i, as in the file of a running process. The cut moves past the
// last entry that starts shadow mode: shadow admissions without that evidence are rightly unknown.
func (rec *recording) dropFrom(i int) {
	rec.ended = false
	var preamble uint64 // which repeats the modes under its own index
	inShadowEntry := false
	for j := range rec.events {
		if inShadowEntry { // The next entry's first event shows that the shadow entry is complete.
			i = max(i, j+1)
		}
		switch e := &rec.events[j]; {
		case e.Kind == trace.KindEntry:
			inShadowEntry = false
		case e.Kind == trace.KindPreamble:
			preamble = e.Index
		case e.Kind == trace.KindMode && e.OK && e.Index != preamble:
			inShadowEntry, i = true, max(i, j+1)
		}
	}
	rec.events = rec.events[:i]
}

// lose replaces a random run of events by a gap, as a full disk does.
func (rec *recording) lose(r *rand.Rand) {
	if len(rec.events) == 0 {
		return
	}
	from := r.IntN(len(rec.events))
	to := min(len(rec.events), from+1+r.IntN(1<<r.IntN(10)))
	gap := trace.Event{Kind: trace.KindGap, N: int64(to - from)}
	for i := range rec.events[:to] {
		gap.At = max(gap.At, rec.events[i].At)
	}
	rec.events = slices.Replace(rec.events, from, to, gap)
}

func (rec *recording) write(path string) error {
	lines := slices.Concat([]trace.Event{rec.header}, rec.events)
	if rec.ended {
		lines = append(lines, trace.Event{Kind: trace.KindEnd, At: lines[len(lines)-1].At})
	}
	var data []byte
	for i := range lines {
		line, err := json.Marshal(&lines[i])
		if err != nil {
			return err
		}
		data = append(append(data, line...), '\n')
	}
	return os.WriteFile(path, data, 0o600)
}

// readRecordings reads files, among which those of one stream are in order.
func readRecordings(files []string) ([]*recording, error) {
	var all []*recording
	byStream := map[string]*recording{}
	for _, file := range files {
		r, err := trace.Open(file)
		if err != nil {
			return nil, err
		}
		rec := byStream[r.Header().Stream]
		if rec == nil || rec.header.Stream == "" {
			rec = &recording{header: r.Header()}
			all, byStream[rec.header.Stream] = append(all, rec), rec
		}
		e, err := r.Next()
		for ; err == nil; e, err = r.Next() {
			rec.events = append(rec.events, e)
		}
		rec.ended = r.Complete()
		if err := errors.Join(ignoreEOF(err), r.Close()); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func ignoreEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
