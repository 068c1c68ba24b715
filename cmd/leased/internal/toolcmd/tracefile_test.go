package toolcmd

import (
	"bytes"
	"encoding/json"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/trace"
)

// traceFile is one file of a trace. Its first event is the header.
type traceFile struct {
	name   string
	events []*trace.Event
}

// traceRun is the editable trace of a run, or of some of its files.
type traceRun []*traceFile

// readRun reads the files and directories of one run, without the reader under test.
func readRun(t *testing.T, paths ...string) (run traceRun) {
	t.Helper()
	files, err := traceFiles(paths)
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range files {
		f := &traceFile{name: filepath.Base(path)}
		for line := range bytes.Lines(clitest.ReadFiles(t, path)) {
			e := new(trace.Event)
			if err := json.Unmarshal(line, e); err != nil {
				t.Fatalf("%s:%d: %v", path, len(f.events)+1, err)
			}
			f.events = append(f.events, e)
		}
		run = append(run, f)
	}
	return run
}

// write writes the files into a new directory, and returns it.
func (r traceRun) write(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for _, f := range r {
		clitest.WriteFile(t, filepath.Join(dir, f.name), f.bytes(t))
	}
	return dir
}

func (f *traceFile) bytes(t *testing.T) []byte {
	t.Helper()
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	for _, e := range f.events {
		if err := encoder.Encode(e); err != nil {
			t.Fatal(err)
		}
	}
	return b.Bytes()
}

func (r traceRun) clone() (c traceRun) {
	for _, f := range r {
		g := &traceFile{name: f.name}
		for _, e := range f.events {
			g.events = append(g.events, new(*e))
		}
		c = append(c, g)
	}
	return c
}

func (r traceRun) nodes() traceRun   { return r.withRole(trace.RoleNode) }
func (r traceRun) clients() traceRun { return r.withRole(trace.RoleFleet) }

func (r traceRun) withRole(role string) traceRun {
	return slices.DeleteFunc(slices.Clone(r),
		func(f *traceFile) bool { return f.events[0].Role != role })
}

// filter selects events.
type filter func(*trace.Event) bool

func ofKind(kinds ...trace.Kind) filter {
	return func(e *trace.Event) bool { return slices.Contains(kinds, e.Kind) }
}

// ofLease selects the events of a lease that have one of the kinds.
func ofLease(lease uint64, kinds ...trace.Kind) filter {
	return func(e *trace.Event) bool { return e.Lease == lease && slices.Contains(kinds, e.Kind) }
}

// sameAs selects the copies of a log event in the files of all nodes.
func sameAs(e trace.Event) filter {
	return func(other *trace.Event) bool {
		copied := *other
		copied.At = e.At
		return copied == e
	}
}

// all returns the selected events of each file in turn.
func (r traceRun) all(selects filter) (events []*trace.Event) {
	for _, f := range r {
		for _, e := range f.events {
			if selects(e) {
				events = append(events, e)
			}
		}
	}
	return events
}

// first and last panic if no event is selected, so that no edit silently changes nothing.
func (r traceRun) first(selects filter) *trace.Event { return r.all(selects)[0] }

func (r traceRun) last(selects filter) *trace.Event {
	events := r.all(selects)
	return events[len(events)-1]
}

func (r traceRun) edit(selects filter, change func(*trace.Event)) {
	for _, e := range r.all(selects) {
		change(e)
	}
}

func (r traceRun) remove(selects filter) {
	for _, f := range r {
		f.events = slices.DeleteFunc(f.events, selects)
	}
}

// insertAfter adds events after the last selected event of each file, and at its time.
func (r traceRun) insertAfter(selects filter, events ...trace.Event) {
	for _, f := range r {
		anchor := traceRun{f}.last(selects)
		f.insert(slices.Index(f.events, anchor)+1, anchor.At, events)
	}
}

// insertAtEnd adds events before the end line of each file, and at its time.
func (r traceRun) insertAtEnd(events ...trace.Event) {
	for _, f := range r {
		end := len(f.events) - 1
		f.insert(end, f.events[end].At, events)
	}
}

func (f *traceFile) insert(index int, at int64, events []trace.Event) {
	for i, e := range events {
		e.At = at
		if e.Count > 0 { // it sums up admissions
			e.First, e.Last = at, at
		}
		f.events = slices.Insert(f.events, index+i, &e)
	}
}

// convertClock converts every clock reading of the files.
func (r traceRun) convertClock(convert func(int64) int64) {
	for _, f := range r {
		for _, e := range f.events {
			for _, reading := range []*int64{&e.At, &e.First, &e.Last} {
				if *reading != 0 {
					*reading = convert(*reading)
				}
			}
		}
	}
}

// separateClocks gives each file a clock of its own, hours apart from the others.
func (r traceRun) separateClocks() {
	for i, f := range r {
		f.events[0].Clock = f.name
		traceRun{f}.convertClock(func(at int64) int64 { return at + int64(i)*int64(5*time.Hour) })
	}
}
