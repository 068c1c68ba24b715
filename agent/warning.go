package agent

import (
	"sync/atomic"
	"time"
)

// warningInterval is the least time between two log lines about one kind of rejected request.
const warningInterval = time.Minute

// warning limits how often a message is logged. The zero value is ready for use.
type warning struct{ last atomic.Pointer[time.Time] }

// do calls log, unless it has done so within warningInterval.
func (w *warning) do(log func()) {
	last := w.last.Load()
	if (last == nil || time.Since(*last) >= warningInterval) &&
		w.last.CompareAndSwap(last, new(time.Now())) {
		log()
	}
}
