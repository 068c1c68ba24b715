package main

import (
	"context"
	"errors"
	"io"
	"os"
)

// streams are where a command reads and writes.
type streams struct {
	in       io.Reader
	out, err io.Writer
}

// errInterrupted is returned by reads that an interrupt has ended.
var errInterrupted = errors.New("interrupted")

// maxRead bounds what an input reads at once, in bytes: as much as a pipe holds.
const maxRead = 64 << 10

// input is a file whose reads end when done is closed. An interrupt does not end those of a
// terminal or a pipe: what reads them goes on until the process ends.
type input struct {
	file *os.File
	done <-chan struct{}
}

// Fd returns the file's descriptor.
func (i input) Fd() uintptr { return i.file.Fd() }

func (i input) Read(p []byte) (int, error) {
	type result struct {
		n   int
		err error
	}
	read := make(chan result, 1)
	into := make([]byte, min(len(p), maxRead)) // p is the caller's again after an interrupt
	go func() {
		n, err := i.file.Read(into)
		read <- result{n, err}
	}()
	select {
	case <-i.done:
		return 0, errInterrupted
	case r := <-read:
		return copy(p, into[:r.n]), r.err
	}
}

// followed is for a long run that tells how far it is: it ends, in order, once nobody reads that
// any more.
func followed(ctx context.Context, out io.Writer) (context.Context, io.Writer) {
	ctx, cancel := context.WithCancel(ctx)
	return ctx, readersOnly{out, cancel}
}

type readersOnly struct {
	io.Writer
	gone context.CancelFunc
}

func (w readersOnly) Write(text []byte) (int, error) {
	n, err := w.Writer.Write(text)
	if err != nil {
		w.gone()
	}
	return n, err
}
