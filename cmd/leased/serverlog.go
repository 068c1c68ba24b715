package main

import (
	"io"
	"log/slog"
	"os"
	"sync"
	"time"
)

const (
	// logPatience is for how long a line of the log may hold up who writes it: less than followers
	// wait for a leader. The lines after it wait for nothing.
	logPatience = 100 * time.Millisecond
	// maxUnwritten bounds the lines that wait to be written, in bytes. More are lost, and counted.
	maxUnwritten = 1 << 20
)

// serverLog returns the log of a program that serves others. It neither ends nor hangs with whoever
// reads its log: the reader of a pipe may die, and a terminal may be paused.
func serverLog(stderr io.Writer, format func(io.Writer) slog.Handler) *slog.Logger {
	file, ok := stderr.(*os.File)
	if !ok {
		return slog.New(format(stderr))
	}
	return slog.New(format(&patientWriter{out: file, own: slog.New(format(file))}))
}

// patientWriter writes lines in their order. While out is stuck it keeps them, as far as there is
// room.
type patientWriter struct {
	out io.Writer
	own *slog.Logger // writes to out, too

	mu      sync.Mutex
	waiting []byte
	lost    int           // lines after those
	written chan struct{} // closed when nothing waits any more; nil: nothing does
}

// Write writes a line, or leaves that to a goroutine if it takes longer than logPatience.
func (w *patientWriter) Write(line []byte) (int, error) {
	w.mu.Lock()
	if w.lost > 0 || len(w.waiting) > 0 && len(w.waiting)+len(line) > maxUnwritten {
		w.lost++
	} else {
		w.waiting = append(w.waiting, line...)
	}
	stuck, written := w.written != nil, w.written
	if !stuck {
		written = make(chan struct{})
		w.written = written
		go w.drain() // it ends when nothing waits, or with the process
	}
	w.mu.Unlock()
	if !stuck {
		select {
		case <-written:
		case <-time.After(logPatience):
		}
	}
	return len(line), nil
}

// drain writes until nothing waits. Nobody could be told of an error.
func (w *patientWriter) drain() {
	for {
		w.mu.Lock()
		lines, lost := w.waiting, w.lost
		w.waiting, w.lost = nil, 0
		if len(lines) == 0 {
			close(w.written)
			w.written = nil
			w.mu.Unlock()
			return
		}
		w.mu.Unlock()
		_, _ = w.out.Write(lines)
		if lost > 0 {
			w.own.Warn("log lines were dropped because the log output was blocked", "lines", lost)
		}
	}
}
