package llm_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/test/provider"
)

// reservations records the tokens that a limiter reserves.
type reservations struct {
	llm.Limiter
	last int64
}

func (r *reservations) Reserve(ctx context.Context, c client.Cost) (*client.Reservation, error) {
	r.last = c["tokens"]
	return r.Limiter.Reserve(ctx, c)
}

func (w *world) putTokens(amount budget.Credits) {
	w.fleet.Put("llm",
		budget.Limit{Metric: "tokens", Kind: budget.KindSliding, Amount: amount, Per: time.Minute})
}

var shortResponses = provider.Config{Answer: always(provider.Answer{Input: 10, Output: 10})}

func TestReservedAndChargedByMode(t *testing.T) {
	const sonnet = "/model/us.anthropic.claude-sonnet-4-5/converse"
	const bounded, hard, optimistic = llm.OvershootBounded, llm.OvershootHard, llm.OvershootOptimistic
	for _, tt := range []struct {
		mode                 llm.Overshoot
		provider, path, body string
		reserved, charged    int64
	}{
		{bounded, "openai", chat, `{"max_tokens":9000}`, 9000, 20},
		{bounded, "openai", chat, `{}`, 4096, 20},
		{bounded, "openai", chat, `{"max_tokens":64000}`, 4096, 20},
		{bounded, "anthropic", "/v1/messages", `{"max_tokens":9000}`, 4096, 20},
		{bounded, "anthropic", "/v1/messages", `{"max_tokens":100}`, 100, 20},
		{bounded, "bedrock", sonnet, `{"inferenceConfig":{"maxTokens":20000}}`, 20_000, 60},
		{hard, "openai", chat, `{}`, 4096, 20},
		{hard, "anthropic", "/v1/messages", `{"max_tokens":9000}`, 9000, 20},
		{optimistic, "openai", chat, `{"max_tokens":9000}`, 1024, 20},
		// Azure keeps the cap charged, but not our margin.
		{bounded, "azure", chat, `{"max_tokens":9000}`, 9000, 9010},
		{hard, "azure", chat, `{"max_tokens":9000}`, 9000, 9010},
		{optimistic, "azure", chat, `{"max_tokens":9000}`, 9000, 9010},
		{bounded, "azure", chat, `{}`, 4096, 1034},
		{hard, "azure", chat, `{}`, 4096, 4106},
	} {
		inWorld(t, shortResponses, func(t *testing.T, w *world) {
			p := w.process(of(t, tt.provider), inMode(tt.mode))
			seen := &reservations{Limiter: p.limiter}
			p.transport.Limiter = seen
			resp, _ := p.call(tt.path, tt.body)
			charged := w.spent(tokens, p)
			if resp.StatusCode != http.StatusOK || seen.last < tt.reserved || seen.last > tt.reserved+5 ||
				charged != tt.charged {
				t.Errorf("%v %s %s: status %d, %d reserved, %d charged; want 200, %d and %d", tt.mode,
					tt.provider, tt.body, resp.StatusCode, seen.last, charged, tt.reserved, tt.charged)
			}
		})
	}
}

// Each of these estimates exceeds the limit, and was rejected with a permanent 400.
func TestEstimateAboveTheLimitIsSent(t *testing.T) {
	text := strings.Repeat("the ", 16_000)
	for name, body := range map[string]string{
		"web search": `{"input":"` + text + `","tools":[{"type":"web_search"}]}`,
		"long text":  `{"input":"` + text + text + `","max_output_tokens":100}`,
		"images":     `{"input":[` + strings.Repeat(`{"image_url":"http://a/b"},`, 30) + `{}]}`,
	} {
		for _, mode := range everyMode {
			inWorld(t, shortResponses, func(t *testing.T, w *world) {
				p := w.process(inMode(mode))
				resp, said := p.call("/v1/responses", body)
				if charged := w.spent(tokens, p); resp.StatusCode != http.StatusOK || charged != 20 {
					t.Errorf("%s, %v: got %s and %d tokens, want 200 and 20", name, mode, said, charged)
				}
			})
		}
	}
}

func TestCachedConversationDoesNotWait(t *testing.T) {
	var cached int64
	config := provider.Config{Answer: func(provider.Request) provider.Answer {
		cached += 1000
		return provider.Answer{Input: 5, Output: 20, CacheRead: cached - 1000, CacheWrite: 1000}
	}}
	inWorld(t, config, func(t *testing.T, w *world) {
		w.putTokens(8000)
		p := w.process(of(t, "anthropic"))
		turns := ""
		for i := range 12 {
			text := `{"role":"user","content":[{"type":"text","text":"` +
				strings.Repeat("the ", 1000) + `"`
			began := time.Now()
			resp, said := p.call("/v1/messages", `{"model":"m","max_tokens":200,"messages":[`+turns+text+
				`,"cache_control":{"type":"ephemeral"}}]}]}`)
			if waited := time.Since(began); resp.StatusCode != http.StatusOK || waited > time.Second {
				t.Fatalf("turn %d: got %s after %v, want 200 at once", i, said, waited)
			}
			turns += text + `}]},{"role":"assistant","content":"So."},`
			time.Sleep(12 * time.Second) //nolint:forbidigo // in a synctest bubble
		}
	})
}

// The margin must not keep consecutive requests from using a small limit.
func TestSmallLimitIsUsable(t *testing.T) {
	inWorld(t, shortResponses, func(t *testing.T, w *world) {
		w.putTokens(500)
		p := w.process()
		began := time.Now()
		for range 24 {
			p.call(chat, `{}`)
		}
		if waited := time.Since(began); waited > 10*time.Second {
			t.Errorf("480 of 500 tokens took %v", waited)
		}
	})
}

func TestHardModeCapFitsTheLimit(t *testing.T) {
	inWorld(t, shortResponses, func(t *testing.T, w *world) {
		p := w.process(inMode(llm.OvershootHard))
		w.putTokens(1000)           // lowered after the limiter has read it
		time.Sleep(2 * time.Minute) //nolint:forbidigo // in a synctest bubble
		p.call(chat, `{"stream":true}`)
		var limit int
		_, after, _ := strings.Cut(string(w.provider.Requests()[0].Body), `"max_completion_tokens":`)
		if _, err := fmt.Sscanf(after, "%d,", &limit); err != nil || limit != 500 {
			t.Errorf("the provider got %s, want a cap of 500", w.provider.Requests()[0].Body)
		}
		for body, want := range map[string]string{
			`{"max_tokens":1001}`: "exceeds the limit of 1000",
			`{"messages":`:        "requires an output cap",
		} {
			resp, said := p.call(chat, body)
			if resp.StatusCode != http.StatusBadRequest || !strings.Contains(said, want) {
				t.Errorf("%s: got %d %s, want 400 with %q", body, resp.StatusCode, said, want)
			}
		}
	})
}

func TestHardModeCapsWebSocketResponses(t *testing.T) {
	for path, want := range map[string]string{
		"/v1/responses":        `{"max_output_tokens":4096,"type":"response.create"}`,
		"/v1/realtime?model=m": `{"response":{"max_output_tokens":4096},"type":"response.create"}`,
	} {
		inWorld(t, shortResponses, func(t *testing.T, w *world) {
			p := w.process(inMode(llm.OvershootHard))
			c := p.talk(path)
			defer c.Close()
			p.say(c, `{"type":"response.create"}`)
			if got := string(w.provider.Requests()[1].Body); got != want {
				t.Errorf("%s: the provider got %s, want %s", path, got, want)
			}
		})
	}
}

// A user's small limit must not reduce the margin that protects a shared one.
func TestEachAccountHasItsOwnMargin(t *testing.T) {
	inWorld(t, shortResponses, func(t *testing.T, w *world) {
		w.fleet.Put("user",
			budget.Limit{Metric: "tokens", Kind: budget.KindSliding, Amount: 5000, Per: time.Minute})
		l, err := w.client().Limiter(t.Context(), "user")
		if err != nil {
			t.Fatal(err)
		}
		p := w.process()
		user, shared := &reservations{Limiter: l}, &reservations{Limiter: p.limiter}
		p.transport.LimitersFor = func(context.Context, string) []llm.Limiter {
			return []llm.Limiter{user, shared}
		}
		p.call(chat, `{}`)
		if user.last != 2000 || shared.last != 4096 {
			t.Errorf("reserved %d of the user's limit and %d of the shared one, want 2000 and 4096",
				user.last, shared.last)
		}
	})
}
