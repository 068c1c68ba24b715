package node

import (
	"cmp"
	"fmt"
	"log/slog"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/trace"
)

// recorder writes a node's trace files. The zero recorder records nothing.
type recorder struct {
	writer      *trace.Writer
	rotateEvery int
}

// newRecorder starts a stream of trace files. Each start of a node gets its own, because the node
// replays its log.
func newRecorder(cfg Config, id string, log *slog.Logger) (recorder, error) {
	if cfg.TraceDir == "" {
		return recorder{}, nil
	}
	clock := cfg.TraceClock
	if clock.Now == nil {
		clock = trace.SystemClock()
	}
	header := trace.Event{
		Run:      cmp.Or(cfg.Run, DefaultConfig().Run),
		Recorder: id,
		Role:     trace.RoleNode,
		DriftPPM: cfg.DriftPPM,
	}
	w, err := trace.CreateDir(cfg.TraceDir, header, clock,
		trace.WithMaxBytes(cfg.TraceMaxBytes), trace.WithLogger(log))
	if err != nil {
		return recorder{}, fmt.Errorf("trace directory: %w", err)
	}
	return recorder{w, cfg.TraceRotateEvery}, nil
}

// record records an event. It never blocks.
func (r recorder) record(e trace.Event) {
	if r.writer != nil {
		r.writer.Record(e)
	}
}

// newFSM returns a state machine that reports to the recorder. Without a trace it builds no events.
func (r recorder) newFSM() *fsm.FSM {
	if r.writer == nil {
		return fsm.NewFSM(nil)
	}
	f := fsm.NewFSM(r.writer.Record)
	f.SetRotator(&rotationSchedule{Writer: r.writer, every: r.rotateEvery})
	return f
}

// rotationSchedule adds Config.TraceRotateEvery to the rotations that the writer needs.
type rotationSchedule struct {
	*trace.Writer
	every, entries int
}

func (s *rotationSchedule) RotationDue() bool {
	s.entries++
	return s.Writer.RotationDue() || s.every > 0 && s.entries%s.every == 0
}

// now reads the recorder's clock; 0 without a trace.
func (r recorder) now() int64 {
	if r.writer == nil {
		return 0
	}
	return r.writer.Now()
}

// lost counts the events that could not be recorded.
func (r recorder) lost() int64 {
	if r.writer == nil {
		return 0
	}
	return r.writer.Lost()
}

// close writes out what was recorded. Later events are dropped. A trace that could not be written
// is no failure of the node, and the writer has logged it.
func (r recorder) close() {
	if r.writer != nil {
		_ = r.writer.Close()
	}
}
