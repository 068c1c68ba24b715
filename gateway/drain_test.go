package gateway_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/gateway"
)

func sseOf(events ...string) string {
	return "data: " + strings.Join(events, "\n\ndata: ") + "\n\n"
}

// inParts sends the parts of a body with a pause between them, until the request is cancelled.
func inParts(pause time.Duration, parts ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		for i, part := range parts {
			if i > 0 {
				select {
				case <-time.After(pause):
				case <-r.Context().Done():
					return
				}
			}
			_, _ = io.WriteString(w, part)
			_ = http.NewResponseController(w).Flush()
		}
	}
}

// disconnect starts a gateway with the budget "caller", and leaves a response after its first part.
func (s *site) disconnect(path, body string, h http.HandlerFunc) {
	s.t.Helper()
	s.deploy("a", "openai")
	s.cfg.Limits = []gateway.Limit{{Budget: s.put("caller", "", hourly("tokens", 100_000))}}
	s.handle("a", h)
	s.start()
	ctx, cancel := context.WithCancel(s.t.Context())
	resp, err := s.send(ctx, path, body)
	if err != nil {
		s.t.Fatal(err)
	}
	synctest.Wait()
	cancel()
	_ = resp.Body.Close()
	synctest.Wait()
}

const finishChunk = `{"choices":[{"delta":{"content":"word"},"finish_reason":"stop"}]}`

// TestUsageAfterDisconnect: a caller that left at the finish reason paid only for the visible text.
// The gateway is closed before the usage arrives, and must wait for it.
func TestUsageAfterDisconnect(t *testing.T) {
	const usage, two = `"usage":{"input_tokens":10,"output_tokens":800}}`, `{"stream":true,"n":2}`
	last, blockEnd := sseOf("{"+usage, "[DONE]"), sseOf(`{"type":"content_block_stop"}`)
	for name, tt := range map[string]struct {
		path, body string
		parts      []string
		reported   bool
	}{
		"finished":     {chat, stream, []string{sseOf(finishChunk), last}, true},
		"all choices":  {chat, two, []string{sseOf(finishChunk, finishChunk), last}, true},
		"one of two":   {chat, two, []string{sseOf(finishChunk), last}, false},
		"generating":   {chat, stream, []string{sseOf(`{"choices":[{"text":"a"}]}`), last}, false},
		"not streamed": {chat, "{}", []string{`{"choices":[],`, usage}, true},
		"last block": {"/v1/messages", stream, []string{blockEnd,
			sseOf(`{"type":"message_delta",`+usage, `{"type":"message_stop"}`)}, true},
		"another block": {"/v1/messages", stream,
			[]string{blockEnd, sseOf(`{"type":"content_block_start"}`), last}, false},
		"responses": {"/v1/responses", stream, []string{sseOf(`{"type":"response.output_text.done"}`),
			sseOf(`{"type":"response.completed","response":{` + usage + "}")}, true},
		"gemini": {"/v1beta/models/m:streamGenerateContent", "{}", []string{
			`[{"candidates":[{"finishReason":"STOP"}]}`,
			`,{"usageMetadata":{"promptTokenCount":10,"thoughtsTokenCount":800}}]`}, true},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(t *testing.T, s *site) {
				s.disconnect(tt.path, tt.body, inParts(time.Second, tt.parts...))
				if got := s.used("caller", "")[0]; tt.reported && got != 810 || !tt.reported && got > 110 {
					t.Errorf("the caller is charged %d tokens, want the reported 810: %t", got, tt.reported)
				}
			})
		})
	}
}

func TestDrainIsBounded(t *testing.T) {
	for wait, draining := range map[time.Duration]int64{time.Second: 1, 31 * time.Second: 0} {
		inSite(t, func(t *testing.T, s *site) {
			s.disconnect(chat, stream, inParts(time.Hour, sseOf(finishChunk), ""))
			pass(wait)
			if got := s.Status(); got.Draining != draining || got.Open != 0 {
				t.Errorf("after %s: got %+v, want %d draining", wait, got, draining)
			}
			began := time.Now()
			if got := s.used("caller", "")[0]; got != 1 || time.Since(began) > 6*time.Second {
				t.Errorf("Close charged %d tokens in %s, want 1 in 5s", got, time.Since(began))
			}
		})
	}
}
