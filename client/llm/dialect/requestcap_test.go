package dialect

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestCapOutputInEveryFormat(t *testing.T) {
	invoke := func(model string) string { return "/model/" + model + "/invoke" }
	for _, tt := range []struct{ provider, path, body, want string }{
		{"openai", chat, `{"a":1}`, `{"max_completion_tokens":100,"a":1}`},
		{"openai", chat, ` { } `, ` {"max_completion_tokens":100 } `},
		{"openai", chat, `{"max_completion_tokens":null}`, `{"max_completion_tokens":100}`},
		{"openai", chat, `{"n":4}`, `{"max_completion_tokens":75,"n":4}`},
		{"openai", chat, `{"stream":true}`,
			`{"stream_options":{"include_usage":true},"max_completion_tokens":100,"stream":true}`},
		{"mistral", chat, `{"max_tokens":-1}`, `{"max_tokens":100}`},
		{"compatible", chat, `{"model":"o3"}`, `{"max_completion_tokens":100,"model":"o3"}`},
		{"compatible", chat, `{"stream_options":{},"max_tokens":0,"stream":true}`,
			`{"stream_options":{"include_usage":true},"max_tokens":100,"stream":true}`},
		{"openai", "/v1/completions", `{"prompt":["a","b","c","d"]}`,
			`{"max_tokens":75,"prompt":["a","b","c","d"]}`},
		{"openai", responses, `{}`, `{"max_output_tokens":100}`},
		{"anthropic", messages, `{"thinking":{"budget_tokens":50}}`,
			`{"max_tokens":150,"thinking":{"budget_tokens":50}}`},
		{"anthropic", "/v1/complete", `{}`, `{"max_tokens_to_sample":100}`},
		{"vertex", "/v1/models/claude:rawPredict", `{}`, `{"max_tokens":100}`},
		{"gemini", generate, `{"a":1}`, `{"generationConfig":{"maxOutputTokens":100},"a":1}`},
		{"gemini", generate, `{"generationConfig":null}`,
			`{"generationConfig":{"maxOutputTokens":100}}`},
		{"gemini", generate, `{"generationConfig":{"a":[]}}`,
			`{"generationConfig":{"maxOutputTokens":100,"a":[]}}`},
		{"gemini", generate, `{"generation_config":{}}`,
			`{"generation_config":{"max_output_tokens":100}}`},
		{"gemini", "/v1beta/interactions", `{}`, `{"generation_config":{"max_output_tokens":100}}`},
		{"bedrock", converse, `{"inferenceConfig":{}}`, `{"inferenceConfig":{"maxTokens":100}}`},
		{"bedrock", invoke("us.anthropic.claude-sonnet-4"), `{}`, `{"max_tokens":100}`},
		{"bedrock", invoke("meta.llama3-8b"), `{}`, `{"max_gen_len":100}`},
		{"bedrock", invoke("amazon.nova-pro"), `{}`, `{"inferenceConfig":{"maxTokens":100}}`},
		{"bedrock", invoke("amazon.titan-text"), `{}`,
			`{"textGenerationConfig":{"maxTokenCount":100}}`},
	} {
		p := provider(t, tt.provider)
		r := read(t, p, tt.path, tt.body)
		edit, total, err := r.CapOutput(100, 300)
		edit = r.AskUsage.With(edit)
		got, _ := io.ReadAll(edit.Apply(strings.NewReader(tt.body)))
		if err != nil || !r.Cappable() || string(got) != tt.want || !json.Valid(got) ||
			edit.Grows() != int64(len(got)-len(tt.body)) {
			t.Errorf("%s %s: got %s, %v; want %s", tt.path, tt.body, got, err, tt.want)
		}
		if again := read(t, p, tt.path, string(got)).MaxOutput; again != total {
			t.Errorf("%s %s: the cap reads as %d, want %d", tt.path, got, again, total)
		}
	}
}

func TestCapOutputRejectsBodiesThatCannotBeEdited(t *testing.T) {
	p := provider(t, "bedrock")
	for _, tt := range []struct{ path, authorization, body, want string }{
		{converse, "AWS4-HMAC-SHA256 Credential=x", `{}`, "signed"},
		{converse, "", `{"a":`, "JSON object"},
		{converse, "", `[]`, "JSON object"},
		{converse, "", ``, "JSON object"},
		{"/model/my-profile/invoke", "", `{}`, "my-profile"},
	} {
		request := httptest.NewRequest(http.MethodPost, tt.path, nil)
		request.Header.Set("Authorization", tt.authorization)
		r, _ := p.Call(request).ReadRequest(strings.NewReader(tt.body))
		if _, _, err := r.CapOutput(100, 100); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s %s: got %v, want an error with %q", tt.path, tt.body, err, tt.want)
		}
	}
}
