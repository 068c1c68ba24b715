package demo

import (
	"fmt"
	"io"
)

// screen writes append-only output, which is the same on a terminal and in a pipe. On a terminal,
// a status line follows it.
type screen struct {
	out      io.Writer
	terminal bool
	printed  int // lines
}

// print writes those of lines that earlier calls have not written.
func (s *screen) print(lines []string) {
	for ; s.printed < len(lines); s.printed++ {
		line := lines[s.printed]
		if s.terminal {
			line = "\r\x1b[K" + line // replaces the status line
		}
		fmt.Fprintln(s.out, line)
	}
}

// setStatus replaces the status line, including the ^C that an interrupt leaves on it.
func (s *screen) setStatus(text string) {
	if s.terminal {
		fmt.Fprint(s.out, "\r"+text+"\x1b[K")
	}
}
