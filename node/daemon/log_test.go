package daemon

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestBlockedLogOutput: a terminal that was paused with Ctrl-S, or a log driver that hung, blocked
// the node at its next log line, while the other nodes kept following it as their leader.
func TestBlockedLogOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out, in := io.Pipe() // its writer waits for a reader
		w := &asyncWriter{out: in, direct: slog.New(slog.NewTextHandler(in, nil))}
		line := strings.Repeat("x", 1000) + "\n"
		began, lines := time.Now(), 2*maxLogBuffer/len(line)
		for range lines {
			if n, err := io.WriteString(w, line); n != len(line) || err != nil {
				t.Fatalf("got %d, %v", n, err)
			}
		}
		if took := time.Since(began); took != maxLogBlock {
			t.Errorf("%d lines took %s, want %s", lines, took, maxLogBlock)
		}
		read, reader := 0, bufio.NewReader(out)
		for {
			text, err := reader.ReadString('\n')
			if err != nil {
				t.Fatal(err)
			}
			if text != line {
				want := fmt.Sprintf(" lines=%d\n", lines-read)
				if !strings.HasSuffix(text, want) || read < lines/3 {
					t.Errorf("after %d of %d lines: %s", read, lines, text)
				}
				break
			}
			read++
		}
		go func() { _, _ = io.Copy(io.Discard, reader) }()
		synctest.Wait()
		began = time.Now()
		if _, _ = io.WriteString(w, line); time.Since(began) > 0 {
			t.Error("a line waited though the log was read again")
		}
		_ = in.Close()
	})
}
