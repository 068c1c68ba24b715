package main

import (
	"errors"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/leased-io/leased/internal/overview"
)

// resizeEvery is how often the size of the terminal is looked at.
const resizeEvery = 250 * time.Millisecond

// Control sequences of terminals. A screen is drawn beside what was there, without a cursor, and
// lines that are too long are cut and not wrapped.
const (
	openSequence  = "\x1b[?1049h\x1b[?25l\x1b[?7l"
	closeSequence = "\x1b[?7h\x1b[?25h\x1b[?1049l"
	homeSequence  = "\x1b[H"
	clearLine     = "\x1b[K" // before its text: after it, that would lose the last column
	clearBelow    = "\x1b[J"
)

// screen is a terminal that is drawn on until close.
type screen struct {
	out  *os.File
	quit <-chan struct{} // closed when a key ends it
	keys int             // the terminal that keys come from; -1: none
	was  *term.State     // of keys

	latest        *overview.Document
	problem       string
	width, height int
}

// openScreen takes over a terminal. Keys are read from in if that is a terminal too.
func openScreen(in io.Reader, out *os.File) (*screen, error) {
	s := &screen{out: out, keys: -1}
	quit := make(chan struct{})
	s.quit = quit
	if file, ok := in.(descriptor); ok && isTerminal(in) {
		was, err := term.MakeRaw(int(file.Fd()))
		if err != nil {
			return nil, err
		}
		s.keys, s.was = int(file.Fd()), was
		go readKeys(in, quit) // it ends with the process: nothing interrupts a read of a terminal
	}
	if _, err := io.WriteString(out, openSequence); err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

// readKeys closes quit at q, Ctrl-C, Ctrl-D or the end of the input.
func readKeys(in io.Reader, quit chan<- struct{}) {
	defer close(quit)
	keys := make([]byte, 16)
	for {
		n, err := in.Read(keys)
		if err != nil || strings.ContainsAny(string(keys[:n]), "qQ\x03\x04") {
			return
		}
	}
}

// close gives the terminal back as it was.
func (s *screen) close() error {
	_, err := io.WriteString(s.out, closeSequence)
	if s.was != nil {
		err = errors.Join(err, term.Restore(s.keys, s.was))
	}
	return err
}

// draw shows a document, which is nil before there is any, and what is wrong; empty: nothing.
func (s *screen) draw(d *overview.Document, problem string) {
	s.latest, s.problem = d, problem
	s.width = 0
	s.redraw()
}

// redraw draws again what is shown if the terminal has another size.
func (s *screen) redraw() {
	width, height, err := term.GetSize(int(s.out.Fd()))
	if err != nil || width < 1 || height < 1 {
		width, height = 80, 24
	}
	if width == s.width && height == s.height {
		return
	}
	s.width, s.height = width, height
	lines := []topLine{{text: "Loading ..."}}
	if s.latest != nil {
		lines = frame(s.latest, width, height)
	}
	if s.problem != "" {
		lines[0] = topLine{text: s.problem, style: styleBad}
	}
	var b strings.Builder
	b.WriteString(homeSequence)
	for i, l := range lines[:min(len(lines), height)] {
		if i > 0 {
			b.WriteString("\r\n")
		}
		b.WriteString(clearLine + l.styled(width))
	}
	if len(lines) < height {
		b.WriteString("\r\n" + clearBelow)
	}
	_, _ = io.WriteString(s.out, b.String()) // a terminal that is gone ends the process
}
