package daemon

import (
	"io"
	"log/slog"
	"os"
	"sync"
	"time"
)

const (
	// maxLogBlock is how long a log line may block its caller: less than an election timeout. Later
	// lines do not block at all until the output has caught up.
	maxLogBlock = 100 * time.Millisecond
	// maxLogBuffer bounds the unwritten lines, in bytes. Further lines are dropped and counted.
	maxLogBuffer = 1 << 20
)

// NewLogger returns a logger with text or JSON output. The process neither exits nor hangs if the
// reader of a pipe dies or a terminal is paused.
func NewLogger(out io.Writer, level slog.Level, json bool) *slog.Logger {
	options := &slog.HandlerOptions{Level: level}
	logger := func(w io.Writer) *slog.Logger {
		if json {
			return slog.New(slog.NewJSONHandler(w, options))
		}
		return slog.New(slog.NewTextHandler(w, options))
	}
	switch out.(type) {
	case *os.File, *LogFile:
		return logger(&asyncWriter{out: out, direct: logger(out)})
	}
	return logger(out)
}

// asyncWriter writes lines in order, and buffers them while out is blocked.
type asyncWriter struct {
	out    io.Writer
	direct *slog.Logger // writes to out without buffering

	mu      sync.Mutex
	pending []byte
	dropped int           // lines that did not fit into pending
	written chan struct{} // closed when pending has been written; nil: no flush is running
}

// Write writes a line, or leaves that to a goroutine if it takes longer than maxLogBlock.
func (w *asyncWriter) Write(line []byte) (int, error) {
	w.mu.Lock()
	if w.dropped > 0 || len(w.pending) > 0 && len(w.pending)+len(line) > maxLogBuffer {
		w.dropped++
	} else {
		w.pending = append(w.pending, line...)
	}
	blocked, written := w.written != nil, w.written
	if !blocked {
		written = make(chan struct{})
		w.written = written
		go w.flush() // it ends when the buffer is empty, or with the process
	}
	w.mu.Unlock()
	if !blocked {
		select {
		case <-written:
		case <-time.After(maxLogBlock):
		}
	}
	return len(line), nil
}

// flush writes until the buffer is empty. A write error cannot be reported anywhere.
func (w *asyncWriter) flush() {
	for {
		w.mu.Lock()
		lines, dropped := w.pending, w.dropped
		w.pending, w.dropped = nil, 0
		if len(lines) == 0 {
			close(w.written)
			w.written = nil
			w.mu.Unlock()
			return
		}
		w.mu.Unlock()
		_, _ = w.out.Write(lines)
		if dropped > 0 {
			w.direct.Warn("log lines were dropped because the log output was blocked", "lines", dropped)
		}
	}
}
