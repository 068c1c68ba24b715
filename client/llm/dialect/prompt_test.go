package dialect

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const cacheMarker = `,"cache_control":{"type":"ephemeral"}`

// textBlock returns a content block of about so many tokens, which differs by its label.
func textBlock(label any, tokens int, marker string) string {
	return fmt.Sprintf(`{"type":"text","text":"%v %s"%s}`, label,
		strings.Repeat("the ", tokens), marker)
}

// conversation returns an Anthropic request with turns of 1,000 tokens. Only the last has a marker.
func conversation(system string, turns int, marker string) string {
	var b strings.Builder
	for i := range turns - 1 {
		fmt.Fprintf(&b, `{"role":"user","content":"%d %s"},{"role":"assistant","content":"So."},`, i,
			strings.Repeat("the ", 1000))
	}
	return `{"model":"m","messages":[` + b.String() + `{"role":"user","content":[` +
		textBlock(turns-1, 1000, marker) + `]}],"system":"` + system + `"}`
}

func completed(u Usage) Result {
	return Result{Status: 200, Reported: true, Complete: true, Usage: u}
}

func wantAbout(t *testing.T, what string, got, want int64) {
	t.Helper()
	if slack := want/10 + 50; got < want-slack || got > want+slack {
		t.Errorf("%s: got %d tokens, want about %d", what, got, want)
	}
}

// A cached conversation was estimated as fresh input on every turn, until it exceeded the limit.
func TestCachedTurnsAreNotEstimatedAsFresh(t *testing.T) {
	p := provider(t, "anthropic")
	var e Estimator
	// This process sees every third turn, as one of three gateways does.
	for _, turns := range []int64{1, 4, 7, 10, 100, 103} {
		r := read(t, p, messages, conversation("a", int(turns), cacheMarker))
		if got := e.Estimate("m", r); turns > 1 && turns != 100 {
			wantAbout(t, fmt.Sprint("cache writes of turn ", turns), got.CacheWrite+got.Input, 3000)
			wantAbout(t, fmt.Sprint("cache reads of turn ", turns), got.CacheRead, (turns-3)*1000)
		}
		e.Learn("m", r, completed(Usage{Input: 5, CacheRead: (turns - 1) * 1000, CacheWrite: 1000}))
	}
	for name, body := range map[string]string{
		"system prompt": conversation("b", 5, cacheMarker),
		"model":         strings.Replace(conversation("a", 5, cacheMarker), `"m"`, `"other"`, 1),
	} {
		if got := e.Estimate("m", read(t, p, messages, body)); got.CacheRead > 50 {
			t.Errorf("another %s: %d tokens are estimated as cached, want none", name, got.CacheRead)
		}
	}
}

func TestSharedPrefixIsCachedForOtherQuestions(t *testing.T) {
	for name, body := range map[string]func(question string) string{
		"system prompt": func(q string) string {
			return `{"messages":[{"content":[` + textBlock(q, 2000, "") + `]}],"system":[` +
				textBlock("rules", 50_000, cacheMarker) + `]}`
		},
		"document": func(q string) string {
			return `{"messages":[{"content":[` + textBlock("book", 50_000, cacheMarker) + `,` +
				textBlock(q, 2000, "") + `]}]}`
		},
	} {
		p := provider(t, "anthropic")
		var e Estimator
		first := read(t, p, messages, body("who"))
		e.Learn("m", first, completed(Usage{Input: 2000, CacheWrite: 50_000}))
		got := e.Estimate("m", read(t, p, messages, body("why")))
		wantAbout(t, name+", cached", got.CacheRead, 50_000)
		wantAbout(t, name+", fresh", got.Input+got.CacheWrite, 2000)
	}
}

// A turn with a new thinking budget was expected to hit the cache, and so exceeded its budget.
func TestANewThinkingBudgetMissesTheCache(t *testing.T) {
	p := provider(t, "anthropic")
	turn := func(turns, thinking int) Request {
		return read(t, p, messages, fmt.Sprintf(`{"max_tokens":9000,"thinking":{"budget_tokens":%d},%s`,
			thinking, conversation("a", turns, cacheMarker)[1:]))
	}
	var e Estimator
	e.Learn("m", turn(5, 1024), completed(Usage{CacheWrite: 5000}))
	wantAbout(t, "the same budget", e.Estimate("m", turn(6, 1024)).CacheRead, 5000)
	wantAbout(t, "another budget", e.Estimate("m", turn(6, 2048)).CacheRead, 0)
}

func TestCachedPrefixesAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const hour = `,"cache_control":{"type":"ephemeral","ttl":"1h"}`
		for _, tt := range []struct {
			name, provider, marker string
			idle                   time.Duration
			miss                   bool
			want                   int64
		}{
			{"in use", "anthropic", cacheMarker, 4 * time.Minute, false, 5000},
			{"expired", "anthropic", cacheMarker, 6 * time.Minute, false, 0},
			{"long TTL", "anthropic", hour, 50 * time.Minute, false, 5000},
			{"after a miss", "anthropic", cacheMarker, 0, true, 0},
			{"implicit cache", "groq", "", 0, false, 5000},
		} {
			p := provider(t, tt.provider)
			var e Estimator
			r := read(t, p, messages, conversation("a", 5, tt.marker))
			e.Learn("m", r, completed(Usage{CacheRead: 5000}))
			if tt.miss {
				e.Learn("m", r, completed(Usage{Input: 5000}))
			}
			time.Sleep(tt.idle) //nolint:forbidigo // in a synctest bubble
			next := read(t, p, messages, conversation("a", 6, tt.marker))
			wantAbout(t, tt.name, e.Estimate("m", next).CacheRead, tt.want)
		}
	})
}

func TestToolInputIsLearned(t *testing.T) {
	var e Estimator
	r := read(t, provider(t, "openai"), responses, `{"input":"news","tools":[{"type":"web_search"}]}`)
	e.Learn("m", r, completed(Usage{Input: 17_000}))
	wantAbout(t, "a short question with a search", e.Estimate("m", r).Input, 17_000)
}
