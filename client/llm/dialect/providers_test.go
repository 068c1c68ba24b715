package dialect

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestGeminiCredentialsByEndpoint(t *testing.T) {
	for path, want := range map[string]string{
		"/v1beta/openai/chat/completions":         "Authorization",
		"/v1beta/openai/models":                   "Authorization",
		"/v1beta/embeddings":                      "Authorization",
		"/openai/v1beta/models/m:generateContent": "X-Goog-Api-Key",
	} {
		r := httptest.NewRequest(http.MethodPost, path, nil)
		if provider(t, "gemini").Authorize(r, "k"); len(r.Header) != 1 || r.Header.Get(want) == "" {
			t.Errorf("%s: got %v, want only %s", path, r.Header, want)
		}
	}
}

func TestChatStreamsRequestUsage(t *testing.T) {
	for _, name := range Names() {
		call := provider(t, name).Call(httptest.NewRequest(http.MethodPost, chat, nil))
		r, err := call.ReadRequest(strings.NewReader(`{"stream":true}`))
		if err != nil || r.AskUsage.IsZero() != (name == "mistral") {
			t.Errorf("%s: got %+v, %v", name, r.AskUsage, err)
		}
	}
}
