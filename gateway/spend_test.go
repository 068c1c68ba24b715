package gateway_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/gateway"
)

const (
	microdollarPerToken = "{model: m, input: 1, output: 1}"
	longAsk             = `{"model":"m","max_tokens":5000}`
)

// The end of a deployment's budget truncated responses that another deployment could serve whole.
func TestCapIsLoweredOnlyIfNoDeploymentHasTheMoney(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("a", "openai").Budget = s.put("a", "", hourly("microdollars", 1000))
		s.deploy("b", "openai")
		s.cfg.Prices = priceTable(t, microdollarPerToken)
		s.start()
		s.expect(200, "b", chat, longAsk)
		s.expect(200, "a", chat, ask("m"))
		s.handle("b", respond(503, "{}"))
		s.expect(200, "b a", chat, longAsk)
		if got := s.received[len(s.received)-1].body; !strings.Contains(got, `"max_tokens":917`) {
			t.Errorf("got %s, want a cap of 917", got)
		}
		resp, _ := s.call(chat, longAsk)
		if got := resp.Header.Get("X-Leased-Output-Cap"); got != "902" {
			t.Errorf("got the header %q, want a cap of 902", got)
		}
	})
}

// An overloaded deployment charged the caller its input, and a dropped stream charged nothing.
func TestCostOfAStreamThatFailsOver(t *testing.T) {
	const usage = `"usage":{"input_tokens":700,"output_tokens":1}}}`
	const start = `{"type":"message_start","message":{` + usage
	const failed = `{"type":"response.failed","response":{"error":{"code":"server_error"},` + usage
	for events, want := range map[string]budget.Credits{
		sseOf(start, overloadEvent): 15, sseOf(start): 716, sseOf(failed): 716,
	} {
		inSite(t, func(t *testing.T, s *site) {
			s.deploy("a", "anthropic")
			s.deploy("b", "anthropic")
			s.cfg.Prices = priceTable(t, microdollarPerToken)
			s.cfg.Limits = []gateway.Limit{{Budget: s.put("spend", "", hourly("microdollars", 1e6))}}
			s.handle("a", inParts(0, events))
			s.start()
			s.expect(200, "a b", "/v1/messages", `{"model":"m","stream":true}`)
			if got := s.used("spend", "")[0]; got != want {
				t.Errorf("%q: got %d microdollars, want %d", events, got, want)
			}
		})
	}
}

func TestStatusCountsRequestsThatWaitForMoney(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("a", "openai")
		s.cfg.Prices = priceTable(t, microdollarPerToken)
		s.cfg.Limits = []gateway.Limit{{Budget: s.put("spend", "", hourly("microdollars", 6000))}}
		s.handle("a", inParts(2*time.Second, "{", `"usage":{"completion_tokens":1}}`))
		s.start()
		for range 2 {
			go s.call(chat, longAsk)
		}
		if pass(time.Second); s.Status().Waiting != 1 {
			t.Errorf("got %+v, want 1 waiting", s.Status())
		}
		if pass(time.Minute); s.Status().Waiting != 0 {
			t.Errorf("got %+v, want none waiting", s.Status())
		}
	})
}
