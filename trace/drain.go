package trace

import (
	"io"
	"time"

	"github.com/klauspost/compress/zstd"
)

// run writes what is queued until Close. It is the only one that touches the file.
func (w *Writer) run() {
	defer close(w.done)
	timer := time.NewTimer(w.delay)
	timer.Stop()
	var tick <-chan time.Time
	if w.dir != nil {
		ticker := time.NewTicker(checkInterval)
		defer ticker.Stop()
		tick = ticker.C
		w.dir.prune()
	}
	for {
		var written chan struct{}
		select {
		case <-w.wake:
			if !w.hasFullBatch() {
				timer.Reset(w.delay)
				continue
			}
		case <-timer.C:
		case <-tick:
		case written = <-w.flush:
		case <-w.stop:
			w.drain()
			w.finish()
			return
		}
		timer.Stop()
		w.drain()
		if written != nil {
			close(written)
		}
	}
}

func (w *Writer) hasFullBatch() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.queued >= batchBytes || len(w.sealed) > 0
}

// drain writes everything that is queued.
func (w *Writer) drain() {
	batches := w.take()
	for i, b := range batches {
		batches[i] = batch{} // a long queue is freed as it is written
		w.writeBatch(b)
		if cap(b.lines) == len(chunk{}) {
			chunks.Put((*chunk)(b.lines[:cap(b.lines)]))
		} else {
			w.spare = reusable(b.lines)
		}
		if b.boundary != nil {
			w.rotate(b.boundary)
		}
	}
	if w.dir != nil {
		w.checkRotation()
	}
}

// take empties the queue. The count of the events that were dropped at its end stays, because more
// may follow.
func (w *Writer) take() []batch {
	w.mu.Lock()
	defer w.mu.Unlock()
	last := w.queue
	w.queue = batch{lines: w.spare[:0]}
	if !w.closed {
		w.queue.lost, last.lost = last.lost, 0
	}
	batches := append(w.sealed, last)
	w.sealed, w.spare, w.queued = nil, nil, 0
	return batches
}

func (w *Writer) writeBatch(b batch) {
	if len(b.lines) > 0 && !w.write(b.lines) {
		w.unreported += b.events + b.gaps
		w.lostTotal.Add(b.events)
	} else if w.dir != nil {
		current := &w.dir.current
		if !b.preamble {
			w.dir.eventsWritten(len(b.lines))
			current.hasEvents = current.hasEvents || b.events > 0
		}
		current.hasEntries = current.hasEntries || b.entries
	}
	w.unreported += b.lost
}

// write appends lines to the file, and reports whether it could.
func (w *Writer) write(lines []byte) bool {
	var err error
	switch {
	case w.dir != nil && (w.unreported > 0 || w.dir.current.path == ""):
		return false // the next file resumes the recording
	case w.dir != nil:
		err = w.dir.write(&w.file, lines)
	case w.unreported > 0:
		err = w.file.write(append(appendGap(nil, w.clock.Now(), w.unreported), lines...))
	default:
		err = w.file.write(lines)
	}
	if err != nil {
		w.keepError(err)
		return false
	}
	w.unreported = 0
	return true
}

// finish ends the last file.
func (w *Writer) finish() {
	if w.dir == nil {
		w.write(appendEvent(nil, &Event{Kind: KindEnd, At: w.clock.Now()}))
		w.keepError(w.file.file.Close())
		return
	}
	w.dir.prune() // while the last file is open, so that it stays even if it exceeds the budget
	recording := w.isRecording()
	w.closeSegment(w.clock.Now(), 0)
	w.logLoss(recording, true)
}

func appendGap(b []byte, at, lost int64) []byte {
	return appendEvent(b, &Event{Kind: KindGap, At: at, N: lost})
}

// reusable returns a buffer for the next batch, or nil if the last batch left most of a large one
// unused. Otherwise one burst, such as the log replay at a node's start, would pin its peak memory.
func reusable(used []byte) []byte {
	if cap(used) > keptBytes && len(used) < cap(used)/8 {
		return nil
	}
	return used
}

// output is the file, written in runs of whole lines. A run that fails is cut off again, so
// that the file always ends at a line, or at most in a torn one if the process dies.
type output struct {
	file     file
	size     int64
	compress bool
	encoder  *zstd.Encoder
	frame    []byte
}

// file is the part of os.File that output uses.
type file interface {
	io.WriterAt
	io.Closer
	Truncate(size int64) error
}

// write appends lines; compressed, they make one zstd frame, so that what is on disk can be
// read even if nothing follows.
func (o *output) write(lines []byte) error {
	if o.compress {
		if o.encoder == nil {
			encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
			if err != nil {
				return err
			}
			o.encoder = encoder
		}
		lines = o.encoder.EncodeAll(lines, o.frame[:0])
		o.frame = reusable(lines)
	}
	if _, err := o.file.WriteAt(lines, o.size); err != nil {
		// If even this fails, the next run overwrites what this one left.
		_ = o.file.Truncate(o.size)
		return err
	}
	o.size += int64(len(lines))
	return nil
}
