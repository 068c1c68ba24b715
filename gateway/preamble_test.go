package gateway_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/gateway"
)

const overloadEvent = `{"type":"error","error":{"type":"overloaded_error"}}`

func TestStreamFailover(t *testing.T) {
	start := sseOf(`{"type":"message_start","message":{"usage":{"input_tokens":7}}}`)
	overload, text := sseOf(overloadEvent), sseOf(`{"delta":{"text":"a"}}`)
	for name, tt := range map[string]struct {
		pause time.Duration
		parts []string
		hosts string
	}{
		"overload":       {time.Second, []string{start, overload}, "a b"},
		"left open":      {time.Hour, []string{start + overload, ""}, "a b"},
		"truncated":      {0, []string{start}, "a b"},
		"after content":  {time.Second, []string{start, text, overload}, "a"},
		"caller's fault": {0, []string{start, sseOf(`{"type":"error","error":{"type":"x"}}`)}, "a"},
		"too late":       {16 * time.Second, []string{start, overload}, "a"},
		"too long":       {0, []string{start, strings.Repeat(": ping\n\n", 70_000), overload}, "a"},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(t *testing.T, s *site) {
				s.deploy("a", "anthropic").Budget = s.put("a", "", hourly("input_tokens", 10_000))
				s.deploy("b", "anthropic")
				s.cfg.Limits = []gateway.Limit{{Budget: s.put("caller", "", hourly("requests", 10))}}
				s.handle("a", inParts(tt.pause, tt.parts...))
				s.start()
				began := time.Now()
				got := s.expect(200, tt.hosts, "/v1/messages", stream)
				if tt.hosts == "a" && got != strings.Join(tt.parts, "") ||
					tt.hosts != "a" && strings.Contains(got, start) || time.Since(began) > time.Minute {
					t.Errorf("got %.300q after %s", got, time.Since(began))
				}
				if caller, a := s.used("caller", "")[0], s.used("a", "")[0]; caller != 1 || a != 7 {
					t.Errorf("the caller is charged %d requests and a %d tokens, want 1 and 7", caller, a)
				}
			})
		})
	}
}

func TestEveryStreamFails(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		for _, name := range []string{"a", "b"} {
			s.deploy(name, "anthropic")
			s.handle(name, inParts(0, sseOf(overloadEvent)))
		}
		s.start()
		if got := s.expect(200, "a b", "/v1/messages", stream); got != sseOf(overloadEvent) {
			t.Errorf("got %q, want the error event", got)
		}
		pass(time.Minute)
		s.handle("b", respond(529, "{}"))
		s.expect(529, "a b", "/v1/messages", stream)
	})
}

func TestAccountWithoutCreditIsTriedLast(t *testing.T) {
	for status, body := range map[int]string{
		400: `{"error":{"message":"Your credit balance is too low."}}`,
		429: `{"error":{"code":"insufficient_quota"}}`,
		200: sseOf(`{"error":{"code":"insufficient_quota"}}`),
	} {
		inSite(t, func(t *testing.T, s *site) {
			s.deploy("a", "openai")
			s.deploy("b", "openai")
			s.handle("a", respond(status, body))
			s.start()
			s.expect(200, "a b", chat, stream)
			s.expect(200, "b", chat, stream)
		})
	}
}
