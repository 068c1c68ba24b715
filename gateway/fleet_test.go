package gateway_test

import (
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
)

// limited adds a limit to the budget.
func limited(l budget.Limit) func(*budget.Budget) {
	return func(b *budget.Budget) { b.Limits = append(b.Limits, l) }
}

// TestAnswersTellWhatIsLeft, before their first byte: of the fleet's budget or, if that is less, of
// the provider's limits.
func TestAnswersTellWhatIsLeft(t *testing.T) {
	for _, tt := range []struct {
		name, path, body    string
		theirs              int64
		limit, left, others string // the headers, and where the provider's own is
	}{
		{"openai", chat, stream, 1e6, "X-Ratelimit-Limit-Tokens", "X-Ratelimit-Remaining-Tokens",
			"X-Provider-Ratelimit-Remaining-Tokens"},
		{"openai", chat, `{"model":"m"}`, 9000, "X-Ratelimit-Limit-Tokens",
			"X-Ratelimit-Remaining-Tokens", ""},
		{"anthropic", "/v1/messages", stream, 1e6, "Anthropic-Ratelimit-Tokens-Limit",
			"Anthropic-Ratelimit-Tokens-Remaining", "X-Provider-Anthropic-Ratelimit-Tokens-Remaining"},
		{"bedrock", "/model/m/converse", "{}", 0, "X-Ratelimit-Limit-Tokens",
			"X-Ratelimit-Remaining-Tokens", ""},
	} {
		t.Run(tt.name+tt.path, func(t *testing.T) {
			w := newWorld(t, provider.Config{Limits: map[string]provider.Limit{"": {Tokens: tt.theirs}}})
			resp, _ := w.door(of(tt.name)).call(tt.path, tt.body)
			limit, least, most := "30000", 25_000, tokensAnHour
			if tt.theirs == 9000 {
				limit, least, most = "9000", 8000, 9000
			}
			left, err := strconv.Atoi(resp.Header.Get(tt.left))
			if resp.Header.Get(tt.limit) != limit || err != nil || left < least || left > most {
				t.Errorf("got %v, want some %s left", resp.Header, limit)
			}
			if tt.others != "" && resp.Header.Get(tt.others) == "" {
				t.Errorf("got %v, want the provider's in %s", resp.Header, tt.others)
			}
		})
	}
}

// TestTheFleetPausesOneFamily: what one gateway is told holds for all of them, whatever accounts
// they have, but for no other model and no other key.
func TestTheFleetPausesOneFamily(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const mine, theirs = "Authorization: Bearer sk-1", "Authorization: Bearer sk-2"
		for _, by := range []string{"", "model", "key"} {
			w := newPipedWorld(t, provider.Config{Answer: func(r provider.Request) provider.Answer {
				if r.Model == "busy" && r.Header.Get("Authorization") == "Bearer sk-1" {
					return provider.Answer{Status: 429, Header: http.Header{"Retry-After": {"60"}}, Body: "{}"}
				}
				return provider.Answer{}
			}}, func(b *budget.Budget) { b.Keyed = by != "" })
			accounts := func(c *gateway.Config) {
				if by != "" {
					each(by)(c)
				}
			}
			for _, call := range []struct {
				model, key string
				want       int
				reaches    bool // the provider
			}{
				{"busy", mine, 429, true}, {"busy-2026-01-01", mine, 429, false}, {"other", mine, 200, true},
				{"busy", theirs, 200, true},
			} {
				before := len(w.provider.Requests())
				resp, text := w.door(accounts).call(chat, `{"model":"`+call.model+`"}`, call.key,
					gateway.WaitHeader+": 0.5")
				reached := len(w.provider.Requests()) > before
				if resp.StatusCode != call.want || reached != call.reaches {
					t.Errorf("each %q: %s with %s got %s %s, and the provider a call: %t", by, call.model,
						call.key, resp.Status, text, reached)
				}
				if after := resp.Header.Get("Retry-After"); !reached && (len(after) != 2 || after < "50") {
					t.Errorf("each %q: it may try again in %s seconds, want some 60", by, after)
				}
			}
		}
	})
}

// TestCountingTokensHasItsOwnLimit: agents do so 50 times in the first second, and a storm of it
// locked out real calls.
func TestCountingTokensHasItsOwnLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newPipedWorld(t, provider.Config{}, limited(budget.Limit{Metric: "counting_requests",
			Amount: 3, Per: time.Hour}))
		d := w.door(maxWait(0))
		if resp, text := d.call(chat, `{"model":"m"}`); resp.StatusCode != 200 {
			t.Fatalf("got %s %s", resp.Status, text)
		}
		for i := range 5 {
			resp, text := d.call("/v1/messages/count_tokens", `{"model":"m"}`)
			if passes := i < 3; passes != (resp.StatusCode == 200) ||
				!passes && !strings.Contains(text, "rate_limit_error") {
				t.Errorf("count %d: got %s %s", i, resp.Status, text)
			}
		}
		if resp, text := d.call(chat, `{"model":"m"}`); resp.StatusCode != 200 {
			t.Errorf("behind the storm: got %s %s", resp.Status, text)
		}
	})
}

// TestBatchJobsHaveAQueue beside the tokens of a minute, which none of them would ever fit.
func TestBatchJobsHaveAQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newPipedWorld(t, provider.Config{}, limited(budget.Limit{Metric: "queued_kilotokens",
			Kind: budget.KindSlots, Amount: 1000, Per: time.Minute}))
		d := w.door(maxWait(100 * time.Millisecond))
		if resp, text := d.call(chat, `{"model":"m"}`); resp.StatusCode != 200 {
			t.Fatalf("got %s %s", resp.Status, text)
		}
		for _, want := range []int{200, 429} {
			resp, text := d.call("/v1/batches", `{"input_file_id":"file-2400000"}`)
			if resp.StatusCode != want {
				t.Errorf("got %s %s, want %d", resp.Status, text, want)
			}
		}
	})
}
