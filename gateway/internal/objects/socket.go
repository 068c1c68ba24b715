package objects

import (
	"bytes"
	"cmp"
	"fmt"
	"io"

	"github.com/leased-io/leased/internal/websocket"
)

// maxMessage bounds a buffered WebSocket message, in bytes. The metering engine has the same bound.
const maxMessage = 32 << 20

// socket translates the IDs in the events of a Responses WebSocket. An event with another owner's
// ID is dropped, the caller gets an error event, and the WebSocket stays open.
type socket struct {
	// scope lends the Scope to one direction at a time, which may wait for the cluster meanwhile.
	scope      chan *Scope
	conn       io.ReadWriteCloser
	fromCaller assembler
	// The pipe to the caller gets only whole messages, so error events can be written at any time.
	out *io.PipeReader
	in  *io.PipeWriter
}

func newSocket(scope *Scope, conn io.ReadWriteCloser, home Home) *socket {
	s := &socket{scope: make(chan *Scope, 1), conn: conn}
	s.scope <- scope
	s.out, s.in = io.Pipe()
	s.fromCaller = assembler{control: conn, message: s.forward}
	encrypter := scope.encrypter(scope.parent(home))
	fromProvider := &assembler{control: s.in, message: func(frames, text []byte) error {
		<-s.scope
		encrypted := encrypter.all(text)
		s.scope <- scope
		if !bytes.Equal(encrypted, text) {
			frames = websocket.Message(encrypted)
		}
		_, err := s.in.Write(frames)
		return err
	}}
	go func() { // until the provider or Close closes conn
		_, err := io.Copy(fromProvider, conn)
		_ = s.in.CloseWithError(err)
	}()
	return s
}

func (s *socket) forward(frames, text []byte) (err error) {
	scope := <-s.scope
	request := scope.ReadRequest(text)
	denial := cmp.Or(request.Validate(), scope.TakeDenial())
	s.scope <- scope
	if denial != nil {
		_, err = s.in.Write(websocket.Message(request.EventIDs.Refuse(*denial)))
	} else {
		_, err = s.conn.Write(websocket.Replace(frames, text))
	}
	return err
}

// Read returns the provider's messages, and inserted error events.
func (s *socket) Read(p []byte) (int, error) { return s.out.Read(p) }

// Write forwards the caller's complete messages.
func (s *socket) Write(p []byte) (int, error) { return s.fromCaller.Write(p) }

// Close closes the WebSocket.
func (s *socket) Close() error {
	_ = s.out.Close()
	return s.conn.Close()
}

// assembler collects one direction of a WebSocket into whole messages and control frames.
type assembler struct {
	control io.Writer
	message func(frames, text []byte) error

	reader               websocket.Reader
	frames, controlFrame []byte
	text                 bytes.Buffer
}

// Write implements io.Writer.
func (a *assembler) Write(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		part, held := a.reader.Next(p[n:], &a.text), &a.frames
		if part.Control {
			held = &a.controlFrame
		}
		*held = append(*held, p[n:n+part.Size]...)
		switch n += part.Size; {
		case len(*held) > maxMessage:
			err = fmt.Errorf("an event has more than %d bytes", maxMessage)
		case part.End && part.Control:
			_, err = a.control.Write(a.controlFrame)
			a.controlFrame = nil
		case part.End:
			err = a.message(a.frames, a.text.Bytes())
			a.frames, a.text = nil, bytes.Buffer{} // an idle WebSocket keeps no large buffer
		}
	}
	return n, err
}
