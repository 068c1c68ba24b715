package dialect

import (
	"encoding/base64"
	"encoding/binary"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

const (
	sse       = "text/event-stream"
	frameType = "application/vnd.amazon.eventstream"
)

// answer reads an answer in pieces of n bytes, to its end.
func answer(t testing.TB, path, kind, body string, n int) Result {
	t.Helper()
	call := provider(t, "openai").Call(httptest.NewRequest(http.MethodPost, path, nil))
	a := call.NewAnswer(200, http.Header{"Content-Type": {kind}})
	for rest := []byte(body); len(rest) > 0; {
		piece := rest[:min(n, len(rest))]
		_, _ = a.Write(append([]byte(nil), piece...))
		rest = rest[len(piece):]
	}
	a.End()
	return a.Result()
}

// frame returns a frame of a binary stream, with checksums that nobody looks at.
func frame(event, payload string) string {
	header := ":event-type"
	header = string(rune(len(header))) + header + "\x07" + "\x00" + string(rune(len(event))) + event
	b := binary.BigEndian.AppendUint32(nil, uint32(16+len(header)+len(payload)))
	b = binary.BigEndian.AppendUint32(b, uint32(len(header)))
	return string(b) + "\x00\x00\x00\x00" + header + payload + "\x00\x00\x00\x00"
}

// stream returns events with these data, each in one line.
func stream(data ...string) string {
	var all strings.Builder
	for _, event := range data {
		all.WriteString("data: " + strings.NewReplacer("\n", "", "\t", "").Replace(event) + "\n\n")
	}
	return all.String()
}

func usage(input, read, write, output int64) Usage {
	return Usage{Requests: 1, Input: input, CacheRead: read, CacheWrite: write, Output: output}
}

// TestUsage has what each API tells of a call's usage. However a body is cut into pieces, inside of
// a character or between CR and LF, it tells the same.
func TestUsage(t *testing.T) {
	invoked := func(event string) string {
		return frame("chunk",
			`{"bytes":"`+base64.StdEncoding.EncodeToString([]byte(event))+`","p":"abc"}`)
	}
	tests := []struct {
		name, path, kind, body string
		want                   Usage
	}{
		{
			"a chat, whose output has the reasoning in it", chat, "application/json",
			`{"choices":[{"finish_reason":"stop"}],"usage":{"prompt_tokens":51,"completion_tokens":136,
			"total_tokens":187,"completion_tokens_details":{"reasoning_tokens":31}}}`,
			usage(51, 0, 0, 136),
		},
		{
			"a chat whose reasoning is in the total only", chat, "application/json",
			`{"usage":{"prompt_tokens":10,"completion_tokens":1,"total_tokens":400}}`, usage(10, 0, 0, 390),
		},
		{
			"cached input, which is part of the input",
			chat,
			"application/json",
			`{"usage":{"prompt_tokens":100,"completion_tokens":5,
			"prompt_tokens_details":{"cached_tokens":80}}}`,
			usage(20, 80, 0, 5),
		},
		{
			"the same in a proxy's words, with Anthropic's beside OpenAI's", chat, "application/json",
			`{"usage":{"prompt_tokens":100,"completion_tokens":5,"cache_read_input_tokens":80,
			"cache_creation_input_tokens":10}}`, usage(10, 80, 10, 5),
		},
		{
			// An empty choices is neither the end nor the usage: Azure begins with one.
			"a stream of Azure's", chat, sse, stream(
				`{"choices":[],"prompt_filter_results":[{"prompt_index":0}]}`,
				`{"choices":[{"delta":{"content":"hé"}}],"usage":null}`,
				`{"choices":[{"delta":{},"finish_reason":"stop"}],"usage":null}`,
				`{"choices":[],"usage":{"prompt_tokens":9,"completion_tokens":2,"total_tokens":11}}`,
				`[DONE]`), usage(9, 0, 0, 2),
		},
		{
			"lines that end with CR LF, comments, names, and JSON over several lines", chat, sse,
			": hello\r\n\r\nid: 1\r\nevent: x\r\ndata:{\"usage\":\r\ndata: {\"prompt_tokens\":9,\r\n" +
				"data:\"completion_tokens\":2}}\r\n\r\n: ping\r\n\r\ndata: [DONE]\r\n\r\n", usage(9, 0, 0, 2),
		},
		{
			"lines that end with CR, and a byte-order mark",
			chat,
			sse,
			"\xef\xbb\xbfdata: {\"usage\":{\"prompt_tokens\":9,\"completion_tokens\":2}}\r\r" +
				"data: [DONE]\r\r",
			usage(9, 0, 0, 2),
		},
		{
			"events without the empty line between them, and garbage",
			chat,
			sse,
			"data: {\"usage\":{\"prompt_tokens\":9}}\ndata: {oops\n" +
				"data: {\"usage\":{\"completion_tokens\":2}}\n" +
				"data: [DONE]",
			usage(9, 0, 0, 2),
		},
		{
			"Groq's", chat, sse, stream(`{"choices":[{"finish_reason":"stop"}],"x_groq":{"usage":
				{"prompt_tokens":9,"completion_tokens":2}}}`, `[DONE]`), usage(9, 0, 0, 2),
		},
		{
			// The last event repeats the whole answer in one line.
			"responses", responses, sse, stream(`{"type":"response.output_text.delta","delta":"hi"}`,
				`{"type":"response.completed","response":{"output":"`+strings.Repeat("x", 1<<20)+`","usage":
				{"input_tokens":100,"input_tokens_details":{"cached_tokens":80},"output_tokens":7}}}`),
			usage(20, 80, 0, 7),
		},
		{
			// Adding both would count 17,683 tokens, and the largest of each kind 17,665.
			"Anthropic's running totals, first fresh and then cached",
			messages,
			sse,
			"event: message_start\n" +
				stream(`{"type":"message_start","message":{"usage":{"input_tokens":8834,"output_tokens":1}}}`,
					`{"type":"ping"}`, `{"type":"content_block_delta","delta":{"type":"text_delta","text":"hi"}}`,
					`{"type":"message_delta","usage":{"input_tokens":18,"cache_read_input_tokens":8831,
					"output_tokens":55}}`, `{"type":"message_stop"}`),
			usage(18, 8831, 0, 55),
		},
		{
			"a last event that tells the output only",
			messages,
			sse,
			stream(
				`{"type":"message_start","message":{"usage":{"input_tokens":8,
					"cache_creation_input_tokens":3}}}`,
				`{"type":"message_delta","usage":{"input_tokens":0,"output_tokens":55}}`,
				`{"type":"message_stop"}`,
			),
			usage(8, 0, 3, 55),
		},
		{
			"input that a search has made grow", messages, sse,
			stream(`{"type":"message_start","message":{"usage":{"input_tokens":100,"output_tokens":1}}}`,
				`{"type":"message_delta","usage":{"input_tokens":40000,"output_tokens":9}}`,
				`{"type":"message_stop"}`), usage(40000, 0, 0, 9),
		},
		{
			"Gemini, whose thoughts are not part of the output", generate, "application/json",
			`{"candidates":[{"finishReason":"STOP"}],"usageMetadata":{"promptTokenCount":10,
			"cachedContentTokenCount":4,"toolUsePromptTokenCount":5,"candidatesTokenCount":20,
			"thoughtsTokenCount":30,"totalTokenCount":65}}`, usage(11, 4, 0, 50),
		},
		{
			"Gemini's stream as one list", generate, "application/json",
			`[{"usageMetadata":{"promptTokenCount":10,"candidatesTokenCount":1}},
			{"candidates":[{"finishReason":"STOP"}],"usageMetadata":{"promptTokenCount":10,
			"candidatesTokenCount":9}}]`,
			usage(10, 0, 0, 9),
		},
		{
			"Gemini's interactions", "/v1beta/interactions", sse,
			stream(`{"event_type":"interaction.complete","interaction":{"usage":{"total_input_tokens":10,
				"total_output_tokens":20,"total_thought_tokens":30}}}`), usage(10, 0, 0, 50),
		},
		{
			"Bedrock's frames", "/model/m/converse-stream", frameType,
			frame("contentBlockDelta", `{"delta":{"text":"hi"},"p":"abcdef"}`) +
				frame("metadata", `{"usage":{"inputTokens":10,"outputTokens":20,"totalTokens":37,
				"cacheReadInputTokens":4,"cacheWriteInputTokens":3}}`), usage(10, 4, 3, 20),
		},
		{
			"Anthropic's events in Bedrock's frames", "/model/m/invoke-with-response-stream", frameType,
			invoked(`{"type":"message_start","message":{"usage":{"input_tokens":10}}}`) +
				invoked(`{"type":"message_delta","usage":{"output_tokens":20}}`) +
				invoked(`{"type":"message_stop","amazon-bedrock-invocationMetrics":{"inputTokenCount":10,
				"outputTokenCount":20}}`), usage(10, 0, 0, 20),
		},
		{
			"embeddings", "/v1/embeddings", "application/json",
			`{"data":[{"embedding":[0.1,-2e-3]}],"usage":{"prompt_tokens":8,"total_tokens":8}}`,
			usage(8, 0, 0, 0),
		},
		{
			"ratings", "/v1/rerank", "application/json", `{"results":[],"usage":{"total_tokens":8}}`,
			usage(8, 0, 0, 0),
		},
		{
			"speech by its length", "/v1/audio/transcriptions", "application/json",
			`{"text":"hi","usage":{"type":"duration","seconds":9}}`, Usage{Requests: 1, Seconds: 9},
		},
		{
			"amounts that are none", chat, "application/json",
			`{"usage":{"prompt_tokens":"12","completion_tokens":-4,"total_tokens":{}}}`, usage(12, 0, 0, 0),
		},
	}
	for _, tt := range tests {
		for _, n := range []int{1, 2, 7, 1000, len(tt.body)} {
			if n < 1000 && len(tt.body) > 1<<20 {
				continue
			}
			got := answer(t, tt.path, tt.kind, tt.body, n)
			if got.Usage != tt.want || !got.Reported || !got.Complete || got.Cut || got.Failed {
				t.Errorf("%s, in pieces of %d: got %+v, want %+v", tt.name, n, got, tt.want)
				break
			}
		}
	}
}

// TestUsageInTheArgumentsOfToolsIsNone: the model writes those.
func TestUsageInTheArgumentsOfToolsIsNone(t *testing.T) {
	for path, body := range map[string]string{
		generate: `{"candidates":[{"content":{"parts":[{"functionCall":{"args":{
			"usage":{"input_tokens":1},
			"usageMetadata":{"promptTokenCount":1}}}}]}}]}`,
		messages: `{"content":[{"type":"tool_use","input":{"usage":{"input_tokens":1}}}]}`,
		chat:     `{"usage/prompt_tokens":1}`,
	} {
		if got := answer(t, path, "application/json", body, 99); got.Reported {
			t.Errorf("%s tells a usage of %+v", body, got.Usage)
		}
	}
}

// TestTextIsCountedWithoutItsPadding: for what was cut, the text is all that is known.
func TestTextIsCountedWithoutItsPadding(t *testing.T) {
	for name, tt := range map[string]struct{ path, kind, body string }{
		"chat": {chat, sse, stream(`{"choices":[{"delta":{"content":"12345","reasoning_content":"678"}}],
			"obfuscation":"xxxxxxxx"}`, `{"choices":[{"delta":{"tool_calls":[{"function":
			{"arguments":"90"}}]}}]}`)},
		"responses": {responses, sse, stream(`{"type":"response.output_text.delta","delta":"1234567890",
			"obfuscation":"xxxx"}`, `{"type":"response.output_text.done","text":"1234567890"}`,
			`{"type":"response.audio.delta","delta":"xxxxxxxxxxx"}`)},
		"anthropic": {messages, sse, stream(`{"delta":{"thinking":"12345"}}`,
			`{"delta":{"partial_json":"6\t8"}}`,
			`{"delta":{"signature":"xxxxxxxxxxxxx"}}`, `{"delta":{"text":"90"}}`)},
		"gemini": {generate, sse, stream(`{"candidates":[{"content":{"parts":[{"text":"12345"},
			{"functionCall":
			{"args":{"a":"67890"}}}]}}]}`)},
		"bedrock": {converse, frameType, frame("contentBlockDelta",
			`{"delta":{"text":"1234567890"},"p":"abcdef"}`)},
	} {
		got := answer(t, tt.path, tt.kind, tt.body, 3)
		if got.TextBytes != 10 || got.Complete || !got.Cut || got.Reported {
			t.Errorf("%s: %d bytes of text, complete %t; want 10 of a stream that was cut", name,
				got.TextBytes, got.Complete)
		}
	}
}

// TestNobodyPaysNothingByLeaving: the usage comes last, and callers may be gone before.
func TestNobodyPaysNothingByLeaving(t *testing.T) {
	reserved := Estimate{Usage: usage(1000, 0, 0, 4000)}
	part := strings.Repeat("word ", 400) // 500 tokens
	started := Result{
		Status:    200,
		Reported:  true,
		Usage:     usage(1100, 0, 0, 1),
		TextBytes: int64(len(part)),
	}
	cut := Result{Status: 200, TextBytes: int64(len(part))}
	done := Result{
		Status:   200,
		Reported: true,
		Complete: true,
		Ended:    true,
		Usage:    usage(1200, 0, 0, 600),
	}
	for _, tt := range []struct {
		name     string
		provider string
		result   Result
		want     Usage
	}{
		{"the usage", "openai", done, done.Usage},
		{"more than was reserved", "openai", Result{
			Status: 200, Reported: true, Complete: true, Usage: usage(90_000, 0, 0, 1),
		}, usage(90_000, 0, 0, 1)},
		{"the caller left in the middle", "openai", cut, usage(1000, 0, 0, 500)},
		{"the caller left after the input was told", "anthropic", started, usage(1100, 0, 0, 500)},
		{"the caller left before the first word", "openai", Result{Status: 200}, usage(1000, 0, 0, 0)},
		{"refused", "openai", Result{Status: 429, Ended: true}, usage(0, 0, 0, 0)},
		{"broken", "openai", Result{Status: 502, Ended: true}, usage(0, 0, 0, 0)},
		{"an error that is called a success", "openai", Result{Status: 200, Ended: true, Complete: true,
			Failed: true}, usage(0, 0, 0, 0)},
		{"a page of HTML, or nothing", "openai", Result{Status: 200, Ended: true}, usage(0, 0, 0, 0)},
		{"an error after half an answer", "openai", Result{Status: 200, Ended: true, Failed: true,
			Complete: true, TextBytes: int64(len(part))}, usage(1000, 0, 0, 500)},
	} {
		if got := provider(t, tt.provider).Settle(reserved, tt.result); got != tt.want {
			t.Errorf("%s: got %+v, want %+v", tt.name, got, tt.want)
		}
	}
	keeps := provider(t, "openai")
	keeps.Charge.Keeps = true
	if got, want := keeps.Settle(reserved, done), usage(1200, 0, 0, 4000); got != want {
		t.Errorf("of a provider that gives nothing back %+v is settled, want %+v", got, want)
	}
}

// TestWhatIsMadeInTheBackgroundCosts what was reserved: the answer comes before there is a word,
// and was taken for one without output.
func TestWhatIsMadeInTheBackgroundCosts(t *testing.T) {
	p := provider(t, "openai")
	call := p.Call(httptest.NewRequest(http.MethodPost, "/v1/responses", nil))
	r, err := call.ReadRequest(strings.NewReader(
		`{"model":"m","input":"think","background":true,"max_output_tokens":4000}`))
	if err != nil {
		t.Fatal(err)
	}
	queued := answer(t, "/v1/responses", "application/json",
		`{"id":"resp_1","status":"queued","output":[],"usage":null}`, 9)
	if got := p.Settle(new(Estimator).Estimate("m", r), queued); got.Output != 4000 {
		t.Errorf("got %+v, want the 4000 tokens that it may make", got)
	}
	queued.Failed, queued.TextBytes, queued.Elapsed = true, 4, time.Hour
	if got := p.Settle(new(Estimator).Estimate("m", r), queued); got.Output != 1 {
		t.Errorf("got %+v, want no charge for the time in the queue", got)
	}
}

// TestOddAnswers have happened. None may be taken for a success with no cost, or harm the reader.
func TestOddAnswers(t *testing.T) {
	for body, failed := range map[string]bool{
		`{"error":"Too Many Requests"}`: true, `{"error":{"message":"x"}}`: true, `[{"error":{}}]`: true,
		stream(`{"error":{"message":"x"}}`): true, stream(`{"type":"error","error":{}}`): true,
		`<html>error</html>`: false, "": false, `{"error":null}`: false,
		"1\n00:00:01 --> 00:00:02\nhi": false,
	} {
		got := answer(t, chat, "", body, 5)
		if got.Failed != failed || got.Reported {
			t.Errorf("%q: got %+v, want failed %t", body, got, failed)
		}
	}
	call := provider(t, "openai").Call(httptest.NewRequest(http.MethodPost, chat, nil))
	zipped := call.NewAnswer(200, http.Header{"Content-Encoding": {"gzip"}})
	if _, _ = zipped.Write([]byte("\x1f\x8b{")); zipped.Result() != (Result{Status: 200}) {
		t.Errorf("a body that is packed tells %+v", zipped.Result())
	}
}

func TestWeightsOfProviders(t *testing.T) {
	u := Usage{Requests: 1, Input: 100, CacheRead: 50, CacheWrite: 10, Output: 20}
	for _, tt := range []struct {
		provider, family string
		tokens, input    int64
	}{
		{"openai", "gpt-5", 180, 160},
		{"anthropic", "claude-sonnet-4", 130, 110},
		{"bedrock", "claude-sonnet-4-5", 210, 110},
		{"bedrock", "claude-opus-4-8", 410, 110},
		{"bedrock", "claude-sonnet-5", 310, 110},
		{"bedrock", "gpt-5.6-sol", 310, 110},
		{"bedrock", "nova-pro", 130, 110},
		{"gemini", "gemini-3-pro", 160, 160},
	} {
		p := provider(t, tt.provider)
		all := p.Cost(tt.family, u, Requests, Tokens, InputTokens, OutputTokens, "credits")
		if len(all) != 4 || all[Requests] != 1 || all[Tokens] != tt.tokens ||
			all[InputTokens] != tt.input ||
			all[OutputTokens] != 20 {
			t.Errorf("%s %s: got %v, want %d tokens, %d of input", tt.provider, tt.family, all, tt.tokens,
				tt.input)
		}
		if plain := p.Cost(tt.family, u); len(plain) != 2 || plain[Tokens] != tt.tokens {
			t.Errorf("%s without names: got %v", tt.provider, plain)
		}
	}
}

// BenchmarkAnswer reads one event of a stream.
func BenchmarkAnswer(b *testing.B) {
	event := []byte(stream(`{"id":"chatcmpl-1","object":"chat.completion.chunk","created":1,
		"model":"m","choices":[{"index":0,"delta":{"content":" word"},"finish_reason":null}]}`))
	call := provider(b, "openai").Call(httptest.NewRequest(http.MethodPost, chat, nil))
	a := call.NewAnswer(200, http.Header{})
	b.ReportAllocs()
	for b.Loop() {
		_, _ = a.Write(event)
	}
}

// FuzzAnswer: any body is read without harm, and tells the same however it is cut.
func FuzzAnswer(f *testing.F) {
	f.Add(stream(`{"usage":{"prompt_tokens":9}}`, `[DONE]`), uint8(1), false)
	f.Add("event: x\r\ndata: {\"delta\":{\"text\":\"é\"}}\r\n\r\n: c\r\n", uint8(2), false)
	f.Add(`[{"usageMetadata":{"promptTokenCount":10}}]`, uint8(3), false)
	f.Add(frame("metadata", `{"usage":{"inputTokens":10}}`), uint8(4), true)
	f.Add(frame("chunk", `{"bytes":"eyJ1c2FnZSI6e319"}`), uint8(5), true)
	f.Fuzz(func(t *testing.T, body string, n uint8, frames bool) {
		kind := sse
		if frames {
			kind = frameType
		}
		got := answer(t, chat, kind, body, int(n)+1)
		if whole := answer(t, chat, kind, body, len(body)+1); got != whole {
			t.Fatalf("%q in pieces of %d tells %+v, and at once %+v", body, int(n)+1, got, whole)
		}
		settled := provider(t, "openai").Settle(Estimate{Usage: usage(5, 0, 0, 5)}, got)
		if u := settled; min(u.Input, u.CacheRead, u.CacheWrite, u.Output, u.Seconds) < 0 ||
			u.Requests != 1 {
			t.Fatalf("%q is settled as %+v", body, settled)
		}
	})
}
