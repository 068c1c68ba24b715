package metering

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/websocket"
)

const (
	// maxSessionWait bounds how long an event waits for capacity. The provider's pings are not
	// answered meanwhile, and it closes the WebSocket after about 20 seconds.
	maxSessionWait = 10 * time.Second
	// maxEvent bounds an event that is buffered until its type is known, in bytes. It is more than
	// providers accept.
	maxEvent = 32 << 20
	// maxOpenResponses bounds the responses in progress on one WebSocket.
	maxOpenResponses = 64
)

// session is a WebSocket on which events request responses. Its bytes are forwarded unchanged in
// both directions. An event that requests a response is buffered until it is admitted. If it is
// denied, it is dropped, the caller gets an error event, and the WebSocket stays open.
type session struct {
	engine    *Engine
	call      *Call
	handshake *http.Request
	upstream  string // see upstreamOf
	conn      io.ReadWriteCloser
	id        string          // the estimator's key for the length of the conversation
	stopping  <-chan struct{} // closed by Drainer.Stop

	// Only Write uses these.
	callerFrames websocket.Reader
	intent       dialect.IntentReader
	held         []byte // frames of a message that may request a response
	// backpressure is a semaphore, held while the caller's events must wait. See enforceLimits.
	backpressure chan struct{}
	// standby has the money of the next response that the provider starts by itself, while no other
	// is admitted. It is nil in a session without such responses, or without a limit on money.
	standby    atomic.Pointer[meter]
	standbyDue atomic.Bool // it was released, and must be reserved again

	// The provider's bytes reach the caller through a pipe, so that error events can be inserted.
	out *io.PipeReader

	mu             sync.Mutex // guards these fields, and orders the writes to the pipe
	in             *io.PipeWriter
	providerFrames websocket.Reader
	answer         *dialect.Answer
	refusals       []byte            // error events to insert at the next message boundary
	open           []sessionResponse // oldest first
	ended          bool

	// Only readLoop uses these.
	unrequested               []unrequested // not charged yet
	model, transcriptionModel string        // empty while unknown
}

func newSession(e *Engine, c *Call, r *http.Request) *session {
	stopping, _ := cmp.Or(c.Drainer, &e.drainer).signals()
	return &session{engine: e, call: c, handshake: r, upstream: upstreamOf(r, c.Route),
		answer: c.Route.NewMessages(), model: c.Route.Model, backpressure: make(chan struct{}, 1),
		stopping: stopping}
}

func (s *session) newMeter(r dialect.Request) *meter {
	return s.engine.newMeter(s.handshake.Context(), s.call, r, s.upstream)
}

func (s *session) reserve(m *meter) (*dialect.Denial, error) {
	return m.reserve(s.handshake.Context(), min(s.call.MaxWait, maxSessionWait))
}

// connect sends the handshake. If the provider accepts it, the session is the response's body.
func (s *session) connect(base http.RoundTripper) (*http.Response, error) {
	sent := s.handshake.Clone(s.handshake.Context())
	sent.Header.Del("Sec-Websocket-Extensions") // compressed messages could not be parsed
	defer func() {
		if s.conn == nil {
			s.releaseStandby()
		}
	}()
	resp, err := base.RoundTrip(sent)
	if err != nil || resp.StatusCode != http.StatusSwitchingProtocols {
		return resp, err
	}
	conn, ok := resp.Body.(io.ReadWriteCloser)
	if !ok {
		return resp, nil // the caller cannot send events
	}
	s.conn, s.id = conn, fmt.Sprint("session ", s.engine.sessionIDs.Add(1))
	s.out, s.in = io.Pipe()
	go s.readLoop() // until conn is closed, which the caller has to do
	resp.Body = s
	return resp, nil
}

// Write forwards the caller's bytes. It blocks while an event waits for capacity.
func (s *session) Write(p []byte) (int, error) {
	s.backpressure <- struct{}{}
	<-s.backpressure
	for rest := p; len(rest) > 0; {
		part := s.callerFrames.Next(rest, &s.intent)
		if err := s.forward(rest[:part.Size], part); err != nil {
			return len(p) - len(rest), err
		}
		rest = rest[part.Size:]
	}
	return len(p), nil
}

// forward sends a part of a frame, or buffers it while its message may request a response.
func (s *session) forward(raw []byte, part websocket.Part) error {
	intent, complete := s.intent.Intent, part.End && !part.Control
	if complete {
		s.intent.Reset()
	}
	if len(s.held) > 0 || !part.Control && intent != dialect.OtherThan {
		if s.held = append(s.held, raw...); len(s.held) > maxEvent {
			return fmt.Errorf("an event has more than %d bytes", maxEvent)
		}
		if !complete && intent != dialect.OtherThan {
			return nil
		}
		raw, s.held = s.held, nil
	}
	if complete && intent == dialect.AnAnswer {
		return s.forwardRequest(raw)
	}
	_, err := s.conn.Write(raw)
	return err
}

// forwardRequest sends an event that requests a response, if it is admitted.
func (s *session) forwardRequest(frames []byte) error {
	m, err := s.admit(websocket.Text(frames))
	if m != nil {
		_, err = s.conn.Write(m.capFrames(frames))
	}
	return err
}

// admit opens a response for an event. If the event is rejected, it tells the caller and returns
// nil.
func (s *session) admit(event []byte) (*meter, error) {
	s.backpressure <- struct{}{}
	defer func() { <-s.backpressure }()
	m := s.newMeter(s.parseEvent(bytes.NewReader(event)))
	ids := m.request.EventIDs
	denial, err := m.request.Validate(), error(nil)
	if denial == nil {
		s.releaseStandby()
		denial, err = s.reserve(m)
	}
	switch {
	case errors.Is(err, context.Canceled):
		return nil, err
	case err != nil:
		denial = &dialect.Denial{Reason: dialect.Unavailable, Message: err.Error()}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if denial == nil && (s.ended || len(s.open) >= maxOpenResponses) {
		m.cancel()
		denial = &dialect.Denial{Message: fmt.Sprintf("%d responses are in progress", len(s.open))}
	}
	if denial != nil {
		s.refusals = append(s.refusals, websocket.Message(ids.Refuse(*denial))...)
		return nil, s.flushRefusalsLocked()
	}
	m.sent = time.Now()
	s.open = append(s.open, sessionResponse{meter: m, streamID: ids.StreamID})
	return m, nil
}

// parseEvent parses an event that requests a response.
func (s *session) parseEvent(text io.Reader) dialect.Request {
	r, _ := s.call.Route.ReadRequest(text) // text is in memory
	r.Stream = true
	if s.call.Route.Converses() {
		r.Continues = s.id
	}
	return r
}

// flushRefusalsLocked sends the pending error events if the provider is between messages.
func (s *session) flushRefusalsLocked() error {
	if len(s.refusals) == 0 || !s.providerFrames.AtBoundary() {
		return nil
	}
	_, err := s.in.Write(s.refusals)
	s.refusals = nil
	return err
}

// readLoop forwards the provider's bytes until the WebSocket is closed.
func (s *session) readLoop() {
	defer s.end()
	if !s.isStopping() { // a WebSocket that opens during a shutdown may still get one response
		done := make(chan struct{})
		defer close(done)
		go s.endOnStop(done)
	}
	buffer := make([]byte, 32<<10)
	for {
		n, err := s.conn.Read(buffer)
		if s.receive(buffer[:n]) != nil {
			return
		}
		if err != nil {
			_ = s.in.CloseWithError(err)
			return
		}
		if denial := s.enforceLimits(); denial != nil {
			s.terminate(*denial)
			return
		}
	}
}

// terminate closes the WebSocket, and tells the caller why unless a message is incomplete.
func (s *session) terminate(d dialect.Denial) {
	_ = s.conn.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.providerFrames.AtBoundary() { // the caller may be gone
		event := dialect.EventIDs{}.Refuse(d)
		_, _ = s.in.Write(append(websocket.Message(event), websocket.TryAgainLater...))
	}
	_ = s.in.Close()
}

// receive parses bytes of the provider and forwards them.
func (s *session) receive(p []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(p) > 0 {
		at := 0
		for at < len(p) {
			part := s.providerFrames.Next(p[at:], s.answer)
			at += part.Size
			if part.End && !part.Control {
				s.handleMessageLocked()
			}
			if len(s.refusals) > 0 && s.providerFrames.AtBoundary() {
				break
			}
		}
		if _, err := s.in.Write(p[:at]); err != nil {
			return err
		}
		if err := s.flushRefusalsLocked(); err != nil {
			return err
		}
		p = p[at:]
	}
	s.endIfIdleLocked()
	return nil
}

// endOnStop calls endIfIdleLocked when a shutdown begins, unless done is closed first.
func (s *session) endOnStop(done <-chan struct{}) {
	select {
	case <-s.stopping:
		s.mu.Lock()
		defer s.mu.Unlock()
		s.endIfIdleLocked()
	case <-done:
	}
}

func (s *session) isStopping() bool {
	select {
	case <-s.stopping:
		return true
	default:
		return false
	}
}

// endIfIdleLocked closes the WebSocket during a shutdown if no response is in progress.
func (s *session) endIfIdleLocked() {
	if len(s.open) > 0 || !s.providerFrames.AtBoundary() || !s.isStopping() {
		return
	}
	_, _ = s.in.Write(websocket.GoingAway) // the caller may be gone
	_ = s.in.Close()
	_ = s.conn.Close()
}

// Read returns the provider's bytes, and inserted error events.
func (s *session) Read(p []byte) (int, error) { return s.out.Read(p) }

// Close closes the WebSocket, even if responses are in progress.
func (s *session) Close() error {
	_ = s.out.Close()
	return s.conn.Close()
}

// end settles the responses that are still in progress.
func (s *session) end() {
	_ = s.conn.Close()
	s.mu.Lock()
	s.ended = true
	for _, r := range s.open {
		s.settleLocked(r, dialect.Result{})
	}
	s.open = nil
	s.mu.Unlock()
	s.chargeUnrequested()
	s.releaseStandby()
}
