package twin

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/leased-io/leased/trace"
)

// source is one trace file, opened and past its header.
type source interface {
	Name() string
	Header() trace.Event
	// Read reads the next event, or returns io.EOF or an error that names file and line.
	Read(*trace.Event) error
	Line() int
	Complete() bool
	Continues() bool
	Torn() bool
	Close() error
}

var _ source = (*trace.Reader)(nil)

// input is a source with what both kinds of recorders have in common.
type input struct {
	source
	feed   feed // its events
	header trace.Event
	clock  int      // index into model.clocks
	last   int64    // the instant of the event read last, or of the header
	back   *Located // the first event before whose instant its clock had read a later one
	// gap: events were lost. eof: everything was read. ended: with the end line, so that nothing is
	// missing at the end.
	gap, eof, ended bool
	// lostSince and lostUntil are readings between which all lost events were, if there is a gap.
	lostSince, lostUntil int64
	// skipped says that the rest was not read, because it follows a gap after the period.
	skipped bool
	// late says that the recorder's earlier events are missing. They precede the reading began.
	late  bool
	began int64
	// name is the file of the event read last, and latest the highest reading so far.
	name   string
	latest int64

	leads     []*leadership // of a node: the latest maxTerms
	moreLeads bool          // there were others before
}

// Name returns the file that is being read. The source's own name belongs to the reading goroutine.
func (in *input) Name() string { return in.name }

// wallAt converts a reading of the recorder's clock to its wall clock, or to 0 if that is unknown.
func (in *input) wallAt(reading int64) int64 {
	if in.header.Wall == 0 {
		return 0
	}
	return in.header.Wall + reading - in.header.At
}

// tellsAll reports whether what is not in the file so far did not happen. A process that died may
// have done what its file no longer tells.
func (in *input) tellsAll() bool { return !in.gap && (!in.eof || in.ended) }

// ticks notes the first event of a file that goes back behind an instant: a recorder's clock does
// not (Tick). A node's file shows it, since the clock is read under the lock that orders the
// lines. A process's file shows it of each session: several may be recorded at a time, but a
// holder goes by the furthest that its clock was ever read.
func (in *input) ticks(from int64, at *Located) {
	if in.back == nil && at.Event.At < from {
		in.back = copyOf(at)
	}
}

// next reads an event, counts it, and tells of gaps. At the end it sets eof and returns nil. The
// event is good until the next one is read.
func (in *input) next(c *checker) (*Located, error) {
	if in.eof {
		return nil, nil
	}
	at, err := in.feed.next()
	if errors.Is(err, io.EOF) {
		in.eof, in.ended = true, in.Complete()
		if in.Torn() {
			c.report.note("%s ends in a torn line: its process is still running or has crashed",
				in.Name())
		}
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	c.kinds[at.Event.Kind]++
	c.countProgress()
	if in.header.Role == trace.RoleNode {
		in.ticks(in.last, at)
	}
	before := in.latest
	in.name, in.last, in.latest = at.File, at.Event.At, max(in.latest, at.Event.At)
	if at.Event.Kind != trace.KindGap {
		return at, nil
	}
	drifted := (before - in.header.At) / million * 2 * c.report.DriftPPM
	if in.header.Role != trace.RoleNode && in.wallAt(before)-drifted > c.period.end {
		in.eof, in.skipped = true, true
		return nil, nil
	}
	if !in.gap {
		in.lostSince = before
	}
	in.gap, in.lostUntil = true, in.latest
	if c.countsGap(in, before, in.latest) {
		c.reportGap(at.place(), at.Event.N)
	}
	return at, nil
}

func (c *checker) reportGap(place string, lost int64) {
	c.report.Gaps++
	c.report.Lost += lost
	c.report.unknown("%s: %s lost", place, countWere(lost, "event"))
}

// admit takes a file into the check, by its header. The files of one check are of one run.
func (c *checker) admit(s source, f feed) error {
	h := s.Header()
	refuse := func(format string, args ...any) error {
		return &trace.FormatError{File: s.Name(), Line: 1, Reason: fmt.Sprintf(format, args...)}
	}
	r := c.report
	if r.Files == 0 {
		r.Run = h.Run
	}
	if h.Run != r.Run {
		return refuse("run %q; the files before are of run %q, and runs do not mix: pass only the "+
			"files of one run, and record each run in its own directory", h.Run, r.Run)
	}
	r.Files++
	in := input{source: s, feed: f, header: h, name: s.Name(), last: h.At, latest: h.At, began: h.At,
		late: h.Segment > 1, clock: slices.Index(c.clocks, h.Clock)}
	if in.clock < 0 {
		c.clocks, in.clock = append(c.clocks, h.Clock), len(c.clocks)
	}
	appendOnce := func(list []string) []string {
		if slices.Contains(list, h.Recorder) {
			return list
		}
		return append(list, h.Recorder)
	}
	switch h.Role {
	case trace.RoleNode:
		// The missing files may end with a restore, whose checkpoint begins this one.
		c.replicas = append(c.replicas, &replica{input: in, hole: in.late, restored: in.late})
		r.Nodes = appendOnce(r.Nodes)
		r.DriftPPM = max(r.DriftPPM, h.DriftPPM)
	case trace.RoleFleet:
		c.processes = append(c.processes, &process{input: in, uses: make(map[uint64]*priorUse)})
		r.Fleet = appendOnce(r.Fleet)
		if h.N > 0 && h.Wall > c.period.wall { // the files before this one could not be written
			c.reportGap(s.Name()+":1", h.N)
		}
	default:
		return refuse("role %q; it must be node or fleet", h.Role)
	}
	return nil
}
