package display

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/leased-io/leased/internal/impact"
)

// The time before the first progress line, which keeps quick commands silent, and between two
// lines. A log keeps every line, so it gets fewer.
const (
	terminalDelay, terminalInterval = 2 * time.Second, 250 * time.Millisecond
	logDelay, logInterval           = 10 * time.Second, 10 * time.Second
)

// ShowProgress writes the result of status now and then, until stop is called. A terminal gets one
// line that is updated and finally erased. status is called from another goroutine.
func ShowProgress(w io.Writer, status func() string) (stop func()) {
	delay, interval, erase, end := logDelay, logInterval, "", "\n"
	if IsTerminal(w) {
		delay, interval, erase, end = terminalDelay, terminalInterval, "\r\x1b[K", ""
	}
	timer, done := time.NewTimer(delay), make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		defer timer.Stop()
		for last := ""; ; last = erase {
			select {
			case <-done:
				_, _ = io.WriteString(w, last) // progress is best effort
				return
			case <-timer.C:
			}
			_, _ = io.WriteString(w, erase+status()+end)
			timer.Reset(interval)
		}
	})
	return func() {
		close(done)
		wg.Wait()
	}
}

// BytesRead describes how much of an input was read. A total of 0 is unknown.
func BytesRead(read, total int64) string {
	text := "read " + impact.Number(read/1e6) + " MB"
	if total > 0 {
		text += fmt.Sprintf(" of %s MB (%d%%)", impact.Number(total/1e6), min(100, 100*read/total))
	}
	return text
}
