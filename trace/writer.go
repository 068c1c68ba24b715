package trace

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Bounds of a writer.
const (
	// DefaultQueueBytes is how much may wait for the disk: about 50,000 events.
	DefaultQueueBytes = 8 << 20
	// MaxLine is the longest line of a trace, in bytes. It leaves room for the longest names
	// with every character escaped.
	MaxLine = 16 << 10
	// batchBytes wakes the writing goroutine without waiting for more.
	batchBytes = 256 << 10
	// chunkBytes ends a batch, so that Record never copies a long queue to grow it.
	chunkBytes = 1 << 20
	// keptBytes is the capacity up to which a buffer is reused, however little of it is needed.
	keptBytes = 32 << 10
	// patience bounds Flush and Close: a disk that does not answer must not hold up a stop.
	patience = 5 * time.Second
)

// How long events wait for company before they are written. A process that is killed loses
// what it recorded in that time. Compressed frames of a few lines would be no smaller than the
// lines, so they wait longer.
const (
	delayPlain = 10 * time.Millisecond
	delayZstd  = 250 * time.Millisecond
)

// Errors of writers.
var (
	// ErrClosed is returned by Flush after Close.
	ErrClosed = errors.New("trace: writer is closed")
	// ErrStalled is returned by Flush and Close when the disk did not answer in 5 seconds. What
	// was queued may be written later, or never.
	ErrStalled = errors.New("trace: the disk does not answer")
)

// Option changes how a Writer works.
type Option func(*Writer)

// WithQueueBytes bounds what may wait for the disk to n bytes of encoded events, at least one
// line of the greatest length. The default is DefaultQueueBytes, or 128 MiB for a node
// that uses CreateDir.
func WithQueueBytes(n int) Option {
	return func(w *Writer) { w.limit = max(n, MaxLine) }
}

// Writer records events to one file, or to rotated files in a directory. It is safe for concurrent
// use. Recording never waits for the disk: one goroutine writes, started by Create or CreateDir and
// joined by Close.
type Writer struct {
	clock Clock
	limit int // bytes that may be queued
	delay time.Duration

	wake  chan struct{}      // size 1: something is queued; a second signal adds nothing
	flush chan chan struct{} // unbuffered: write all now, then close the channel sent
	stop  chan struct{}      // closed by Close
	done  chan struct{}      // closed when the goroutine has ended

	due       atomic.Bool // see RotationDue
	lostTotal atomic.Int64
	oversized atomic.Bool // an event exceeded MaxLine since the last message about lost events

	// Only the goroutine changes these, and what dir points to.
	file       output
	dir        *directory // nil without rotation
	unreported int64      // lost events that no gap in a file reports yet
	spare      []byte     // the buffer of the next batch

	mu            sync.Mutex
	sealed        []batch // precede queue
	queue         batch
	queued        int   // bytes in sealed and queue
	recorded      int64 // bytes queued since the last boundary
	rotateBytes   int64 // the value of recorded at which rotation is due
	preambleBytes int64 // the part of recorded that Rotate has queued
	lastAt        int64 // the latest At so far
	encoder       encoder
	closed        bool
	err           error // the first one
}

// batch is a run of whole lines, and what follows them.
type batch struct {
	lines    []byte
	events   int64
	gaps     int64 // lost events that the gaps among the lines report
	preamble bool  // the lines are those of a preamble
	entries  bool  // one of the lines is a KindEntry or a KindPreamble
	lost     int64 // events dropped after the last line
	boundary *boundary
}

// chunk is the buffer of a large batch. Busy writers reuse chunks, and the garbage collector frees
// those of idle ones.
type chunk [chunkBytes + 2*MaxLine]byte

var chunks = sync.Pool{New: func() any { return new(chunk) }}

// boundary is a point between two events at which a rotating writer starts a new file.
type boundary struct {
	at       int64
	wall     time.Time
	preamble bool // a node's preamble follows
}

// Create makes the trace file at path and writes its header, for which it takes Run, Recorder,
// Role, DriftPPM and, unless it is 0, Wall from header. The suffix .jsonl writes plain lines,
// .jsonl.zst compressed ones; any other is an error, as is a file that exists: a trace is never
// overwritten.
//
// The caller must Close the writer.
func Create(path string, header Event, clock Clock, opts ...Option) (*Writer, error) {
	var delay time.Duration
	switch {
	case strings.HasSuffix(path, suffixZstd):
		delay = delayZstd
	case strings.HasSuffix(path, suffixPlain):
		delay = delayPlain
	default:
		return nil, fmt.Errorf("trace: %s: the name must end in %s or %s",
			path, suffixPlain, suffixZstd)
	}
	header.Kind, header.Version, header.Clock = KindHeader, Version, clock.Name
	header.At, header.Wall = clock.Now(), cmp.Or(header.Wall, time.Now().UnixNano())
	if err := checkHeader(header); err != nil {
		return nil, fmt.Errorf("trace: %s: %w", path, err)
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return nil, fmt.Errorf("trace: %w", err)
	}
	out := output{file: f, compress: delay == delayZstd}
	if err := out.write(appendEvent(nil, &header)); err != nil {
		return nil, errors.Join(fmt.Errorf("trace: %w", err), f.Close())
	}
	w := newWriter(out, clock, delay).apply(opts)
	go w.run()
	return w, nil
}

func newWriter(out output, clock Clock, delay time.Duration) *Writer {
	return &Writer{
		clock: clock,
		limit: DefaultQueueBytes,
		delay: delay,
		wake:  make(chan struct{}, 1),
		flush: make(chan chan struct{}),
		stop:  make(chan struct{}),
		done:  make(chan struct{}),
		file:  out,

		rotateBytes: math.MaxInt64,
	}
}

func (w *Writer) apply(opts []Option) *Writer {
	for _, opt := range opts {
		opt(w)
	}
	return w
}

// Now reads the recorder's clock.
func (w *Writer) Now() int64 { return w.clock.Now() }

// Record queues e. If its At is zero it is set to the clock's reading, under the lock that
// orders the lines; the events of a node's direct decisions share the reading before them. It never
// waits for the disk: an event that finds the queue full is dropped and counted, and a gap stands
// in its place. After Close it does nothing.
func (w *Writer) Record(e Event) { w.record(&e) }

func (w *Writer) record(e *Event) {
	w.mu.Lock()
	before := w.queued
	queued := w.enqueueLocked(e)
	wake := before < batchBytes && w.queued >= batchBytes || before == 0 && queued
	w.mu.Unlock()
	if wake {
		w.signal()
	}
}

// enqueueLocked reports whether it has queued e.
func (w *Writer) enqueueLocked(e *Event) bool {
	q := &w.queue
	switch {
	case w.closed:
		return false
	case q.lost > 0 && w.dir != nil: // the gap ends the file, so it lasts until the next boundary
		w.dropLocked()
		return false
	case e.At == 0 && w.lastAt != 0 && reusesTimestamp(e.Kind):
		e.At = w.lastAt
	case e.At == 0:
		e.At = w.clock.Now()
	}
	w.lastAt = max(w.lastAt, e.At)
	start := len(q.lines)
	// A queue of many small files would hold a chunk for each.
	if start >= keptBytes/2 && cap(q.lines) < len(chunk{}) && w.rotateBytes >= chunkBytes {
		q.lines = append(chunks.Get().(*chunk)[:0], q.lines...)
	}
	if q.lost > 0 {
		q.lines = appendGap(q.lines, e.At, q.lost)
	}
	line := len(q.lines)
	q.lines = w.encoder.append(q.lines, e)
	added := len(q.lines) - start
	if oversized := len(q.lines)-line > MaxLine; oversized || w.queued+added > w.limit {
		if oversized {
			w.oversized.Store(true)
		}
		q.lines = q.lines[:start]
		w.dropLocked()
		return false
	}
	w.queued += added
	w.recorded += int64(added)
	q.events++
	q.gaps, q.lost = q.gaps+q.lost, 0
	q.entries = q.entries || e.Kind == KindEntry || e.Kind == KindPreamble
	if w.isFullLocked() {
		w.requestRotationLocked()
	}
	if len(q.lines) >= chunkBytes {
		w.sealLocked(nil)
	}
	return true
}

// reusesTimestamp reports whether a node records the kind for each direct decision. Such events
// follow their entry, which is recorded after it was applied, so they need no clock reading of
// their own. A reading is a system call, and would cost more than the rest of the event.
func reusesTimestamp(k Kind) bool {
	return k == KindCharge || k == KindReject
}

func (w *Writer) dropLocked() {
	w.queue.lost++
	w.lostTotal.Add(1)
}

// sealLocked ends the current batch, at a boundary unless that is nil.
func (w *Writer) sealLocked(b *boundary) {
	w.queue.boundary = b
	w.sealed = append(w.sealed, w.queue)
	w.queue = batch{}
	if b != nil {
		w.recorded = 0
	}
}

func (w *Writer) signal() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// Lost returns the number of events that were dropped or could not be written.
func (w *Writer) Lost() int64 { return w.lostTotal.Load() }

// RotationDue reports whether a node's rotating writer needs a call of Rotate to start its next
// file. It costs one atomic load, and is always false for other writers.
func (w *Writer) RotationDue() bool { return w.due.Load() }

// Rotate queues the events that preamble passes to its argument, and does not wait for the disk. A
// rotating writer starts a new file for them, unless the current one has no entry or preamble yet.
// The function preamble must not call the writer.
func (w *Writer) Rotate(preamble func(Sink)) {
	defer w.signal()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return
	}
	at := w.clock.Now()
	if w.dir != nil {
		w.sealLocked(&boundary{at: at, wall: time.Now(), preamble: true})
	}
	preamble(func(e Event) {
		e.At, w.queue.preamble = at, w.dir != nil
		w.enqueueLocked(&e)
	})
	if w.dir != nil && w.queue.lost == 0 {
		w.sealLocked(nil)
	}
	w.preambleBytes = w.recorded
	w.due.Store(false)
}

// Flush returns when all that was recorded before has been given to the operating system, with
// the first error that the writer ever met. It waits at most 5 seconds, then ErrStalled.
func (w *Writer) Flush() error {
	timeout := time.NewTimer(patience)
	defer timeout.Stop()
	written := make(chan struct{})
	select {
	case w.flush <- written:
	case <-w.stop:
		return ErrClosed
	case <-timeout.C:
		return ErrStalled
	}
	select {
	case <-written:
		return w.firstError()
	case <-timeout.C:
		return ErrStalled
	}
}

// Close writes what is queued and the end line, closes the file and joins the goroutine. It
// returns the first error that the writer ever met, and waits at most 5 seconds, then
// ErrStalled, which a writer of CreateDir also logs. Closing again returns the same.
func (w *Writer) Close() error {
	w.mu.Lock()
	if !w.closed {
		w.closed = true
		close(w.stop)
	}
	w.mu.Unlock()
	timeout := time.NewTimer(patience)
	defer timeout.Stop()
	select {
	case <-w.done:
		return w.firstError()
	case <-timeout.C:
		if w.dir != nil {
			w.dir.log.Warn("the end of the trace was not written, because the disk does not respond",
				"dir", w.dir.path)
		}
		return ErrStalled
	}
}

func (w *Writer) firstError() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.err
}

func (w *Writer) keepError(err error) {
	if err == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err == nil {
		w.err = fmt.Errorf("trace: %w", err)
	}
}
