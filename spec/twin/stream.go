package twin

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/leased-io/leased/trace"
)

// stream reads the files of one process.
type stream struct {
	*trace.Reader
	in    *input
	files []*file // from the current one on

	event  trace.Event
	where  position // of event
	latest int64    // the latest reading before event
	done   bool
	err    error

	observe  func(header, e *trace.Event)
	counters *counters
	reported int64 // the bytes that input.read includes
}

// counters sum up the streams of one reader.
type counters struct{ events, gaps, lost int64 }

// progressEvery is the number of events between two reports of progress.
const progressEvery = 1 << 12

// maxQuantity bounds the amounts and durations of a trace, so that their sums do not overflow. It
// is far above what the product allows.
const maxQuantity = 1 << 60

func (c *checker) open(files []*file, counters *counters) (*stream, error) {
	paths := make([]string, len(files))
	for i, f := range files {
		paths[i] = f.path
	}
	r, err := trace.OpenStream(paths)
	if err != nil {
		return nil, err
	}
	s := &stream{Reader: r, in: c.input, files: files, observe: c.opts.Observe, counters: counters}
	s.event.At = files[0].header.At
	return s, nil
}

func (s *stream) file() *file { return s.files[0] }

// next reads an event, and reports whether there was one. An error ends the stream.
func (s *stream) next() bool {
	if s.done {
		return false
	}
	e := &s.event
	s.latest = max(s.latest, e.At)
	err := s.Read(e)
	for len(s.files) > 1 && s.Name() != s.file().path {
		s.files = s.files[1:]
	}
	s.where = s.file().id + position(s.Line())
	switch ofNode := s.file().header.Role == trace.RoleNode; {
	case err != nil:
		s.stop(err)
	case !inRange(e):
		s.malformed("the %s event has a number that is out of range", e.Kind)
	case ofNode && isClientEvent(e.Kind):
		s.malformed("the %s event does not belong in a node's file", e.Kind)
	case !ofNode && !isClientEvent(e.Kind) && e.Kind != trace.KindGap:
		s.malformed("the %s event does not belong in a client trace", e.Kind)
	}
	if s.done {
		return false
	}
	if e.Kind == trace.KindGap {
		s.counters.gaps, s.counters.lost = s.counters.gaps+1, s.counters.lost+e.N
	}
	if s.observe != nil {
		s.observe(&s.file().header, e)
	}
	s.count()
	return true
}

func (s *stream) malformed(format string, args ...any) {
	s.stop(&trace.FormatError{File: s.Name(), Line: s.Line(), Reason: fmt.Sprintf(format, args...)})
}

func isClientEvent(kind trace.Kind) bool {
	switch kind {
	case trace.KindSend, trace.KindDenied, trace.KindAccept, trace.KindDrop, trace.KindAdmit,
		trace.KindRefund, trace.KindOwe, trace.KindRepay, trace.KindGiveUp, trace.KindRelease,
		trace.KindExpire, trace.KindFailOpen, trace.KindShadow, trace.KindBatchSend,
		trace.KindBatchAdmit, trace.KindBatchGiveUp, trace.KindPartsAccept, trace.KindPartsRelease,
		trace.KindPartsAdmit, trace.KindPartsRefund:
		return true
	}
	return false
}

// inRange checks the numbers that the checks compute with. A node also records what it has refused,
// and there a client may have sent any number.
func inRange(e *trace.Event) bool {
	switch e.Kind {
	case trace.KindDeny, trace.KindReject, trace.KindSettle, trace.KindSession:
		return true
	case trace.KindReturn, trace.KindSpent:
		if !e.OK {
			return true
		}
	}
	amounts := e.Amount | e.N | e.Kept | e.Burst | e.Own | e.Cap | e.Rate | e.Gift | e.Used
	durations := e.Per | e.Elapsed | max(e.TTL, -e.TTL) | max(e.Life, -e.Life)
	return uint64(amounts)|uint64(durations)/2 < maxQuantity && e.Lease < shareBit
}

// skipRepeat skips the next line, if it repeats another replica's.
func (s *stream) skipRepeat(text []byte) bool {
	if s.done || !s.SkipRepeat(text) {
		return false
	}
	s.count()
	return true
}

func (s *stream) count() {
	s.counters.events++
	if s.counters.events%progressEvery == 0 {
		s.reportProgress()
	}
}

func (s *stream) reportProgress() {
	if s.in.progress == nil {
		return
	}
	read, _ := s.Progress()
	s.in.mu.Lock()
	defer s.in.mu.Unlock()
	s.in.read += read - s.reported
	s.reported = read
	s.in.progress(s.in.read, s.in.total)
}

// stop ends the stream, with io.EOF if it is at its end or the rest is not needed.
func (s *stream) stop(err error) {
	s.done, s.event = true, trace.Event{At: s.latest}
	if !errors.Is(err, io.EOF) {
		s.err = err
	} else if s.observe != nil && s.Complete() {
		s.observe(&s.file().header, &trace.Event{Kind: trace.KindEnd, At: s.EndedAt()})
	}
	s.reportProgress()
}

// locate reads the events of a violation again.
func (in *input) locate(v *violation) error {
	for _, p := range v.where {
		if p == 0 {
			continue
		}
		at := Located{File: in.fileAt(p).path, Line: p.line()}
		err := scan(at.File, func(e *trace.Event, line int) bool {
			at.Event = *e
			return line < at.Line
		})
		if err != nil {
			return err
		}
		if date := in.fileAt(p).date(at.Event.At); date != 0 {
			at.Time = time.Unix(0, date).UTC()
		}
		v.Events = append(v.Events, at)
	}
	return nil
}

// scan passes the events of one file to visit, until that returns false.
func scan(path string, visit func(e *trace.Event, line int) bool) error {
	r, err := trace.Open(path)
	if err != nil {
		return err
	}
	defer r.Close()
	for e := new(trace.Event); ; {
		if err := r.Read(e); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil || !visit(e, r.Line()) {
			return err
		}
	}
}
