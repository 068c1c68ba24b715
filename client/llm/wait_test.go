package llm_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/test/provider"
)

// TestBurstsWait: 100 calls at once, of 600 tokens each, against 30,000 a minute. Counting after
// the answer would let all of them pass, and so would a limit for each process.
func TestBurstsWait(t *testing.T) {
	config := provider.Config{
		Limits: map[string]provider.Limit{
			"": {Tokens: tokensPerMinute, Window: provider.Fixed, CapAhead: true},
		},
		Answer: always(provider.Answer{Input: 100, Output: 500,
			Before: func(context.Context, int) { pass(time.Second) }}),
	}
	inWorld(t, config, func(t *testing.T, w *world) {
		var calls sync.WaitGroup
		began := time.Now()
		for range 4 {
			// By its length the prompt has only 75 tokens, so that 52 unsettled calls would fit.
			p := w.process(of(t, "openai"), func(tr *llm.Transport) {
				tr.Provider.Count = func(text string) int { return len(text) / 3 }
			})
			for range 25 {
				calls.Go(func() {
					resp, text := p.call(chat,
						`{"model":"m","max_tokens":500,"messages":[{"content":"`+strings.Repeat("x", 300)+`"}]}`)
					if resp.StatusCode != 200 {
						t.Errorf("got %s %s", resp.Status, text)
					}
				})
			}
		}
		calls.Wait()
		r := w.provider.Report()
		if r.Calls != 100 || r.Refused != 0 || r.WorstTokens > 2*tokensPerMinute ||
			time.Since(began) < time.Minute {
			t.Errorf("after %s the provider has seen %+v", time.Since(began), r)
		}
	})
}

// TestAnEstimateAboveTheLimitIsSent: it used to get a permanent 400.
func TestAnEstimateAboveTheLimitIsSent(t *testing.T) {
	inWorld(t, provider.Config{}, func(t *testing.T, w *world) {
		p := w.process(func(tr *llm.Transport) {
			of(t, "openai")(tr)
			tr.Provider.Charge.Output = 2 * tokensPerMinute
		})
		for _, body := range []string{`{"model":"m","max_tokens":30001}`, `{"model":"m"}`} {
			if resp, text := p.call(chat, body); resp.StatusCode != 200 {
				t.Errorf("%s: got %s %s", body, resp.Status, text)
			}
		}
	})
}

// TestWaitingHasAnEnd that the caller's SDK understands.
func TestWaitingHasAnEnd(t *testing.T) {
	inWorld(t, provider.Config{}, func(t *testing.T, w *world) {
		p := w.process(func(tr *llm.Transport) { tr.MaxWait = 2 * time.Second })
		p.exhaust()
		began := time.Now()
		resp, text := p.call(chat, `{"model":"m"}`)
		if resp.StatusCode != 429 || resp.Header.Get("Retry-After") == "" ||
			!strings.Contains(text, "rate_limit_exceeded") ||
			time.Since(began) != 2*time.Second {
			t.Errorf("after %s got %s %v %s", time.Since(began), resp.Status, resp.Header, text)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err := p.fails(ctx, chat, `{"model":"m"}`)
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want the caller's deadline", err)
		}
		if r := w.provider.Report(); r.Calls != 0 {
			t.Errorf("the provider was called %d times", r.Calls)
		}
	})
}

// TestSDKsWaitForTheNextWindow: they were told to give up after 50 seconds, although the next one
// began 10 seconds later.
func TestSDKsWaitForTheNextWindow(t *testing.T) {
	inWorld(t, provider.Config{}, func(t *testing.T, w *world) {
		p := w.process(func(tr *llm.Transport) { tr.MaxWait = 50 * time.Second })
		p.exhaust()
		resp, text := p.call(chat, `{"model":"m"}`)
		if resp.Header.Get("X-Should-Retry") != "" || !strings.Contains(text, "retry after") {
			t.Errorf("early in a window: got %v %s", resp.Header, text)
		}
	})
}

// TestTheRefusedDoNotComeBackTogether: each is told another time to try again.
func TestTheRefusedDoNotComeBackTogether(t *testing.T) {
	inWorld(t, provider.Config{}, func(t *testing.T, w *world) {
		p := w.process(func(tr *llm.Transport) { tr.MaxWait = time.Second })
		p.exhaust()
		var told sync.Map
		var calls sync.WaitGroup
		for range 20 {
			calls.Go(func() {
				resp, _ := p.call(chat, `{"model":"m"}`)
				told.Store(resp.Header.Get("Retry-After-Ms"), true)
			})
		}
		calls.Wait()
		times := 0
		told.Range(func(any, any) bool { times++; return true })
		if times < 10 {
			t.Errorf("20 callers are told %d times at which to try again", times)
		}
	})
}

// TestFreeCallsPassWhileTheBudgetIsEmpty: agents count tokens some 50 times as they start.
func TestFreeCallsPassWhileTheBudgetIsEmpty(t *testing.T) {
	inWorld(t, provider.Config{}, func(t *testing.T, w *world) {
		p := w.process()
		p.exhaust()
		began := time.Now()
		for _, path := range []string{"/v1/messages/count_tokens", "/v1/batches"} {
			if resp, text := p.call(path, `{"model":"m"}`); resp.StatusCode != 200 {
				t.Errorf("%s: got %s %s", path, resp.Status, text)
			}
		}
		if time.Since(began) > 0 {
			t.Error("they have waited")
		}
	})
}

// TestOnlyTheProvidersWordPausesOthers: one hopeless call once paused everybody for hours.
func TestOnlyTheProvidersWordPausesOthers(t *testing.T) {
	refusals := 0
	config := provider.Config{Answer: func(r provider.Request) provider.Answer {
		if r.Model == "busy" && refusals == 0 {
			refusals++
			return provider.Answer{Status: 429, Header: http.Header{"Retry-After": {"20"}}, Body: "{}"}
		}
		if r.Model == "hopeless" {
			return provider.Answer{Status: 429, Body: `{"error":{"message":"slow down"}}`}
		}
		return provider.Answer{}
	}}
	inWorld(t, config, func(t *testing.T, w *world) {
		p := w.process()
		took := func(model string) time.Duration {
			began := time.Now()
			p.call(chat, `{"model":"`+model+`"}`)
			return time.Since(began)
		}
		for range 3 {
			if d := took("hopeless"); d > 0 {
				t.Errorf("a refusal without a time made the next call wait %s", d)
			}
		}
		took("busy")
		if d := took("busy-2026-01-01"); d != 20*time.Second {
			t.Errorf("the next call of the family waited %s, want 20s", d)
		}
		took("busy")
		if d := took("other"); d > 0 {
			t.Errorf("another family waited %s", d)
		}
		synctest.Wait()
	})
}
