package metering

import (
	"maps"
	"slices"
	"sync"

	"github.com/leased-io/leased/internal/websocket"
)

// sessionRegistry has the open WebSockets of an Engine.
type sessionRegistry struct {
	mu     sync.Mutex
	open   map[*session]struct{}
	opened int64 // how many there have been
	ending bool  // EndSessions was called
}

// EndSessions closes each WebSocket, including later ones, as soon as it has no response in
// progress. It does not block.
func (e *Engine) EndSessions() {
	e.sessions.mu.Lock()
	e.sessions.ending = true
	open := slices.Collect(maps.Keys(e.sessions.open))
	e.sessions.mu.Unlock()
	for _, s := range open {
		go func() { // it may wait for a slow caller, until the WebSocket is closed
			s.mu.Lock()
			defer s.mu.Unlock()
			s.endIfIdleLocked()
		}()
	}
}

// add registers a session, and returns its sequence number.
func (r *sessionRegistry) add(s *session) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.open == nil {
		r.open = make(map[*session]struct{})
	}
	r.open[s] = struct{}{}
	r.opened++
	return r.opened
}

func (r *sessionRegistry) remove(s *session) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.open, s)
}

func (r *sessionRegistry) isEnding() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ending
}

// endIfIdleLocked closes the WebSocket if EndSessions was called and no response is in progress.
func (s *session) endIfIdleLocked() {
	if len(s.open) > 0 || !s.providerFrames.AtBoundary() || !s.engine.sessions.isEnding() {
		return
	}
	_, _ = s.in.Write(websocket.GoingAway) // the caller may be gone
	_ = s.in.Close()
	_ = s.conn.Close()
}
