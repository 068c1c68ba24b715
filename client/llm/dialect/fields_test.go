package dialect

import (
	"strings"
	"testing"
)

func TestRequestsAreClassifiedByAnAllowlist(t *testing.T) {
	for _, tt := range []struct {
		path, body, openedBy string
		cap                  int64
	}{
		{chat, `{"model":"m","messages":[{"role":"user","content":[{"type":"text","text":"a"}]}],
			"max_tokens":5,"tools":[{"type":"function","function":{"name":"f"}}],"novel":null}`, "", 5},
		{chat, `{"max_completion_tokens":5,"novel":1}`, `"novel"`, 5},
		{chat, `{"extra_body":{"max_tokens":900}}`, `"extra_body/max_tokens"`, 0},
		{chat, `{"model":"gpt-4o-search-preview"}`, "a tool", 0},
		{chat, `{"messages":[{"content":[{"type":"novel"}]}]}`, `"novel"`, 0},
		{chat, `{"max_tokens":5`, "not JSON", 0},
		{chat, `{"tools":[{"` + strings.Repeat("a", 900) + `":1}]}`, "long field name", 0},
		// A cap counts only in the API's own field.
		{chat, `{"max_output_tokens":5}`, `"max_output_tokens"`, 0},
		{responses, `{"max_tokens":5}`, `"max_tokens"`, 0},
		{messages, `{"max_completion_tokens":5}`, `"max_completion_tokens"`, 0},
		{generate, `{"max_tokens":5}`, `"max_tokens"`, 0},

		{responses, `{"max_output_tokens":5,"reasoning":{"effort":"low"},"tools":[{"type":"shell"}],
			"input":[{"type":"function_call_output"},{"type":"reasoning"}]}`, "", 5},
		{responses, `{"reasoning":{"mode":"pro"}}`, `"reasoning/mode"`, 0},
		{responses, `{"reasoning":{"mode":"standard"},"context_management":[],"max_output_tokens":5,
			"tools":[{"type":"tool_search","execution":"client"}]}`, "", 5},
		{responses, `{"context_management":[{"type":"compaction"}]}`, `"context_management"`, 0},
		{responses, `{"prompt":{"id":"p"}}`, `"prompt"`, 0},
		{generate, `{"cachedContent":"c"}`, `"cachedContent"`, 0},
		{generate, `{"generationConfig":{"candidate_count":8,"max_output_tokens":5}}`, "", 40},
		{responses, `{"tools":[{"type":"mcp"}]}`, `"mcp"`, 0},
		{responses, `{"tools":[{"type":"shell","environment":{"type":"container_auto"}}]}`, "tool", 0},
		{messages, `{"max_tokens":5,"tools":[{"name":"f"},{"type":"bash_20250124"}],
			"context_management":{"edits":[{"type":"clear_thinking_20251015"}]}}`, "", 5},
		{messages, `{"context_management":{"edits":[{"type":"compact_20260112"}]}}`, "compact", 0},
		{messages, `{"tools":[{"type":"novel_20270101","name":"n"}]}`, `"novel"`, 0},
		{messages, `{"fallbacks":"default"}`, `"fallbacks"`, 0},
		{generate, `{"generation_config":{"maxOutputTokens":5,"top_p":1},"contents":[{"role":"user",
			"parts":[{"inline_data":{}}]}],"tools":[{"functionDeclarations":[]}]}`, "", 5},
		{generate, `{"contents":[{"parts":[{"novel":{}}]}]}`, "novel", 0},
		{generate, `{"tools":[{"urlContext":{}}]}`, `"url_context"`, 0},
		{converse, `{"inferenceConfig":{"maxTokens":5},"toolConfig":{"tools":[{"toolSpec":{}}]}}`, "", 5},
		{converse, `{"additionalModelRequestFields":{"max_tokens":9}}`, "max_tokens", 0},
		{"/v1/embeddings", `{"input":"a","novel":1}`, "", 0},
	} {
		r := read(t, provider(t, "openai"), tt.path, tt.body)
		if (r.OpenedBy == "") != (tt.openedBy == "") || !strings.Contains(r.OpenedBy, tt.openedBy) ||
			r.MaxOutput != tt.cap {
			t.Errorf("%.200s: got %q and a cap of %d, want %q and %d", tt.body, r.OpenedBy, r.MaxOutput,
				tt.openedBy, tt.cap)
		}
	}
}
