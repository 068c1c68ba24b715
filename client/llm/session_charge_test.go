package llm_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/websocket"

	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/test/provider"
)

// scripted is a WebSocket whose provider side the test plays.
type scripted struct {
	*process
	caller, provider *websocket.Conn
}

func inSession(t *testing.T, path string, test func(s *scripted)) {
	t.Helper()
	inWorld(t, provider.Config{}, func(t *testing.T, w *world) {
		accepted := make(chan *websocket.Conn, 1)
		w.base = provider.Pipe(t, websocket.Server{Handler: func(c *websocket.Conn) {
			accepted <- c
			for event := ""; websocket.Message.Receive(c, &event) == nil; {
			}
		}})
		s := &scripted{process: w.process(func(tr *llm.Transport) { tr.MaxWait = time.Second })}
		s.caller = s.talk(path)
		s.provider = <-accepted
		defer s.caller.Close()
		test(s)
	})
}

func (s *scripted) request(event string) {
	s.t.Helper()
	if err := websocket.Message.Send(s.caller, event); err != nil {
		s.t.Fatal(err)
	}
	synctest.Wait()
}

// emit sends events from the provider, and checks that the caller receives them.
func (s *scripted) emit(events ...string) {
	s.t.Helper()
	for _, event := range events {
		go func() { _ = websocket.Message.Send(s.provider, event) }()
		if got := s.next(); got != event {
			s.t.Fatalf("the caller got %s, want %s", got, event)
		}
	}
}

func (s *scripted) next() (event string) {
	if err := websocket.Message.Receive(s.caller, &event); err != nil {
		return "closed"
	}
	return event
}

func (s *scripted) wantTokens(want int64) {
	s.t.Helper()
	if got := s.spent(tokens, s.process); got != want {
		s.t.Errorf("%d tokens are charged, want %d", got, want)
	}
}

func responseDone(id string, output int) string {
	return fmt.Sprintf(`{"type":"response.done","response":{"id":%q,"usage":{"output_tokens":%d}}}`,
		id, output)
}

const realtimePath = "/v1/realtime?model=m"

func TestTranscriptionsAreCharged(t *testing.T) {
	inSession(t, realtimePath, func(s *scripted) {
		const event = `{"type":"conversation.item.input_audio_transcription.completed",` +
			`"usage":{"input_tokens":500,"output_tokens":50}}`
		s.emit(`{"type":"response.created","response":{"id":"r"}}`, event, event, event)
		s.wantTokens(1650)
		s.emit(responseDone("r", 100))
		s.wantTokens(1750)
	})
}

// TestVoiceDetectionStopsAtTheLimit: responses that no event requests once passed any limit.
func TestVoiceDetectionStopsAtTheLimit(t *testing.T) {
	inSession(t, realtimePath, func(s *scripted) {
		s.emit(responseDone("a", tokensPerMinute/2), responseDone("b", tokensPerMinute))
		if got := s.next(); !strings.Contains(got, "rate_limit_exceeded") || s.next() != "closed" {
			s.t.Errorf("got %s, want a rate limit error and the end of the connection", got)
		}
		s.wantTokens(tokensPerMinute)
		r, _ := http.NewRequest(http.MethodGet, "http://provider"+realtimePath, nil)
		r.Header.Set("Upgrade", "websocket")
		if resp, err := s.transport.RoundTrip(r); err != nil || resp.StatusCode != 429 {
			s.t.Errorf("a new connection: got %v, %v, want status 429", resp, err)
		}
	})
}

func TestInterruptedVoiceResponseIsCharged(t *testing.T) {
	inSession(t, realtimePath, func(s *scripted) {
		s.emit(`{"type":"response.created","response":{"id":"r"}}`,
			`{"type":"response.output_text.delta","delta":"`+strings.Repeat("word", 100)+`"}`)
		_ = s.caller.Close()
		s.wantTokens(100)
	})
}

// TestUnrelatedErrorDoesNotSettleAResponse, which would then be charged a second time at its end.
func TestUnrelatedErrorDoesNotSettleAResponse(t *testing.T) {
	inSession(t, realtimePath, func(s *scripted) {
		s.request(ask)
		s.emit(`{"type":"response.created","response":{"id":"r"}}`, `{"delta":"some text"}`,
			`{"type":"error","error":{"code":"invalid_value"}}`, responseDone("r", 70))
		s.wantTokens(70)
	})
}

func TestStreamIDsSeparateResponses(t *testing.T) {
	inSession(t, "/v1/responses", func(s *scripted) {
		create := `{"type":"response.create","model":"m","stream_id":%q,"max_output_tokens":%d}`
		s.request(fmt.Sprintf(create, "a", 20_000))
		s.request(fmt.Sprintf(create, "b", 1000))
		s.emit(`{"type":"response.completed","stream_id":"b","response":{"usage":{"output_tokens":7}}}`)
		if got := s.spent(tokens, s.process); got < 20_007 || got > 20_100 {
			s.t.Errorf("%d tokens are charged, want the cap of a and the usage of b", got)
		}
		s.request(`{"type":"response.create","model":"m","stream_id":"c","event_id":"e1",` +
			`"max_output_tokens":20000}`)
		if got := s.next(); !strings.Contains(got, `"stream_id":"c"`) ||
			!strings.Contains(got, `"event_id":"e1"`) {
			s.t.Errorf("got %s, want an error with the IDs of the request", got)
		}
	})
}
