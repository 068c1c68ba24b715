package importer

import (
	"slices"
	"strings"
	"testing"
)

const liteLLMList = `{
"sample_spec": {"litellm_provider": "any", "input_cost_per_token": 0},
"chat": {"litellm_provider": "openai", "input_cost_per_token": 1.1e-6,
  "output_cost_per_token": 8e-6, "cache_creation_input_token_cost": 0,
  "input_cost_per_token_above_128k_tokens": 2e-6, "cost_per_moon": 1},
"azure/chat": {"litellm_provider": "azure", "input_cost_per_token": 2e-6,
  "output_cost_per_token": 9e-6, "max_input_tokens": 2e6, "max_output_tokens": 8},
"embed": {"litellm_provider": "openai", "mode": "embedding", "input_cost_per_token": 2e-8,
  "input_cost_per_token_batches": 1e-13},
"broken": {"litellm_provider": "openai", "input_cost_per_token": "1"},
"local": {"litellm_provider": "openai", "input_cost_per_token": 0, "output_cost_per_token": 0},
"hd/10-x-20/draw": {"litellm_provider": "openai", "input_cost_per_pixel": 0.001},
"draw": {"litellm_provider": "openai", "mode": "image_generation", "output_cost_per_image": 0.1},
"hear": {"litellm_provider": "openai", "mode": "audio_transcription",
  "input_cost_per_second": 0.0002, "output_cost_per_second": 0.0002}}`

const modelsDevList = `{"acme": {"models": {
"a": {"cost": {"input": 1, "output": 2, "reasoning": 3, "context_over_200k": {"input": 9},
  "tiers": [{"tier": {"type": "context", "size": 5000}, "input": 3, "output": 4}]}},
"b": {"cost": {"input": 1, "output": 2}, "experimental": {"modes": {"fast": {
  "cost": {"input": 5, "output": 6}, "provider": {"body": {"service_tier": "priority"}}}}}},
"e": {"cost": {"input": 1, "output": 2}, "limit": {"context": 9, "input": 7, "output": 0}},
"c*": {"cost": {"input": 1, "output": 2}}, "d": null}}}`

func TestConvert(t *testing.T) {
	for _, c := range []struct {
		list    string
		sources []Source
		file    string
		notes   []string
	}{
		{liteLLMList, nil, `
  - {model: "chat", input: 1.1, output: 8, long_context: {input: 2, output: 8, above: 128000}}
  - {model: "draw", image: {default: 0.1, hd/10x20: 0.2}}
  - {model: "embed", input: 0.02, output: 0, tiers: {batch: {input: 0.000001, output: 0}}}
  - {model: "hear", audio_minute: 0.012}`, []string{"not a price", "cannot express cost_per_moon",
			"chat (azure): skipped", "rounded input_cost_per_token_batches", "its prices are 0"}},
		{liteLLMList, []Source{{"azure", "eu"}}, `
  - {model: "chat", deployment: "eu", input: 2, output: 9, context_window: 2000000, max_output: 8}`,
			nil},
		// These entries were skipped or incomplete, so ordinary calls were rejected.
		{`{"openai/container": {"litellm_provider": "openai", "code_interpreter_cost_per_session": 0.03},
"a": {"litellm_provider": "openai", "input_cost_per_token": 1e-6, "output_cost_per_token": 2e-6},
"b": {"litellm_provider": "gemini", "input_cost_per_token": 1e-6, "output_cost_per_token": 2e-6,
  "supports_audio_input": true},
"c": {"litellm_provider": "openai", "mode": "moderation", "input_cost_per_token": 0},
"ollama/d": {"litellm_provider": "ollama", "input_cost_per_token": 0, "output_cost_per_token": 0}}`,
			nil, `
  - {model: "a", input: 1, output: 2, tools: {code_execution: 0.03}}
  - {model: "b", input: 1, output: 2, audio_input: 1}
  - {model: "c", input: 0, output: 0}`, []string{"d (ollama): skipped: it would be free"}},
		{`{"ollama/d": {"litellm_provider": "ollama", "input_cost_per_token": 0,
"output_cost_per_token": 0}}`, []Source{{"ollama", "local"}}, `
  - {model: "d", deployment: "local", input: 0, output: 0}`, nil},
		{`{"openai": {"models": {"a:free": {"cost": {"input": 0, "output": 0}},
"b": {"cost": {"input": 1, "output": 2}, "modalities": {"input": ["audio"], "output": ["image"]}},
"b-audio": {"cost": {"input": 1, "output": 2}, "modalities": {"input": ["audio"]}}}}}`, nil, `
  - {model: "a:free", input: 0, output: 0}
  - {model: "b", input: 1, output: 2, audio_input: 1, image_output: 2}
  - {model: "b-audio", input: 1, output: 2}
  - {model: "omni-moderation-latest", input: 0, output: 0}`, []string{"no separate price"}},
		{modelsDevList, nil, `
  - {model: "a", input: 1, output: 2, long_context: {input: 3, output: 4, above: 5000}}
  - {model: "b", input: 1, output: 2, tiers: {priority: {input: 5, output: 6}}}
  - {model: "e", input: 1, output: 2, context_window: 7}`,
			[]string{"cannot express cost.reasoning", "c* (acme): skipped", "it has no price"}},
	} {
		got, err := Convert([]byte(c.list), c.sources)
		if err != nil || string(got.File) != "prices:"+c.file+"\n" ||
			!slices.EqualFunc(got.Notes, c.notes, strings.Contains) {
			t.Errorf("got %s%q, %v, want %s\n%q", got.File, got.Notes, err, c.file, c.notes)
		}
	}
}

func TestInvalidLists(t *testing.T) {
	for list, want := range map[string]string{
		"": "must be LiteLLM's", "[]": "must be LiteLLM's", "null": "no models", `{"a":1}`: "no models",
		`{"p":{"models":{"m":{}}}}`: "no model whose prices", liteLLMList: "one of: azure, openai",
	} {
		_, err := Convert([]byte(list), []Source{{Provider: "p"}})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.30s: got %v, want %q", list, err, want)
		}
	}
}
