package dialect

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// A caller could evade a backoff with an invented tier, or with the header of another API.
func TestLimitTierHasOnlyTheTiersOfItsAPI(t *testing.T) {
	const chat, gemini, bedrock = "/chat/completions", "/models/m:generateContent", "/model/m/converse"
	for _, tt := range []struct{ path, header, value, body, want string }{
		{path: chat, body: `{"service_tier":"flex"}`, want: "flex"},
		{path: chat, body: `{"service_tier":"fast"}`, want: "priority"},
		{path: chat, body: `{"service_tier":"t0","speed":"fast"}`},
		{path: "/messages", body: `{"service_tier":"flex","speed":"fast"}`, want: "fast"},
		{chat, "X-Gemini-Service-Tier", "flex", `{}`, ""},
		{chat, "X-Gemini-Service-Tier", "t0", `{"service_tier":"flex"}`, "flex"},
		{gemini, "X-Gemini-Service-Tier", "t0", `{}`, ""},
		{gemini, "X-Amzn-Bedrock-Service-Tier", "flex", `{}`, ""},
		{gemini, "X-Vertex-AI-LLM-Shared-Request-Type", "priority", `{}`, "priority"},
		{bedrock, "X-Amzn-Bedrock-Service-Tier", "flex",
			`{"performanceConfig":{"latency":"optimized"}}`, "flex optimized"},
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, tt.path, nil)
		r.Header.Set(tt.header, tt.value)
		request, err := new(Provider).Call(r).ReadRequest(strings.NewReader(tt.body))
		if got := request.LimitTier(); got != tt.want || err != nil {
			t.Errorf("%+v: got %q, %v", tt, got, err)
		}
	}
}
