package dialect

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"unicode/utf8"
)

func provider(t testing.TB, name string) *Provider {
	t.Helper()
	p, err := Named(name)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// TestNoEndpointEscapes has every path that costs something, as the providers' SDKs spell it: one
// that is not counted is a way around the budget.
func TestNoEndpointEscapes(t *testing.T) {
	const base = "https://api.example.com"
	tests := []struct {
		path  string
		class Class
		form  Format
		model string
	}{
		{"/v1/chat/completions", Metered, OpenAI, ""},
		{"/v1/completions", Metered, OpenAI, ""},
		{"/v1/responses", Metered, OpenAI, ""},
		{"/v1/responses/", Metered, OpenAI, ""},
		{"/v1/responses/compact", Metered, OpenAI, ""},
		{"/v1/responses/input_tokens", Counting, OpenAI, ""},
		{"/v1/responses/resp_1/cancel", Free, OpenAI, ""},
		{"/v1/embeddings", Metered, OpenAI, ""},
		{"/v1/moderations", Metered, OpenAI, ""},
		{"/v1/images/generations", Metered, OpenAI, ""},
		{"/v1/images/edits", Metered, OpenAI, ""},
		{"/v1/audio/speech", Metered, OpenAI, ""},
		{"/v1/audio/transcriptions", Metered, OpenAI, ""},
		{"/v1/audio/translations", Metered, OpenAI, ""},
		{"/v1/batches", Queued, OpenAI, ""},
		{"/v1/files", Free, OpenAI, ""},
		{"/v1/uploads/upload_1/complete", Free, OpenAI, ""},
		{"/v1/decisions", Metered, OpenAI, ""},
		{"/v1beta/decisions", Metered, Gemini, ""},
		{"/v1/videos/video_1/remix", Metered, OpenAI, ""},
		{"/v1/vector_stores/vs_1/file_batches", Free, OpenAI, ""},
		{"/v1/vector_stores/vs_1/search", Free, OpenAI, ""},
		{"/v1/containers", Free, OpenAI, ""},
		{"/v1/skills", Free, OpenAI, ""},
		{"/v1beta/batches/b1:cancel", Free, Gemini, ""},
		{"/v1/publishers/google/models/veo-3:fetchPredictOperation", Free, Gemini, "veo-3"},
		{"/v1/threads/t1/messages", Unknown, OpenAI, ""},
		{"/v1/chat/completions/skills/..", Unknown, OpenAI, ""},
		{"/v1/skills/..%2Fchat%2Fcompletions", Unknown, OpenAI, ""},
		{"/v1/fine_tuning/jobs", Unknown, OpenAI, ""},
		{"/openai/v1/chat/completions", Metered, OpenAI, ""},
		{"/api/v1/chat/completions", Metered, OpenAI, ""},
		{"/openai/deployments/my%20gpt/chat/completions?api-version=2", Metered, OpenAI, "my gpt"},
		{"/openai/deployments/emb/embeddings?api-version=2", Metered, OpenAI, "emb"},
		{"/v1/messages", Metered, Anthropic, ""},
		{"/v1/messages?beta=true", Metered, Anthropic, ""},
		{"/v1/messages/count_tokens", Counting, Anthropic, ""},
		{"/v1/messages/batches", Queued, Anthropic, ""},
		{"/v1/complete", Metered, Anthropic, ""},
		{"/v1beta/models/gemini-3-pro:generateContent", Metered, Gemini, "gemini-3-pro"},
		{"/v1beta/models/gemini-3-pro:streamGenerateContent?alt=sse", Metered, Gemini, "gemini-3-pro"},
		{"/v1beta/models/gemini-3-pro:countTokens", Counting, Gemini, "gemini-3-pro"},
		{"/v1beta/models/e:batchEmbedContents", Metered, Gemini, "e"},
		{"/v1beta/models/g:batchGenerateContent", Queued, Gemini, "g"},
		{
			"/v1/projects/p/locations/l/publishers/google/models/g:generateContent", Metered, Gemini,
			"g",
		},
		{
			"/v1/projects/p/locations/l/publishers/anthropic/models/claude@1:streamRawPredict", Metered,
			Anthropic, "claude@1",
		},
		{
			"/v1/projects/p/locations/l/publishers/anthropic/models/count-tokens:rawPredict", Counting,
			Anthropic, "",
		},
		{"/model/us.anthropic.claude-v1%3A0/converse", Metered, Bedrock, "us.anthropic.claude-v1:0"},
		{"/model/m/converse-stream", Metered, Bedrock, "m"},
		{"/model/m/invoke", Metered, Bedrock, "m"},
		{
			"/model/arn%3Aaws%3Abedrock%3Aeu%3A1%3Ainference-profile%2Feu.x/invoke-with-response-stream",
			Metered, Bedrock, "arn:aws:bedrock:eu:1:inference-profile/eu.x",
		},
		{"/model/m/count-tokens", Counting, Bedrock, "m"},
		{"/api/event_logging/v2/batch", Free, Anthropic, ""},
		{"/", Unknown, OpenAI, ""},
	}
	for _, tt := range tests {
		call := provider(t, "openai").Call(httptest.NewRequest(http.MethodPost, base+tt.path, nil))
		if call.Class != tt.class || call.Format != tt.form || call.Model != tt.model {
			t.Errorf("%s: got %s %s %q, want %s %s %q", tt.path, call.Format, call.Class, call.Model,
				tt.form, tt.class, tt.model)
		}
	}
}

func TestReadingPassesWhileTheBudgetIsEmpty(t *testing.T) {
	for _, path := range []string{"/v1/models", "/v1/files/f/content", "/v1/responses/resp_1"} {
		call := provider(t, "openai").Call(httptest.NewRequest(http.MethodGet, path, nil))
		if call.Class != Free {
			t.Errorf("GET %s is %s, want free", path, call.Class)
		}
	}
}

// TestWebsocketsAreNotFree: they are opened with GET, which is free otherwise.
func TestWebsocketsAreNotFree(t *testing.T) {
	for path, want := range map[string]Class{
		"/v1/realtime?model=gpt-realtime": Session, "/v1/responses?model=gpt-realtime": Session,
		"/v1/something": Unknown,
	} {
		r := httptest.NewRequest(http.MethodGet, path, nil)
		r.Header.Set("Upgrade", "websocket")
		call := provider(t, "openai").Call(r)
		if call.Class != want || want == Session && call.Model != "gpt-realtime" {
			t.Errorf("%s: got %s of %q, want %s", path, call.Class, call.Model, want)
		}
	}
}

// TestModelsShareTheLimitsOfTheirFamily: an alias, a dated version and a region's copy of a model
// must not have a budget each.
func TestModelsShareTheLimitsOfTheirFamily(t *testing.T) {
	for model, want := range map[string]string{
		"":                            "",
		"gpt-4o":                      "gpt-4o",
		"GPT-4o-2024-08-06":           "gpt-4o",
		"gpt-4o-latest":               "gpt-4o",
		"models/gemini-3-pro":         "gemini-3-pro",
		"openai/gpt-5:free":           "gpt-5:free",
		"ft:gpt-4o-2024-08-06:org::x": "gpt-4o",
		"ft:gpt-4.1-mini:org:a/b:x":   "gpt-4.1-mini",
		"llama3:latest":               "llama3",
		"llama3:70b":                  "llama3:70b",
		"deepseek-v3":                 "deepseek-v3",
		"deepseek-v3:671b":            "deepseek-v3:671b",
		"us.openai.gpt-5.6-sol":       "gpt-5.6-sol",
		"amazon.nova-pro-v1:0:300k":   "amazon.nova-pro",
		"claude-3-haiku@2024":         "claude-3-haiku",
		"-latest":                     "-latest",
		"-2024-08-06":                 "-2024-08-06",

		"anthropic.claude-3-5-sonnet-20241022-v2:0": "claude-3-5-sonnet",

		"arn:aws:bedrock:eu:1:profile/eu.anthropic.claude-haiku-4-5-20251001-v1:0": "claude-haiku-4-5",
	} {
		if got := provider(t, "openai").Family(model); got != want {
			t.Errorf("family of %q is %q, want %q", model, got, want)
		}
	}
	p := provider(t, "anthropic")
	p.Families = map[string]string{
		"claude-sonnet-4*":   "sonnet",
		"claude-sonnet-4-9*": "new",
		"fast":               "haiku",
	}
	for model, want := range map[string]string{
		"claude-sonnet-4-5-20250929": "sonnet", "claude-sonnet-4-9": "new", "fast": "haiku",
	} {
		if got := p.Family(model); got != want {
			t.Errorf("family of %q is %q, want %q", model, got, want)
		}
	}
}

// TestDistinctModelsHaveDistinctFamilies: these pairs once shared an account and its pauses.
func TestDistinctModelsHaveDistinctFamilies(t *testing.T) {
	long := strings.Repeat("é", maxFamily)
	p := provider(t, "compatible")
	for _, pair := range [][2]string{
		{"ft:gpt-4o:org::a", "ft:gpt-4o-mini:org::b"},
		{"qwen3:4b", "qwen3:235b"},
		{"deepseek-v2", "deepseek-v3"},
		{"whisper-large-v2", "whisper-large-v3"},
		{"amazon.titan-embed-text-v1", "amazon.titan-embed-text-v2:0"},
		{"a/", "b/"},
		{long + "a", long + "b"},
	} {
		a, b := p.Family(pair[0]), p.Family(pair[1])
		if a == b || len(a) > maxFamily || !utf8.ValidString(a) {
			t.Errorf("%q have the families %q and %q", pair, a, b)
		}
	}
}
