package dialect

import (
	"encoding/base64"
	"net/http"
	"testing"
)

func TestPreamble(t *testing.T) {
	const binary = "application/vnd.amazon.eventstream"
	chunk := func(event string) string {
		return frame("chunk", `{"bytes":"`+base64.StdEncoding.EncodeToString([]byte(event))+`"}`)
	}
	role := stream(`{"choices":[]}`, `{"choices":[{"delta":{"role":"assistant","content":""}}]}`)
	for _, tt := range []struct {
		kind, preamble, content, failure string
		status                           int
	}{
		{sse, stream(`{"type":"message_start"}`, `{"type":"ping"}`),
			stream(`{"type":"content_block_start","content_block":{"name":"f"}}`),
			stream(`{"type":"error","error":{"type":"overloaded_error"}}`), 529},
		{sse, stream(`{"type":"response.created","response":{"error":null}}`),
			stream(`{"type":"response.web_search_call.searching"}`),
			stream(`{"type":"response.failed","response":{"error":{"code":"server_error"}}}`), 500},
		{sse, ": comment\n\n", stream(`{}`), stream(`{"type":"error","code":"insufficient_quota"}`), 402},
		{sse, role, stream(`{"choices":[{"delta":{"tool_calls":[{"id":"c"}]}}]}`),
			stream(`{"choices":[{"finish_reason":"error"}],"error":{"code":502}}`), 502},
		{sse, role, stream(`{"choices":[{"finish_reason":"stop"}]}`),
			stream(`{"error":{"type":"invalid_request_error","message":"overloaded_error"}}`), 400},
		{"application/json", `[{"usageMetadata":{"promptTokenCount":3}},`,
			`{"candidates":[{"content":{"parts":[{"inlineData":{"data":"AA"}}]}}]},`,
			`{"error":{"status":"UNAVAILABLE"}}]`, 503},
		{binary, frame("messageStart", `{"role":"assistant"}`),
			frame("contentBlockDelta", `{"delta":{"text":"a"}}`),
			frame("exception throttlingException", `{"message":"m"}`), 429},
		{binary, chunk(`{"type":"message_start"}`), chunk(`{"generation":"a"}`),
			frame("exception validationException", `{"message":"throttlingException"}`), 400},
	} {
		for content, want := range map[string]int{"": tt.status, tt.content: 0} {
			a := Call{}.NewAnswer(200, http.Header{"Content-Type": {tt.kind}})
			for _, b := range []byte(tt.preamble + content) {
				_, _ = a.Write([]byte{b})
			}
			if got := a.InPreamble(); got != (content == "") {
				t.Errorf("%q: InPreamble is %t", tt.preamble+content, got)
			}
			if _, _ = a.Write([]byte(tt.failure)); a.PreambleError() != want {
				t.Errorf("%q: got %d, want %d", content+tt.failure, a.PreambleError(), want)
			}
		}
	}
}
