package dialect

import (
	"strings"
	"testing"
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
		{responses, `{"previous_response_id":"unknown"}`, 32_768, 33_000},
		{responses, `{"previous_response_id":"known"}`, 200, 400},
		{responses, `{"previous_response_id":"known","prompt":{"id":"pmpt_1"}}`, 32_968, 33_200},
		{responses, `{"prompt":{"id":"pmpt_1"}}`, 32_768, 33_000},
		{responses, `{"input":[{"type":"item_reference"},{"type":"item_reference"}]}`, 32_768, 33_000},
		{responses, `{"tools":[{"type":"web_search"}]}`, 32_768, 36_000},
	} {
		var e Estimator
		e.continued.put("known", 100, maxContinued)
		got := e.Estimate("f", read(t, provider(t, "openai"), tt.path, tt.body))
		if got.MaxInput < max(tt.low, got.InputTokens()) || got.MaxInput > tt.high {
			t.Errorf("%.60s: got %d, want %d to %d", tt.body, got.MaxInput, tt.low, tt.high)
		}
	}
}
