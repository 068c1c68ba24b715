package httpbody

import (
	"errors"
	"io"
)

// ErrInterrupted is returned when ReadUntil stops waiting.
var ErrInterrupted = errors.New("httpbody: read interrupted")

// The buffer starts small, for events and short responses, and doubles whenever a read fills it.
const minBuffer, maxBuffer = 2 << 10, 32 << 10

// Interruptible lets its user stop waiting for a read without losing the data or cancelling the
// request. It is not safe for concurrent use.
type Interruptible struct {
	Body io.Reader

	reading bool          // a goroutine owns the fields below until it signals done
	done    chan struct{} // has room for that signal
	buffer  []byte
	filled  bool   // the last read filled buffer
	unread  []byte // of buffer
	err     error  // follows unread
}

// ReadUntil reads like Body.Read, but returns ErrInterrupted if interrupt is closed first. The read
// then continues in a goroutine, which ends with Body at the latest, and the next call returns its
// result. With a nil channel it starts no goroutine.
func (r *Interruptible) ReadUntil(p []byte, interrupt <-chan struct{}) (int, error) {
	if !r.reading && len(r.unread) == 0 && r.err == nil {
		if interrupt == nil {
			return r.Body.Read(p)
		}
		r.start()
	}
	if r.reading {
		select {
		case <-r.done:
			r.reading = false
		case <-interrupt:
			return 0, ErrInterrupted
		}
	}
	n := copy(p, r.unread)
	if r.unread = r.unread[n:]; len(r.unread) > 0 {
		return n, nil
	}
	return n, r.err
}

func (r *Interruptible) start() {
	if r.done == nil {
		r.done, r.buffer = make(chan struct{}, 1), make([]byte, minBuffer)
	} else if r.filled && len(r.buffer) < maxBuffer {
		r.buffer = make([]byte, 2*len(r.buffer))
	}
	r.reading = true
	go func() {
		n, err := r.Body.Read(r.buffer)
		r.unread, r.err, r.filled = r.buffer[:n], err, n == len(r.buffer)
		r.done <- struct{}{}
	}()
}
