package dialect

import (
	"bytes"
	"encoding/json"
	"io"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
)

// read reads a body that is sent to path.
func read(t testing.TB, p *Provider, path, body string) Request {
	t.Helper()
	r := httptest.NewRequest(http.MethodPost, path, nil)
	r.Header.Set("Content-Type", "application/json")
	got, err := p.Call(r).ReadRequest(strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	return got
}

const (
	chat      = "/v1/chat/completions"
	responses = "/v1/responses"
	messages  = "/v1/messages"
	generate  = "/v1beta/models/gemini-3-pro:generateContent"
	converse  = "/model/m/converse"
)

// TestPicturesAreNotCountedAsText: a picture of 2 MiB would be 600,000 tokens as text, which no
// budget allows, and is about 1,000.
func TestPicturesAreNotCountedAsText(t *testing.T) {
	data := strings.Repeat("iVBORw0KGgo/", 200_000)
	for name, tt := range map[string]struct{ path, body string }{
		"chat": {chat, `{"messages":[{"role":"user","content":[{"type":"image_url","image_url":
			{"detail":"high","url":"data:image/png;base64,` + data + `"}}]}]}`},
		"responses": {responses, `{"input":[{"role":"user","content":[{"type":"input_image",
			"image_url":"data:image/png;base64,` + data + `"}]}]}`},
		"made before": {responses, `{"input":[{"type":"image_generation_call",
			"result":"` + data + `"}]}`},
		"anthropic": {messages, `{"messages":[{"role":"user","content":[{"type":"image","source":
			{"data":"` + data + `","media_type":"image/png","type":"base64"}}]}]}`},
		"gemini": {generate, `{"contents":[{"parts":[{"inlineData":{"mimeType":"image/png",
			"data":"` + data + `"}}]}]}`},
		"bedrock": {converse, `{"messages":[{"role":"user","content":[{"image":{"format":"png",
			"source":{"bytes":"` + data + `"}}}]}]}`},
	} {
		p := provider(t, "openai")
		r := read(t, p, tt.path, tt.body)
		var e Estimator
		input := e.Estimate("m", r).Input
		if r.Pictures != 1 || r.Pages != 0 || input < 1000 || input > 1200 {
			t.Errorf("%s: %d pictures, %d pages, %d tokens; want 1, 0 and 1,000 to 1,200",
				name, r.Pictures, r.Pages, input)
		}
	}
}

func TestDocumentsAndSoundCountBySize(t *testing.T) {
	data := strings.Repeat("JVBERi0xLjcK", 3*pageBytes/12)
	for name, tt := range map[string]struct {
		path, body   string
		pages, sound int64
	}{
		"file": {chat, `{"messages":[{"content":[{"type":"file","file":{"file_data":
			"data:application/pdf;base64,` + data + `"}}]}]}`, 4, 0},
		"anthropic": {messages, `{"messages":[{"content":[{"type":"document","source":
			{"type":"base64","media_type":"application/pdf","data":"` + data + `"}}]}]}`, 4, 0},
		"bedrock": {converse, `{"messages":[{"content":[{"document":{"source":
			{"bytes":"` + data + `"}}}]}]}`, 4, 0},
		"sound": {chat, `{"messages":[{"content":[{"type":"input_audio","input_audio":
			{"data":"` + data + `","format":"mp3"}}]}]}`, 0, 3 * pageBytes / 12 * 12},
	} {
		r := read(t, provider(t, "openai"), tt.path, tt.body)
		if r.Pages != tt.pages || r.AudioBytes != tt.sound || r.TextBytes > 100 {
			t.Errorf("%s: %d pages, %d bytes of sound and %d of text; want %d and %d", name, r.Pages,
				r.AudioBytes, r.TextBytes, tt.pages, tt.sound)
		}
	}
	text := strings.Repeat("A document in plain text is text. ", 100)
	r := read(t, provider(t, "anthropic"), messages, `{"messages":[{"content":[{"type":"document",
		"source":{"type":"text","media_type":"text/plain","data":"`+text+`"}}]}]}`)
	if r.TextBytes < int64(len(text)) || r.Pictures+r.Pages > 0 {
		t.Errorf("a text of %d bytes counts as %d, %d pictures and %d pages", len(text), r.TextBytes,
			r.Pictures, r.Pages)
	}
}

// TestToolsAndInstructionsCount: a request of two words came with 700 tokens of tools.
func TestToolsAndInstructionsCount(t *testing.T) {
	const long = "find_the_weather_of_a_place"
	for path, body := range map[string]string{
		chat: `{"messages":[{"role":"system","content":"` + long + `"}],"tools":[{"function":
			{"name":"` + long + `","parameters":{"properties":{"` + long + `":{}}}}}],
			"response_format":{"json_schema":{"schema":{"required":["` + long + `"]}}}}`,
		responses: `{"input":"` + long + `","instructions":"` + long + `","tools":[
			{"name":"` + long + `"}],"text":{"format":{"name":"` + long + `"}}}`,
		messages: `{"system":"` + long + `","messages":[{"content":"` + long + `"}],"tools":[
			{"name":"` + long + `","input_schema":{"properties":{"` + long + `":1}}}]}`,
		generate: `{"systemInstruction":{"parts":[{"text":"` + long + `"}]},"tools":[
			{"functionDeclarations":[{"name":"` + long + `"}]}],"contents":[{"parts":[{"text":"` + long +
			`"}]}],"generationConfig":{"responseSchema":{"title":"` + long + `"}}}`,
	} {
		r := read(t, provider(t, "openai"), path, body)
		if want := int64(4 * len(long)); r.TextBytes < want || r.TextBytes > 2*want {
			t.Errorf("%s: %d bytes of text, want %d and some names", path, r.TextBytes, want)
		}
	}
	// What the provider does not show to the model is not counted.
	r := read(t, provider(t, "openai"), chat, `{"metadata":{"a":"`+long+`"},"user":"`+long+`"}`)
	if r.TextBytes != 0 {
		t.Errorf("metadata count as %d bytes of text", r.TextBytes)
	}
}

func TestOutputCaps(t *testing.T) {
	for _, tt := range []struct {
		path, body string
		want       int64
	}{
		{chat, `{"max_tokens":100}`, 100},
		{chat, `{"max_completion_tokens":100,"n":3}`, 300},
		{responses, `{"max_output_tokens":"100"}`, 100},
		{generate, `{"generationConfig":{"maxOutputTokens":100}}`, 100},
		{converse, `{"inferenceConfig":{"maxTokens":1e2}}`, 100},
		{chat, `{"max_tokens":null}`, 0},
		{chat, `{"max_tokens":-5}`, 0},
		{chat, `{"max_tokens":99999999999999999999,"n":1e300}`, most},
	} {
		if got := read(t, provider(t, "openai"), tt.path, tt.body).MaxOutput; got != tt.want {
			t.Errorf("%s: the cap is %d, want %d", tt.body, got, tt.want)
		}
	}
}

// TestTextAtTheProvider: the body is tiny, and the input that it continues is huge.
func TestTextAtTheProvider(t *testing.T) {
	p := provider(t, "openai")
	var e Estimator
	first := read(t, p, responses, `{"input":"hello"}`)
	done := Result{
		Status: 200, Reported: true, Complete: true, ID: "resp_1",
		Usage: Usage{Input: 50_000, Output: 1000},
	}
	e.Learn("m", first, done)
	for _, body := range []string{
		`{"input":"and","previous_response_id":"resp_1"}`,
		`{"input":"and","conversation":"of the family"}`, // never seen: what is typical
	} {
		if got := e.Estimate("m", read(t, p, responses, body)).Input; got < 50_000 {
			t.Errorf("%s: the estimate is %d, want 50,000 at least", body, got)
		}
	}
	conversation := read(t, p, responses, `{"input":"x","conversation":{"id":"conv_1"}}`)
	done.ID, done.Usage.Input = "resp_2", 90_000
	e.Learn("m", conversation, done)
	if got := e.Estimate("m", conversation).Input; got < 91_000 {
		t.Errorf("a conversation of 91,000 tokens is continued with %d", got)
	}
}

func TestToolsOfTheProviderMakeTheInputGrow(t *testing.T) {
	text := strings.Repeat("some text ", 400)
	for path, tool := range map[string]string{
		responses: `{"type":"web_search"}`,
		messages:  `{"type":"web_search_20250305","name":"web_search"}`,
		generate:  `{"googleSearch":{}}`,
	} {
		body := `{"messages":[{"content":"` + text + `"}],"tools":[`
		var e Estimator
		without := e.Estimate("m", read(t, provider(t, "openai"), path, body+`{"type":"function"}]}`))
		with := e.Estimate("m", read(t, provider(t, "openai"), path, body+tool+`]}`))
		if with.Input < 3*without.Input/2 {
			t.Errorf("%s: %d tokens with a search, %d without", path, with.Input, without.Input)
		}
	}
}

// TestEmbeddingsHaveNoOutput, and a batch of them may count as a request each.
func TestEmbeddingsHaveNoOutput(t *testing.T) {
	const batch = "/v1beta/models/e:batchEmbedContents"
	for _, tt := range []struct {
		provider, path, body string
		requests             int64
	}{
		{"openai", "/v1/embeddings", `{"input":["a","b","c"]}`, 1},
		{"gemini", batch, `{"requests":[{"content":{}},{"content":{}},{"content":{}}]}`, 3},
		{"gemini", "/v1/embeddings", `{"input":["a","b","c"]}`, 3},
		{"gemini", "/v1/embeddings", `{"input":[[1,2],[3]]}`, 2},
		{"gemini", "/v1/embeddings", `{"input":[1,2,3]}`, 1},
		{"gemini", "/v1/embeddings", `{"input":"a"}`, 1},
	} {
		var e Estimator
		got := e.Estimate("m", read(t, provider(t, tt.provider), tt.path, tt.body))
		if got.Output != 0 || got.Requests != tt.requests {
			t.Errorf("%s %s: %d requests and %d tokens of output, want %d and 0", tt.provider, tt.body,
				got.Requests, got.Output, tt.requests)
		}
	}
}

// TestFormsNameTheirModelAnywhere: SDKs put it behind the recording.
func TestFormsNameTheirModelAnywhere(t *testing.T) {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	file, err := form.CreateFormFile("file", "speech.mp3")
	if err != nil {
		t.Fatal(err)
	}
	_, _ = file.Write(make([]byte, 160_000))
	_ = form.WriteField("model", "whisper-1")
	_ = form.Close()
	r := httptest.NewRequest(http.MethodPost, "/v1/audio/transcriptions", nil)
	r.Header.Set("Content-Type", form.FormDataContentType())
	got, err := provider(t, "openai").Call(r).ReadRequest(&body)
	var e Estimator
	estimate := e.Estimate("whisper-1", got)
	if err != nil || got.Model != "whisper-1" || estimate.Seconds != 10 || estimate.Output != 0 {
		t.Errorf("got model %q and %+v, %v; want whisper-1 and 10 seconds", got.Model, estimate, err)
	}
}

// TestStreamsAreAskedForTheirUsage, by a change of the body that leaves everything else alone.
func TestStreamsAreAskedForTheirUsage(t *testing.T) {
	const option = `"stream_options":{"include_usage":true}`
	const more = `{"stream_options":{"include_usage":true,` // than an empty one
	for body, want := range map[string]string{
		`{"stream":true,"x":12345678901234567}`: `{` + option +
			`,"stream":true,"x":12345678901234567}`,
		"{ \"stream\" : true }\n":                   `{` + option + `, "stream" : true }` + "\n",
		`{"stream":true,"stream_options":null}`:     `{"stream":true,` + option + `}`,
		`{"stream":true,"stream_options":{}}`:       `{"stream":true,` + option + `}`,
		`{"stream_options":{"a":1},"stream":true}`:  more + `"a":1},"stream":true}`,
		`{"stream_options":{"a":{}},"stream":true}`: more + `"a":{}},"stream":true}`,
		`{"stream_options":{"a":1,"include_usage":false,"b":2},"stream":true}`: `{"stream_options":` +
			`{"a":1,"include_usage":true,"b":2},"stream":true}`,
		// Nothing to change:
		`{"stream_options":{"include_usage":true},"stream":true}`: "",
		`{"stream":false}`: "",
		`{"stream":true`:   "",
	} {
		r := read(t, provider(t, "openai"), chat, body)
		if strings.Contains(r.OpenedBy, "stream_options") {
			t.Errorf("%s is opened by %s", body, r.OpenedBy)
		}
		if want == "" {
			want = body
		}
		got, err := io.ReadAll(r.AskUsage.Apply(strings.NewReader(body)))
		if err != nil || string(got) != want || int64(len(got)-len(body)) != r.AskUsage.Grows() {
			t.Errorf("%s becomes\n%s and grows by %d, %v; want\n%s", body, got, r.AskUsage.Grows(), err,
				want)
		}
	}
	for _, tt := range []struct{ provider, path string }{
		{"mistral", chat}, {"openai", responses}, {"anthropic", messages},
	} {
		if r := read(t, provider(t, tt.provider), tt.path, `{"stream":true}`); !r.AskUsage.IsZero() {
			t.Errorf("%s is asked for the usage at %s", tt.provider, tt.path)
		}
	}
	signed := httptest.NewRequest(http.MethodPost, chat, nil)
	signed.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential=x")
	r, err := provider(t, "openai").Call(signed).ReadRequest(strings.NewReader(`{"stream":true}`))
	if err != nil || !r.Stream || !r.AskUsage.IsZero() {
		t.Errorf("a body whose signature covers it would be changed: %+v, %v", r, err)
	}
}

// TestEstimatesLearn: another language has half as many bytes in a token, and this model writes
// much.
func TestEstimatesLearn(t *testing.T) {
	var e Estimator
	r := read(t, provider(t, "openai"), chat,
		`{"messages":[{"content":"`+strings.Repeat("x", 8000)+`"}]}`)
	before := e.Estimate("m", r)
	for i := range 100 {
		e.Learn("m", r, Result{
			Status: 200, Reported: true, Complete: true,
			Usage: Usage{Input: 4000, Output: int64(30 * (i + 1))},
		})
	}
	after := e.Estimate("m", r)
	if before.Input > 2100 || after.Input < 3900 || after.Input > 4100 {
		t.Errorf("the estimate went from %d to %d, want 2,000 and 4,000", before.Input, after.Input)
	}
	if before.Output != 1024 || after.Output < 2500 || after.Output > 3000 {
		t.Errorf("the assumed output went from %d to %d, want 1,024 and the upper part of 1,110 to 3,000",
			before.Output, after.Output)
	}
	r.Model = "other"
	if other := e.Estimate("other", r); other.Usage != before.Usage {
		t.Errorf("another family learned %+v", other)
	}
}

// TestLargeBodiesTakeNoMemory: turns of agents have 10 MiB and more.
func TestLargeBodiesTakeNoMemory(t *testing.T) {
	text := strings.Repeat(`some \"text\" and\n`, 10<<20/20)
	body := `{"messages":[{"content":"` + text + `"}],"max_tokens":7}`
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	r := read(t, provider(t, "openai"), chat, body)
	runtime.ReadMemStats(&after)
	if taken := after.TotalAlloc - before.TotalAlloc; taken > 1<<20 || r.MaxOutput != 7 {
		t.Errorf("reading %d bytes took %d bytes of memory, and a cap of %d", len(body), taken,
			r.MaxOutput)
	}
}

func BenchmarkReadRequest(b *testing.B) {
	const turn = `{"role":"assistant","content":[{"type":"text","text":"Let me look at that file."}]` +
		`,"tool_calls":[{"id":"call_1","type":"function","function":{"name":"f","arguments":"{}"}}]},`
	text := func(s string, size int) string {
		return `{"content":"` + strings.Repeat(s, size/len(s)) + `"}`
	}
	for _, c := range []struct{ name, messages string }{
		{"small", text("a question of 4 KB. ", 4000)},
		{"plain", text("iVBORw0KGgo/", 1<<20)},
		{"escapes", text(`some \"text\" and\n`, 1<<20)},
		{"turns", strings.Repeat(turn, 500) + "{}"},
	} {
		b.Run(c.name, func(b *testing.B) {
			body := []byte(`{"model":"m","stream":true,"max_tokens":500,"messages":[` + c.messages + "]}")
			call := provider(b, "openai").Call(httptest.NewRequest(http.MethodPost, chat, nil))
			b.SetBytes(int64(len(body)))
			b.ReportAllocs()
			for b.Loop() {
				_, _ = call.ReadRequest(bytes.NewReader(body))
			}
		})
	}
}

func TestWhatIsLearnedIsBounded(t *testing.T) {
	var r recent[string, int]
	for i := range 100 {
		r.put(string(rune('a'+i)), i, 10)
	}
	if len(r.values) != 10 || len(r.order) != 10 || r.get("a") != 0 ||
		r.get(string(rune('a'+99))) != 99 {
		t.Errorf("%d values are kept, want the last 10", len(r.values))
	}
}

// FuzzRequest: any body is read without harm, and what a change makes of JSON is JSON that asks for
// the usage.
func FuzzRequest(f *testing.F) {
	f.Add(`{"stream":true,"stream_options":{"x":1},"messages":[{"content":"a"}],"max_tokens":5}`)
	f.Add(`{"stream":true,"stream_options":{"include_usage":false}}`)
	f.Add(`{"stream":true,"":{}}`) // was taken for the body itself
	f.Add(`{"messages":[{"content":[{"source":{"data":"aGk=","media_type":"image/png"}}]}]}`)
	f.Fuzz(func(t *testing.T, body string) {
		r := read(t, provider(t, "openai"), chat, body)
		var e Estimator
		if estimate := e.Estimate("m", r); estimate.Tokens() < 0 || estimate.Requests != 1 {
			t.Fatalf("%q is estimated as %+v", body, estimate)
		}
		if r.AskUsage.IsZero() || !json.Valid([]byte(body)) {
			return
		}
		changed, err := io.ReadAll(r.AskUsage.Apply(strings.NewReader(body)))
		if err != nil || !json.Valid(changed) {
			t.Fatalf("%q becomes %q, %v", body, changed, err)
		}
		if again := read(t, provider(t, "openai"), chat, string(changed)); !again.TellsUsage {
			t.Fatalf("%q becomes %q, which does not ask for the usage", body, changed)
		}
	})
}

// TestCountedTextIsEstimatedByItsTokens, pictures and names aside, and however long it is.
func TestCountedTextIsEstimatedByItsTokens(t *testing.T) {
	const perToken = 2 // bytes, as other alphabets have
	p := provider(t, "openai")
	counted := 0
	p.Count = func(text string) int {
		if strings.Contains(text, "QUJD") || len(text) > sampleBlock {
			t.Errorf("%d bytes were counted that begin with %.20s", len(text), text)
		}
		counted += len(text)
		return len(text) / perToken
	}
	picture := `{"type":"image_url","image_url":{"url":"data:image/png;base64,` +
		strings.Repeat("QUJD", 9999) + `"}},`
	for _, length := range []int{400, 40_000, 4_000_000} {
		counted = 0
		body := `{"model":"m","messages":[{"content":[` + picture + `{"text":"` +
			strings.Repeat("ab\n ", length/4) + `"}]}]}`
		r := httptest.NewRequest(http.MethodPost, "/v1/chat/completions", nil)
		request, err := p.Call(r).ReadRequest(strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		got := new(Estimator).Estimate("m", request).Input - 1100 // the picture
		if want := int64(length / perToken); got < want || got > want+want/10+20 || counted > 60_000 {
			t.Errorf("%d bytes: got %d tokens, want some %d; %d bytes were counted", length, got, want,
				counted)
		}
	}
}
