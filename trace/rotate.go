package trace

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"path/filepath"
	"time"
)

// DefaultMaxBytes is the default disk budget of a trace directory.
const DefaultMaxBytes = 1 << 30

// MinMaxBytes is the smallest disk budget. With less, a file would hold only a few events.
const MinMaxBytes = 64 << 10

// Bounds of rotation.
const (
	// filesPerBudget sets the size of a file, and so how much history one deletion removes.
	filesPerBudget = 16
	// maxFileAge is the precision with which a period can be selected by the files' headers.
	maxFileAge = time.Hour
	// nodeQueueBytes holds several seconds of a busy node's events, or a preamble of all limits.
	nodeQueueBytes = 128 << 20
	// checkInterval is how often an idle writer looks at its file's age and existence.
	checkInterval = time.Second
	// A writer that loses events starts a new file at most every retryInterval.
	retryInterval = time.Second
)

// WithMaxBytes sets the disk budget of CreateDir's directory. The default, also for 0, is
// DefaultMaxBytes. CreateDir rejects less than MinMaxBytes, and Create ignores the option.
// If several processes share the directory, the smallest of their budgets applies to all files.
func WithMaxBytes(n int64) Option {
	return func(w *Writer) {
		if w.dir != nil && n != 0 {
			w.dir.budget = n
		}
	}
}

// WithLogger sets where a writer of CreateDir warns about lost events, at most once a minute, and
// reports that recording has resumed. The default, also for nil, is slog.Default. Create ignores
// the option.
func WithLogger(log *slog.Logger) Option {
	return func(w *Writer) {
		if w.dir != nil && log != nil {
			w.dir.log = log
		}
	}
}

// CreateDir returns a writer of rotated files in dir, which it creates if necessary. It takes Run,
// Recorder, Role and DriftPPM from header. The writer starts a new file when the current one holds
// a sixteenth of the disk budget, is an hour old or was deleted, and after it has lost events. A
// writer with RoleNode does so only in Rotate; see RotationDue.
//
// The budget covers the rotated files of all processes in dir. The writer deletes the oldest ones
// that no process has open, and neither counts nor deletes other files. On a full disk it also
// deletes rotated files that are within the budget. It creates directories with mode 0750 and files
// with mode 0640, because events contain keys such as user IDs.
//
// A full or failing disk is not an error of CreateDir: the writer drops events until it can write
// again. A path that is not a directory, or lacks permission, is one.
//
// The caller must Close the writer.
func CreateDir(dir string, header Event, clock Clock, opts ...Option) (*Writer, error) {
	start := &boundary{at: clock.Now(), wall: time.Now()}
	header.Kind, header.Version, header.Clock = KindHeader, Version, clock.Name
	header.Stream = start.wall.UTC().Format(streamLayout) + "-" + rand.Text()[:streamRandom]
	header.Segment, header.N = 0, 0
	if err := checkHeader(header); err != nil {
		return nil, fmt.Errorf("trace: %s: %w", dir, err)
	}
	if dir == "" {
		return nil, errors.New("trace: the directory's name is empty")
	}
	path, err := filepath.Abs(dir) // the process may change its working directory
	if err != nil {
		return nil, fmt.Errorf("trace: %w", err)
	}
	w := newWriter(output{}, clock, delayPlain)
	w.dir = &directory{path: path, header: header, needsPreamble: header.Role == RoleNode,
		budget: DefaultMaxBytes, capacity: math.MaxInt64, log: slog.Default()}
	if w.dir.needsPreamble {
		w.limit = nodeQueueBytes
	}
	if w.apply(opts); w.dir.budget < MinMaxBytes {
		return nil, fmt.Errorf("trace: a disk budget of %d bytes; it must be at least %d",
			w.dir.budget, MinMaxBytes)
	}
	w.file, err = w.dir.create(start)
	if err != nil && !isDiskFailure(err) {
		return nil, fmt.Errorf("trace: %w", err)
	}
	w.keepError(err)
	w.updateRotateBytesLocked()
	go w.run()
	return w, nil
}

// requestRotationLocked starts a new file after the events that are queued, or asks a node for the
// preamble that does.
func (w *Writer) requestRotationLocked() {
	switch {
	case w.closed:
	case !w.dir.needsPreamble:
		w.sealLocked(&boundary{at: w.clock.Now(), wall: time.Now()})
	default:
		w.due.Store(true)
	}
}

// isFullLocked reports whether the current file has reached its size. A preamble takes at most half
// of a file.
func (w *Writer) isFullLocked() bool { return w.recorded >= max(w.rotateBytes, 2*w.preambleBytes) }

// updateRotateBytesLocked sets the size at which Record requests a rotation. It disables rotation
// by size while events are being lost, so that only retryAt schedules the next attempt.
func (w *Writer) updateRotateBytesLocked() {
	w.rotateBytes = max(min(w.dir.budget, w.dir.capacity), MinMaxBytes) / filesPerBudget
	if w.isLosingLocked() {
		w.rotateBytes = math.MaxInt64
	}
}

// checkRotation requests a rotation for the reasons that Record cannot see.
func (w *Writer) checkRotation() {
	d := w.dir
	deleted := d.deleted(w.file.size)
	w.logLoss(w.isRecording(), false)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.updateRotateBytesLocked()
	if len(w.sealed) > 0 {
		return // the next drain follows at once, and may reach a boundary
	}
	var due bool
	if deleted || w.isLosingLocked() {
		due = !time.Now().Before(d.retryAt)
	} else {
		due = w.isFullLocked() ||
			w.recorded > 2*w.preambleBytes && time.Since(d.current.created) >= maxFileAge
	}
	if due {
		w.requestRotationLocked()
		if len(w.sealed) > 0 {
			w.signal()
		}
	}
}

// rotate ends the current file, and starts the next one at b.
func (w *Writer) rotate(b *boundary) {
	d := w.dir
	intact := w.unreported == 0 && d.current.path != "" && !d.deleted(w.file.size)
	if intact && b.preamble && !d.current.hasEntries {
		return
	}
	if intact {
		d.reclaimFailed = false
	} else {
		d.retryAt = time.Now().Add(retryInterval)
	}
	if !w.closeSegment(b.at, d.header.Segment+1) {
		d.header.Segment++ // the skipped number stands for the gap that could not be written
	}
	var err error
	w.file, err = d.create(b)
	w.keepError(err)
	d.prune()
}

// closeSegment ends the current file, if there is one, with a gap for the lost events and an end
// line that names the file next. It returns false if those lines could not be written. Lost
// events that no retained line reports are left in the next header's N.
func (w *Writer) closeSegment(at int64, next uint64) bool {
	d := w.dir
	lost := w.unreported
	w.unreported = 0
	if d.current.path == "" {
		d.header.N += lost
		return true
	}
	var lines []byte
	if lost > 0 {
		lines = appendGap(lines, at, lost)
	}
	// Without this, every attempt on a full disk would leave a file with nothing to check.
	discard := lost > 0 && !d.current.hasEvents
	var err error
	if discard {
		d.header.N += lost
	} else {
		err = d.write(&w.file, appendEvent(lines, &Event{Kind: KindEnd, At: at, Segment: next}))
		d.header.N = 0
		if err != nil {
			d.header.N = lost
		}
	}
	err = errors.Join(err, d.close(&w.file, discard))
	w.keepError(err)
	return err == nil
}
