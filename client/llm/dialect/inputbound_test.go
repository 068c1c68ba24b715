package dialect

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

const window = 400_000

// inputBound returns the most input of a request to a model with a context window of 400,000.
func inputBound(e *Estimator, r Request) int64 {
	got := e.Estimate("f", r)
	input, _ := got.Bounds(&r, Limits{Input: window}, r.MaxOutput)
	return input
}

func TestInputBound(t *testing.T) {
	for _, tt := range []struct {
		path, body string
		low, high  int64
	}{
		{chat, `{"messages":[{"role":"user","content":"hi"}]}`, 10, 100},
		{responses, `{"input":"` + strings.Repeat("語", 1000) + `"}`, 3000, 3100},
		{responses, `{"input":"` + strings.Repeat("the ", 200_000) + `"}`, window, window},
		// A header can enlarge the window.
		{responses, `{"input":"` + strings.Repeat("the ", 500_000) + `"}`, 2e6, 2e6 + 100},
		{"/v1/embeddings", `{"model":"m","input":[1,2,3]}`, 3, 10},
		{chat, `{"tools":[{"type":"function"},{"type":"function"}]}`, 1024, 1200},
		{responses, `{"input":[{"image_url":"https://example.com/a"}]}`, 50_000, 50_200},
		{responses, `{"previous_response_id":"known"}`, 100, 200},
		{responses, `{"previous_response_id":null}`, 0, 100},
		{responses, `{"input":[{"content":[{"file_id":"f","type":"input_image"}]}]}`, 50_000, 50_200},
		{messages, `{"messages":[{"content":[{"source":{"url":"https://a/b"},"type":"image"}]}]}`,
			8800, 9000},
		{messages, `{"messages":[{"content":[{"type":"thinking","signature":"` +
			strings.Repeat("A", 9000) + `"}]}]}`, 9000, 9200},
		{responses, `{"input":[{"id":"msg_1","role":"assistant","content":"Hi."}]}`, 10, 200},
		{responses, `{"tools":[{"type":"web_search"}]}`, window, window},
	} {
		var e Estimator
		e.Learn("f", read(t, provider(t, "openai"), responses, `{}`), reporting("known", 90, 10))
		got := inputBound(&e, read(t, provider(t, "openai"), tt.path, tt.body))
		if got < tt.low || got > tt.high {
			t.Errorf("%.60s: got %d, want %d to %d", tt.body, got, tt.low, tt.high)
		}
	}
}

// A tool loop is billed for the input of each turn. One that exceeded the context window once made
// later requests assume a window of a million tokens, which hard mode rejected.
func TestToolLoopDoesNotEnlargeTheContextWindow(t *testing.T) {
	var e Estimator
	r := read(t, provider(t, "openai"), responses, `{"input":"Q","tools":[{"type":"web_search"}]}`)
	e.Learn("f", r, reporting("r", 2*window, 10))
	if likely, n := e.Estimate("f", r).Input, inputBound(&e, r); likely <= window || n != window {
		t.Errorf("got a likely input of %d and a bound of %d, want the loop's input and the window",
			likely, n)
	}
}

func reporting(id string, input, output int64) Result {
	return Result{Status: http.StatusOK, Reported: true, Complete: true, ID: id,
		Usage: Usage{Input: input, Output: output}}
}

func TestUnknownInputIsBoundedByTheContextWindow(t *testing.T) {
	block := func(b string) string { return `{"messages":[{"content":[` + b + `,{"text":"Q"}]}]}` }
	part := func(p string) string { return `{"contents":[{"parts":[` + p + `,{"text":"Q"}]}]}` }
	for _, tt := range []struct {
		path, body string
		mutable    bool // no response tells its next size
	}{
		{responses, `{"previous_response_id":"ID","input":"Q"}`, false},
		{responses, `{"input":[{"id":"ID"},{"role":"user","content":"Q"}]}`, false},
		{responses, `{"input":[{"content":[{"type":"input_file","file_id":"ID"},{"text":"Q"}]}]}`, false},
		{chat, block(`{"type":"file","file":{"file_id":"ID"}}`), false},
		{chat, block(`{"type":"file","file":{"file_data":"data:application/pdf;base64,ID"}}`), false},
		{messages, block(`{"type":"document","source":{"type":"file","file_id":"ID"}}`), false},
		{messages, `{"thread":{"previous_message_id":"ID"},"messages":[{"content":"Q"}]}`, false},
		{responses, `{"input":[{"type":"reasoning","id":"ID","summary":[]},{"content":"Q"}]}`, false},
		{generate, part(`{"fileData":{"fileUri":"https://a/v1beta/files/ID"}}`), false},

		{responses, `{"prompt":{"id":"ID"},"input":"Q"}`, true},
		{responses, `{"conversation":"ID","input":"Q"}`, true},
		{responses, `{"input":[{"content":[{"file_url":"https://a/ID"},{"text":"Q"}]}]}`, true},
		{messages, block(`{"source":{"type":"url","url":"https://a/ID"},"type":"document"}`), true},
		{converse, block(`{"document":{"source":{"s3Location":{"uri":"s3://a/ID"}}}}`), true},
		{generate, part(`{"fileData":{"fileUri":"gs://a/ID","mimeType":"video/mp4"}}`), true},
	} {
		var e Estimator
		request := func(id, question string) Request {
			body := strings.NewReplacer("ID", id, "Q", question).Replace(tt.body)
			return read(t, provider(t, "openai"), tt.path, body)
		}
		check := func(r Request, low, high int64) {
			if n := inputBound(&e, r); n < low || n > high {
				t.Errorf("%s: got %d, want %d to %d", tt.body, n, low, high)
			}
		}
		check(request("a", "Why?"), window, window)
		e.Learn("f", request("a", "Why?"), reporting("r", 50_000, 10))
		if tt.mutable {
			check(request("a", "Why?"), window, window)
		} else {
			check(request("a", "And how?"), 50_000, 50_300)
		}
		check(request("b", "Why?"), window, window)
	}
}

func TestReportedPrefixesKeepTheirSize(t *testing.T) {
	var e Estimator
	request := func(turns ...string) Request {
		return read(t, provider(t, "openai"), chat,
			`{"messages":[{"content":"`+strings.Join(turns, `"},{"content":"`)+`"}]}`)
	}
	first := strings.Repeat("the ", 10_000)
	e.Learn("f", request(first), reporting("r", 7000, 10))
	if n := inputBound(&e, request(first, "So.", "Why?")); n < 7000 || n > 7200 {
		t.Errorf("the next turn: got %d", n)
	}
	if n := inputBound(&e, request(first[:39_000]+strings.Repeat("1 ", 500))); n < 40_000 {
		t.Errorf("other text with the same start and length: got %d", n)
	}
}

// A reported size omitted the deferred tools that a later turn loads.
func TestLoadedToolsCountAsInput(t *testing.T) {
	var e Estimator
	request := func(more string) Request {
		return read(t, provider(t, "anthropic"), messages, `{"messages":[{"content":"Q"}`+more+
			`],"tools":[{"defer_loading":true,"description":"`+strings.Repeat("a", 90_000)+`"}]}`)
	}
	e.Learn("f", request(""), reporting("r", 500, 10))
	next := request(`,{"content":[{"type":"tool_result","content":[` +
		`{"type":"tool_reference","tool_name":"t"}]}]}`)
	if n := inputBound(&e, next); n < 90_000 {
		t.Errorf("got %d", n)
	}
}

// A WebSocket continues a response that the provider does not store otherwise.
func TestSessionsLearnUnstoredResponses(t *testing.T) {
	var e Estimator
	call := read(t, provider(t, "openai"), responses, "{}").call
	call.Class = Session
	first, _ := call.ReadRequest(strings.NewReader(`{"store":false}`))
	e.Learn("f", first, reporting("r", 100, 10))
	next, _ := call.ReadRequest(strings.NewReader(`{"store":false,"previous_response_id":"r"}`))
	if n := inputBound(&e, next); n > 300 {
		t.Errorf("got %d", n)
	}
}

func TestOutputItemsHaveAKnownSize(t *testing.T) {
	var e Estimator
	r := read(t, provider(t, "openai"), responses, `{"input":"Why?"}`)
	answer := r.call.NewAnswer(http.StatusOK, http.Header{})
	_, _ = fmt.Fprint(answer,
		`{"id":"r","output":[{"id":"rs_1"}],"usage":{"input_tokens":9,"output_tokens":700}}`)
	e.Learn("f", r, answer.Result())
	next := read(t, provider(t, "openai"), responses,
		`{"input":[{"type":"item_reference","id":"rs_1"}]}`)
	if likely, n := e.Estimate("f", next).Input, inputBound(&e, next); likely < 700 || n > 900 {
		t.Errorf("got %d, at most %d", likely, n)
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
