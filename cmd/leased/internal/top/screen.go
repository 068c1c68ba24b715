package top

import (
	"errors"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/overview"
)

// resizeInterval is how often the terminal's size is checked.
const resizeInterval = 250 * time.Millisecond

// ANSI escape sequences. The view uses the alternate screen buffer, hides the cursor, and turns off
// line wrapping.
const (
	openSequence  = "\x1b[?1049h\x1b[?25l\x1b[?7l"
	closeSequence = "\x1b[?7h\x1b[?25h\x1b[?1049l"
	homeSequence  = "\x1b[H"
	clearLine     = "\x1b[K" // precedes the text: after it, it would erase the last column
	clearBelow    = "\x1b[J"
)

// Screen is a terminal in full-screen mode.
type Screen struct {
	out   *os.File
	quit  <-chan struct{} // closed when the user quits
	inFd  int             // the input terminal; -1: none
	saved *term.State     // the mode of inFd before it was made raw

	latest        *overview.Document
	problem       string
	width, height int
}

// OpenScreen switches out to full-screen mode. It reads keys from in if that is a terminal too.
func OpenScreen(in io.Reader, out *os.File) (*Screen, error) {
	s := &Screen{out: out, inFd: -1}
	quit := make(chan struct{})
	s.quit = quit
	if file, ok := in.(display.File); ok && display.IsTerminal(in) {
		saved, err := term.MakeRaw(int(file.Fd()))
		if err != nil {
			return nil, err
		}
		s.inFd, s.saved = int(file.Fd()), saved
		go readKeys(in, quit) // it ends with the process: nothing interrupts a read of a terminal
	}
	if _, err := io.WriteString(out, openSequence); err != nil {
		return nil, errors.Join(err, s.Close())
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

// Close restores the terminal.
func (s *Screen) Close() error {
	_, err := io.WriteString(s.out, closeSequence)
	if s.saved != nil {
		err = errors.Join(err, term.Restore(s.inFd, s.saved))
	}
	return err
}

// draw shows a document, which is nil until the first response, and an optional error message.
func (s *Screen) draw(d *overview.Document, problem string) {
	s.latest, s.problem = d, problem
	s.width = 0
	s.redraw()
}

// redraw draws the view again if the terminal's size has changed.
func (s *Screen) redraw() {
	width, height, err := term.GetSize(int(s.out.Fd()))
	if err != nil || width < 1 || height < 1 {
		width, height = 80, 24
	}
	if width == s.width && height == s.height {
		return
	}
	s.width, s.height = width, height
	lines := []line{{text: "Loading ..."}}
	if s.latest != nil {
		lines = frame(s.latest, width, height)
	}
	if s.problem != "" {
		lines[0] = line{text: s.problem, style: styleRed}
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
