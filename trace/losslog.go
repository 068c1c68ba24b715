package trace

import (
	"fmt"
	"time"
)

// logInterval is the least time between two warnings about lost events.
const logInterval = time.Minute

// lossLog is what a rotating writer has logged about lost events.
type lossLog struct {
	warnedAt    time.Time
	warned      bool  // no message about resumed recording has followed the last warning
	loggedLost  int64 // Writer.Lost at the last message
	resumedLost int64 // Writer.Lost at the last message about resumed recording
}

// logLoss warns about the events lost and the failure met since the last message, if there are any.
// After a warning it also logs that recording has resumed, with the total of the outage.
func (w *Writer) logLoss(recording, closing bool) {
	d, l, lost := w.dir, &w.dir.loss, w.Lost()
	if (lost > l.loggedLost || d.failure != nil) &&
		(closing || time.Since(l.warnedAt) >= logInterval) {
		cause := "the queue was full"
		if oversized := w.oversized.Swap(false); d.failure != nil {
			cause = d.failure.Error()
		} else if oversized {
			cause = fmt.Sprintf("an event exceeded the line limit of %d bytes", MaxLine)
		}
		d.log.Warn("trace events are being lost", "dir", d.path,
			"lost", lost-l.loggedLost, "error", cause)
		d.failure = nil
		l.warnedAt, l.warned, l.loggedLost = time.Now(), true, lost
	}
	if l.warned && recording {
		d.log.Warn("trace recording resumed", "dir", d.path, "lost", lost-l.resumedLost)
		d.failure = nil
		w.oversized.Store(false)
		l.warned, l.loggedLost, l.resumedLost = false, lost, lost
	}
}

// isRecording reports whether the current file has events, and none were lost after them.
func (w *Writer) isRecording() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.dir.current.hasEvents && !w.isLosingLocked()
}

// isLosingLocked reports whether a rotating writer loses every event until its next file.
func (w *Writer) isLosingLocked() bool {
	return w.queue.lost > 0 || w.unreported > 0 || w.dir.current.path == ""
}
