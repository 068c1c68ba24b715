package dialect

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestMaxInput(t *testing.T) {
	for _, tt := range []struct {
		path, body string
		low, high  int64
	}{
		{chat, `{"messages":[{"role":"user","content":"hi"}]}`, 10, 100},
		{responses, `{"input":"` + strings.Repeat("語", 1000) + `"}`, 3000, 3100},
		{"/v1/embeddings", `{"model":"m","input":[1,2,3]}`, 3, 3},
		{chat, `{"tools":[{"type":"function"},{"type":"function"}]}`, 1024, 1200},
		{responses, `{"input":[{"image_url":"https://example.com/a"}]}`, 8000, 9000},
		{responses, `{"previous_response_id":"known"}`, 100, 200},
		{responses, `{"previous_response_id":null}`, 0, 100},
		{responses, `{"conversation":"known"}`, 200, 300},
		{responses, `{"input":[{"content":[{"file_id":"f","type":"input_image"}]}]}`, 8000, 9000},
		{messages, `{"messages":[{"content":[{"source":{"url":"https://a/b"},"type":"image"}]}]}`,
			8000, 9000},
		{responses, `{"input":[{"id":"msg_1","role":"assistant","content":"Hi."}]}`, 10, 200},
		{responses, `{"tools":[{"type":"web_search"}]}`, 32_768, 36_000},
	} {
		var e Estimator
		e.continued.put("known", storedContext{tokens: 100}, maxContinued)
		got := e.Estimate("f", read(t, provider(t, "openai"), tt.path, tt.body))
		if got.MaxInput < max(tt.low, got.InputTokens()) || got.MaxInput > tt.high {
			t.Errorf("%.60s: got %d, want %d to %d", tt.body, got.MaxInput, tt.low, tt.high)
		}
	}
}

func reporting(id string, input, output int64) Result {
	return Result{Status: http.StatusOK, Reported: true, Complete: true, ID: id,
		Usage: Usage{Input: input, Output: output}}
}

func TestUnknownInputIsBoundedByTheContextWindow(t *testing.T) {
	block := func(b string) string { return `{"messages":[{"content":[` + b + `,{"text":"Q"}]}]}` }
	for _, tt := range [][2]string{
		{responses, `{"previous_response_id":"ID","input":"Q"}`},
		{responses, `{"prompt":{"id":"ID"},"input":"Q"}`},
		{responses, `{"input":[{"id":"ID"},{"role":"user","content":"Q"}]}`},
		{responses, `{"input":[{"content":[{"type":"input_file","file_id":"ID"},{"text":"Q"}]}]}`},
		{responses, `{"input":[{"content":[{"file_url":"https://a/ID"},{"text":"Q"}]}]}`},
		{chat, block(`{"type":"file","file":{"file_id":"ID"}}`)},
		{messages, block(`{"type":"document","source":{"type":"file","file_id":"ID"}}`)},
		{messages, block(`{"source":{"type":"url","url":"https://a/ID"},"type":"document"}`)},
		{messages, `{"thread":{"previous_message_id":"ID"},"messages":[{"content":"Q"}]}`},
		{converse, block(`{"document":{"source":{"s3Location":{"uri":"s3://a/ID"}}}}`)},
		{generate, `{"cachedContent":"ID","contents":[{"parts":[{"text":"Q"}]}]}`},
		{generate, `{"contents":[{"parts":[{"fileData":{"fileUri":"https://a/ID"}},{"text":"Q"}]}]}`},
		{generate, `{"contents":[{"parts":[{"text":"Q"},` +
			`{"fileData":{"fileUri":"gs://a/ID","mimeType":"video/mp4"}}]}]}`},
	} {
		var e Estimator
		request := func(id, question string) Request {
			body := strings.NewReplacer("ID", id, "Q", question).Replace(tt[1])
			return read(t, provider(t, "openai"), tt[0], body)
		}
		check := func(r Request, low, high int64) {
			got := e.Estimate("f", r)
			if n := got.InputBound(400_000); n < low || n > high || got.InputKnown() != (n < 400_000) {
				t.Errorf("%s: got %d, want %d to %d", tt[1], n, low, high)
			}
		}
		check(request("a", "Why?"), 400_000, 400_000)
		e.Learn("f", request("a", "Why?"), reporting("r", 50_000, 10))
		check(request("a", "And how?"), 50_000, 125_000)
		check(request("b", "Why?"), 400_000, 400_000)
	}
}

func TestReportedPrefixesKeepTheirSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var e Estimator
		bound := func(turns ...string) (Request, int64) {
			r := read(t, provider(t, "openai"), chat,
				`{"messages":[{"content":"`+strings.Join(turns, `"},{"content":"`)+`"}]}`)
			got := e.Estimate("f", r)
			return r, got.InputBound(0)
		}
		first := strings.Repeat("the ", 10_000)
		r, _ := bound(first)
		e.Learn("f", r, reporting("r", 7000, 10))
		if _, n := bound(first, "So.", "Why?"); n < 7000 || n > 7200 {
			t.Errorf("the next turn: got %d", n)
		}
		// The fingerprint has only the start and the length of a string.
		if _, n := bound(first[:1000] + strings.Repeat("1 ", 19_500)); n < 30_000 {
			t.Errorf("denser text of the same length: got %d", n)
		}
		time.Sleep(sizeTTL) //nolint:forbidigo // in a synctest bubble
		if _, n := bound(first); n < 14_500 || n > 14_700 {
			t.Errorf("after a day: got %d", n)
		}
	})
}

// One prompt that compresses well lowered the margin of a model with an unknown tokenizer.
func TestColdMarginOutlastsTheFirstPrompts(t *testing.T) {
	var e Estimator
	for learned := range coldPrompts + 1 {
		r := read(t, provider(t, "openai"), chat,
			`{"messages":[{"content":"`+strings.Repeat("the ", 10_000+learned)+`"}]}`)
		got, want := e.Estimate("f", r), int64(14_500)
		if learned == coldPrompts {
			want = 11_500
		}
		if n := got.InputBound(0); n < want || n > want+200 {
			t.Errorf("after %d prompts: got %d, want about %d", learned, n, want)
		}
		e.Learn("f", r, reporting("r", 7000, 10))
	}
}

func TestOutputItemsHaveAKnownSize(t *testing.T) {
	var e Estimator
	r := read(t, provider(t, "openai"), responses, `{"input":"Why?"}`)
	answer := r.call.NewAnswer(http.StatusOK, http.Header{})
	_, _ = fmt.Fprint(answer,
		`{"output":[{"id":"rs_1"}],"usage":{"input_tokens":9,"output_tokens":700}}`)
	e.Learn("f", r, answer.Result())
	got := e.Estimate("f", read(t, provider(t, "openai"), responses,
		`{"input":[{"type":"item_reference","id":"rs_1"}]}`))
	if n := got.InputBound(0); got.input.likely < 700 || n > 900 {
		t.Errorf("got %d, at most %d", got.input.likely, n)
	}
}

func TestTheDefaultTierIsLearned(t *testing.T) {
	var e Estimator
	r := read(t, provider(t, "openai"), responses, `{"input":"Why?"}`)
	check := func(reported string, responses int, want int64) {
		t.Helper()
		for range responses {
			result := reporting("r", 9, 1)
			result.service[serviceTier] = reported
			e.Learn("f", r, result)
		}
		got := e.Estimate("f", r)
		price := func(u Usage) int64 { return map[string]int64{"": 1, tierPriority: 2}[u.Tier] }
		if n := got.MaxPrice(r, 100, 100, price); n != want {
			t.Errorf("after %d responses of tier %q: got %d, want %d", responses, reported, n, want)
		}
	}
	check("", 0, 2)
	check(tierStandard, 1, 1)
	check(tierPriority, 1, 2)
	check(tierStandard, serviceMemory, 2) // a provider downgrades requests under load
	check(tierStandard, 1, 1)
}
