package dialect

import (
	"encoding/base64"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func chunk(event string) string {
	return frame("chunk", `{"bytes":"`+base64.StdEncoding.EncodeToString([]byte(event))+`"}`)
}

// TestEveryBilledPartIsRead also checks that each response ends cleanly.
func TestEveryBilledPartIsRead(t *testing.T) {
	const (
		invoke   = "/model/m/invoke-with-response-stream"
		metrics  = `"amazon-bedrock-invocationMetrics":{"inputTokenCount":10,"outputTokenCount":20}`
		svgUsage = `"svg_usage":{"model":"big","input_tokens":900,"output_tokens":70}`
	)
	for _, tt := range []struct {
		name, path, kind, body string
		want                   Usage
	}{
		{"compaction", messages, "", `{"usage":{"input_tokens":200,"output_tokens":100,"iterations":[
			{"input_tokens":7000,"output_tokens":1000,"type":"compaction"},
			{"type":"message","input_tokens":200,"output_tokens":100}]}}`,
			Usage{Input: 7200, Output: 1100}},
		{"compaction that two events report", messages, sse, stream(
			`{"type":"message_start","message":{"usage":{"input_tokens":200,
				"iterations":[{"type":"compaction","input_tokens":7000}]}}}`,
			`{"type":"message_delta","usage":{"output_tokens":100,
				"iterations":[{"type":"compaction","input_tokens":7000}]}}`, `{"type":"message_stop"}`),
			Usage{Input: 7200, Output: 100}},
		{"advisor", messages, "", `{"usage":{"input_tokens":2,"output_tokens":4,"iterations":[
			{"type":"advisor_message","model":"big","input_tokens":900,"output_tokens":70}]}}`,
			Usage{Input: 902, Output: 74, Delegated: Delegated{Model: "big", Input: 900, Output: 70}}},
		{"SVG image", "/v1/images/generations", "", `{"usage":{"input_tokens":2,"output_tokens":4},` +
			svgUsage + `}`,
			Usage{Input: 902, Output: 74, Delegated: Delegated{Model: "big", Input: 900, Output: 70}}},
		{"two SVG images of a response", responses, sse, stream(
			`{"type":"response.output_item.done","item":{`+svgUsage+`}}`,
			`{"type":"response.completed","response":{"output":[{`+svgUsage+`},{`+svgUsage+`}],
				"usage":{"input_tokens":2,"output_tokens":4}}}`),
			Usage{Input: 1802, Output: 144, Delegated: Delegated{Model: "big", Input: 1800, Output: 140}}},
		{"fallback", messages, "", `{"usage":{"input_tokens":10,"output_tokens":30,"iterations":[
			{"type":"message","model":"a","input_tokens":10,"output_tokens":5},
			{"type":"message","model":"b","input_tokens":10,"output_tokens":0},
			{"type":"fallback_message","model":"c","input_tokens":10,"output_tokens":30}]}}`,
			Usage{Input: 20, Output: 35, Delegated: Delegated{Model: "c", Input: 10, Output: 30}}},
		{"one-hour cache writes and searches", messages, sse, stream(
			`{"type":"message_start","message":{"usage":{"input_tokens":1,
				"cache_creation_input_tokens":50,"cache_creation":{"ephemeral_1h_input_tokens":30}}}}`,
			`{"type":"message_delta","usage":{"input_tokens":1,"cache_creation_input_tokens":50,
				"output_tokens":9,"server_tool_use":{"web_search_requests":2}}}`,
			`{"type":"message_stop"}`),
			Usage{Input: 1, CacheWrite: 50, CacheWriteHour: 30, Output: 9, WebSearches: 2}},
		{"cache writes and searches of a response", responses, "", `{"output":[
			{"type":"web_search_call","action":{"type":"search"}},
			{"type":"web_search_call","action":{"type":"open_page"}}],"usage":{"input_tokens":2000,
			"input_tokens_details":{"cached_tokens":60,"cache_write_tokens":1900},"output_tokens":5}}`,
			Usage{Input: 40, CacheRead: 60, CacheWrite: 1900, Output: 5, WebSearches: 1}},
		{"realtime audio", responses, sse, stream(`{"type":"response.done","response":{"usage":{
			"input_tokens":100,"input_token_details":{"audio_tokens":70,"cached_tokens":40,
			"cached_tokens_details":{"audio_tokens":30}},
			"output_tokens":50,"output_token_details":{"audio_tokens":45}}}}`),
			Usage{Input: 60, CacheRead: 40, AudioInput: 40, Output: 50, AudioOutput: 45}},
		{"Gemini audio", generate, "", `{"usageMetadata":{"promptTokenCount":100,
			"promptTokensDetails":[{"modality":"TEXT","tokenCount":20},
			{"tokenCount":80,"modality":"AUDIO"}]}}`, Usage{Input: 100, AudioInput: 80}},
		{"a fraction of a second", "/v1/audio/translations", "", `{"duration":8.2,"text":"hi"}`,
			Usage{Seconds: 9}},
		{"blocked prompt", generate, sse, stream(`{"promptFeedback":{"blockReason":"SAFETY"},
			"usageMetadata":{"promptTokenCount":8,"totalTokenCount":8}}`), Usage{Input: 8}},
		{"Llama", invoke, frameType, chunk(`{"generation":"hi","stop_reason":null}`) +
			chunk(`{"generation":"","stop_reason":"stop",`+metrics+`}`), Usage{Input: 10, Output: 20}},
		{"any model on Bedrock", invoke, frameType, chunk(`{"novel":"hi"}`) + chunk(`{`+metrics+`}`),
			Usage{Input: 10, Output: 20}},
	} {
		tt.want.Requests = 1
		for _, n := range []int{1, len(tt.body)} {
			got := answer(t, tt.path, tt.kind, tt.body, n)
			if got.Usage != tt.want || !got.Complete || got.Cut {
				t.Errorf("%s: got %+v, want a complete response with %+v", tt.name, got, tt.want)
				break
			}
		}
	}
	if got := answer(t, invoke, frameType, chunk(`{"generation":"hi"}`), 9); !got.Cut {
		t.Errorf("a truncated Llama stream: got %+v, want it to be reported", got)
	}
}

func TestBilledWithoutFinalUsage(t *testing.T) {
	const transcribe = "/v1/audio/transcriptions"
	words := strings.Repeat("word", 500)
	text := Estimate{Usage: usage(100, 0, 0, 4000)}
	audio := Estimate{Usage: Usage{Input: 600, Seconds: 60}, makes: Media}
	for _, tt := range []struct {
		name, path, kind, body string
		estimate               Estimate
		want                   Usage
	}{
		{"output before an error", messages, sse, stream(
			`{"type":"message_start","message":{"usage":{"input_tokens":90,"output_tokens":1}}}`,
			`{"delta":{"text":"`+words+`"}}`, `{"type":"error","error":{}}`),
			text, Usage{Input: 90, Output: 500}},
		{"output before an error without a type", chat, sse, stream(
			`{"choices":[{"delta":{"content":"`+words+`"}}]}`, `{"error":{}}`),
			text, Usage{Input: 100, Output: 500}},
		{"an error that reports the usage", responses, sse, stream(`{"delta":"`+words+`"}`,
			`{"type":"response.failed","response":{"usage":{"input_tokens":90,"output_tokens":300}}}`),
			text, Usage{Input: 90, Output: 300}},
		{"a transcript as text", transcribe, "text/plain", "Hello.\n", audio, Usage{Seconds: 60}},
		{"a transcript that resembles JSON", transcribe, "text/plain", "[Music] la",
			audio, Usage{Seconds: 60}},
		{"a transcript of silence", transcribe, "text/plain", "", audio, Usage{Seconds: 60}},
		{"a proxy's page", transcribe, "text/html", "<html>", audio, Usage{}},
		{"speech", "/v1/audio/speech", "audio/mpeg", "ID3", audio, Usage{Input: 600}},
	} {
		tt.want.Requests = 1
		result := answer(t, tt.path, tt.kind, tt.body, 7)
		if got := provider(t, "bedrock").Billed(tt.estimate, result); got != tt.want {
			t.Errorf("%s: got %+v, want %+v", tt.name, got, tt.want)
		}
	}
}

// TestAzureKeepsTheCap: the cap stays charged to the rate limit but is not billed, and cached input
// is not counted twice.
func TestAzureKeepsTheCap(t *testing.T) {
	p, estimate := provider(t, "azure"), Estimate{Usage: usage(1000, 0, 0, 4000)}
	result := Result{Status: 200, Reported: true, Complete: true, Usage: usage(100, 900, 0, 20)}
	if got, want := p.Settle(estimate, result), usage(100, 900, 0, 4000); got != want {
		t.Errorf("settled %+v, want %+v", got, want)
	}
	if got := p.Billed(estimate, result); got != result.Usage {
		t.Errorf("billed %+v, want %+v", got, result.Usage)
	}
}

func TestRetrieves(t *testing.T) {
	for request, want := range map[string]string{
		"GET /v1/responses/r1": "r1", "GET /v1/responses/r1?stream=true": "r1",
		"POST /v1/responses/r1/cancel": "r1", "GET /v1beta/interactions/i1": "i1",
		"GET /v1/responses/r1/input_items": "", "DELETE /v1/responses/r1": "",
		"POST /v1/responses/compact": "", "POST /cancel": "", "GET /": "",
	} {
		method, path, _ := strings.Cut(request, " ")
		if got := Retrieves(httptest.NewRequest(method, path, http.NoBody)); got != want {
			t.Errorf("%s: got %q, want %q", request, got, want)
		}
	}
}
