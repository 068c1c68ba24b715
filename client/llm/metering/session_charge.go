package metering

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/leased-io/leased/client/llm/dialect"
)

// sessionResponse is a response in progress on a WebSocket.
type sessionResponse struct {
	meter     *meter // nil if the provider started the response by itself
	streamID  string
	started   bool
	id        string // known once it has started
	textBytes int64
}

// unrequested is usage that no admitted event has requested, such as a response that voice
// detection has started, or a transcription.
type unrequested struct {
	model         string
	result        dialect.Result
	transcription bool
}

// handleMessageLocked accounts for the provider's message that has just ended.
func (s *session) handleMessageLocked() {
	pause, msg := s.answer.EndMessage(), s.answer.TakeMessage()
	s.model = cmp.Or(s.call.Route.Model, msg.Model, s.model)
	s.transcriptionModel = cmp.Or(msg.TranscriptionModel, s.transcriptionModel)
	if pause > 0 {
		m := s.newMeter(s.emptyRequest(s.model))
		if len(s.open) > 0 && s.open[0].meter != nil {
			m = s.open[0].meter
		}
		go m.pause(context.Background(), pause, false) // for fleetTimeout at most
	}
	i := s.responseOfLocked(msg)
	switch {
	case msg.Kind == dialect.Transcribed:
		msg.Complete = true
		s.unrequested = append(s.unrequested,
			unrequested{cmp.Or(s.transcriptionModel, s.model), msg.Result, true})
	case msg.Kind == dialect.ResponseStarted && i >= 0:
		s.open[i].started, s.open[i].id = true, msg.ID
	case msg.Kind == dialect.ResponseStarted && len(s.open) < maxOpenResponses:
		s.open = append(s.open, sessionResponse{streamID: msg.StreamID, started: true, id: msg.ID})
	case msg.Complete && i >= 0:
		s.settleLocked(s.open[i], msg.Result)
		s.open = slices.Delete(s.open, i, i+1)
	case msg.Complete && msg.Reported:
		s.settleLocked(sessionResponse{}, msg.Result)
	case i >= 0:
		s.open[i].textBytes += msg.TextBytes
	}
}

// responseOfLocked returns the index of the open response that a message belongs to, or -1.
// Responses with the same stream ID start in the order of their requests.
func (s *session) responseOfLocked(msg dialect.Message) int {
	// In a conversation, an error that has no response ID rejects an event of the caller. It does
	// not end a response that has started.
	waitingOnly := msg.Kind == dialect.ResponseStarted ||
		msg.Failed && msg.ID == "" && s.call.Route.Converses()
	if msg.ID != "" && !waitingOnly {
		if i := slices.IndexFunc(s.open, func(r sessionResponse) bool { return r.id == msg.ID }); i >= 0 {
			return i
		}
	}
	return slices.IndexFunc(s.open, func(r sessionResponse) bool {
		return r.streamID == msg.StreamID && (!waitingOnly || !r.started)
	})
}

// settleLocked charges a response that has ended with result.
func (s *session) settleLocked(r sessionResponse, result dialect.Result) {
	result.TextBytes += r.textBytes
	if r.meter != nil {
		r.meter.settle(result)
	} else {
		s.unrequested = append(s.unrequested, unrequested{s.model, result, false})
	}
}

// chargeUnrequested charges the pending unrequested usage, as debt if necessary, and returns the
// models that it has charged.
func (s *session) chargeUnrequested() (models []string) {
	for _, u := range s.unrequested {
		m := s.newMeter(s.emptyRequest(u.model))
		if !u.result.Reported && !u.result.Complete {
			// The response was interrupted, but it has read the conversation.
			u.result.Usage.Input = m.estimate.InputTokens()
		}
		m.chargeUnreserved(context.Background(), u.result)
		if !slices.Contains(models, u.model) {
			models = append(models, u.model)
		}
	}
	s.unrequested = nil
	return models
}

// checkCapacity waits until the budgets would admit the smallest request to a model, and returns a
// denial if they do not. It charges nothing, but keeps the money of one response as the standby.
func (s *session) checkCapacity(model string) (*dialect.Denial, error) {
	m := s.newMeter(s.emptyRequest(model))
	m.estimate.Usage = dialect.Usage{Requests: 1, Input: 1, Output: 1, Seconds: 1}
	m.request.MaxOutput, m.estimate.Typical, m.standby = 1, 1, true
	// The caller's other requests may fill a concurrency limit, which is no reason to end a session.
	m.accounts = slices.DeleteFunc(m.accounts, func(a *account) bool {
		return hasSlots(&a.status) && !slices.ContainsFunc(dialect.Metrics(), a.has)
	})
	s.releaseStandby()
	denial, err := s.reserve(m)
	if denial != nil || err != nil {
		return denial, err
	}
	for _, a := range m.accounts {
		a.reservation.Cancel()
	}
	if m.reservesMoney() {
		s.standby.Store(m)
	} else {
		release(m.accounts)
	}
	return nil, nil
}

// releaseStandby refunds the standby, and marks it as due again.
func (s *session) releaseStandby() {
	if m := s.standby.Swap(nil); m != nil {
		release(m.accounts)
		s.standbyDue.Store(true)
	}
}

// enforceLimits charges unrequested usage. Because the provider starts such work from the caller's
// audio, it then holds back the caller's events until the budgets have capacity again. It returns a
// denial if they do not in time.
func (s *session) enforceLimits() *dialect.Denial {
	ended := slices.ContainsFunc(s.unrequested, func(u unrequested) bool { return !u.transcription })
	models := s.chargeUnrequested()
	if len(models) == 0 && !s.standbyDue.Load() {
		return nil
	}
	select {
	case s.backpressure <- struct{}{}:
		defer func() { <-s.backpressure }()
	default:
		return nil // an event is waiting for admission, which holds back the later ones
	}
	s.mu.Lock()
	// A response in progress may itself hold the capacity, and cannot end while this goroutine waits.
	busy := slices.ContainsFunc(s.open, func(r sessionResponse) bool {
		return r.meter != nil || s.standby.Load() != nil && !ended
	})
	s.mu.Unlock()
	if busy {
		return nil
	}
	if s.standby.Load() != nil || s.standbyDue.Load() { // the last check leaves the standby
		models = append(slices.DeleteFunc(models, func(m string) bool { return m == s.model }), s.model)
	}
	for _, model := range models {
		denial, err := s.checkCapacity(model)
		if err != nil {
			return &dialect.Denial{Reason: dialect.Unavailable, Message: err.Error()}
		}
		if denial != nil {
			return denial
		}
	}
	s.standbyDue.Store(false)
	return nil
}

// emptyRequest returns the request of a response that no event describes.
func (s *session) emptyRequest(model string) dialect.Request {
	r := s.parseEvent(http.NoBody)
	r.Model = model
	return r
}
