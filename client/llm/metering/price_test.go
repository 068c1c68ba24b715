package metering

import (
	"bytes"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/prices"
)

const priceFile = `prices:
  - {model: "*", input: 1, output: 10}
  - {model: cached, input: 1, output: 10, cache_write: 2, cache_write_1h: 3}
  - {model: dear, input: 10, output: 100}
  - {model: voice, input: 1, output: 10, audio_input: 5, audio_output: 50, image_output: 70}
  - {model: "gemini-*", input: 1, output: 10, web_search: 0.01, tools: {google_maps: 0.03}}
  - model: full
    input: 1
    output: 10
    tiers: {priority: {input: 2, output: 20}, fast: {multiplier: 6}, flex: {multiplier: 0.5},
      batch: {multiplier: 0.5}}
    regions: {us: {multiplier: 1.1}}
  - model: tools
    input: 0
    output: 0
    tools: {web_search: 0.01, file_search: 0.001, code_execution: 0.03, google_maps: 0.025}
  - {model: dall-e-3, image: {1024x1024: 0.04, hd/1024x1024: 0.08}}
  - {model: painter, input: 0, output: 0, video_second: {silent: 0.1, default: 0.4},
     tools: {image_generation: {low: 0.01, high/1024x1024: 0.3, high: 0.5}}}
  - {model: dall-e-2, image: 0.016}
  - {model: image, image: 0.04, video_second: {default: 0.1, 1080p: 0.5}}
  - {model: audio, characters: 15, audio_minute: 0.006}
`

// priceMeter returns the meter of a request: its path, optionally followed by a header and a value.
func priceMeter(t *testing.T, target, body string, allowed ...string) *meter {
	t.Helper()
	table, err := prices.Parse("prices.yaml", []byte(priceFile))
	if err == nil {
		table, err = table.Allowing(allowed...)
	}
	if err != nil {
		t.Fatal(err)
	}
	parts := strings.Fields(target)
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/v1/"+parts[0], nil)
	if len(parts) > 1 {
		r.Header.Set(parts[1], parts[2])
	}
	provider, _ := dialect.Named("openai")
	m := &meter{engine: &Engine{},
		call: &Call{Config: Config{Provider: provider, Prices: table}, Route: provider.Call(r)}}
	if m.request, err = m.call.Route.ReadRequest(strings.NewReader(body)); err != nil {
		t.Fatal(err)
	}
	m.estimate = m.engine.estimator.Estimate("", m.request)
	return m
}

var tokenLimit = dialect.Usage{Requests: 1, Input: 100, Output: 10}

func TestUnpricedRequestsAreRejected(t *testing.T) {
	const completions, gemini = "chat/completions", "models/m:generateContent"
	for _, c := range [][3]string{
		{completions, `{"service_tier":"priority"}`, "tiers.priority"},
		{"responses", `{"service_tier":"fast"}`, "tiers.priority"},
		{"messages", `{"speed":"fast"}`, "tiers.fast"},
		{"messages", `{"inference_geo":"us"}`, "regions.us"},
		{gemini, `{"serviceTier":"FLEX"}`, "tiers.flex"},
		{gemini + " X-Vertex-AI-LLM-Shared-Request-Type priority", `{"serviceTier":"standard"}`,
			"tiers.priority"},
		{gemini + " X-Gemini-Service-Tier flex", `{}`, "tiers.flex"},
		{"interactions", `{"input":[{"added_tools":[{"type":"novel"}]}]}`, "tools.novel"},
		{"responses", `{"input":[{"tools":{"add":[{"definition":{"type":"novel"}}]}}]}`, "tools.novel"},
		{"model/m/invoke X-Amzn-Bedrock-Service-Tier priority", `{}`, "tiers.priority"},
		{"model/m/converse", `{"serviceTier":{"type":"priority"}}`, "tiers.priority"},
		{"model/m/converse", `{"performanceConfig":{"latency":"optimized"}}`, "tiers.optimized"},
		{"model/m/converse", `{"toolConfig":{"tools":[{"systemTool":{"name":"x"}}]}}`, "tools.x"},
		{"responses", `{"tools":[{"type":"function"},{"type":"novel"}]}`, "tools.novel"},
		{gemini, `{"tools":[{"googleMaps":{}}]}`, "tools.google_maps"},
		{gemini, `{"generationConfig":{"responseModalities":["IMAGE"]}}`, "image_output"},
		{completions, `{"modalities":["text","audio"]}`, "audio_output"},
		{completions, `{"messages":[{"content":[{"input_audio":{"data":"AAAA"}}]}]}`, "audio_input"},
		{completions, `{"model":"audio"}`, "input"},
		{"videos", `{}`, "video_second"},
		{"videos/v/remix", `{}`, "video_second"},
		{"models/veo:predictLongRunning", `{}`, "video_second"},
		{"models/imagen-4:predict", `{}`, "image"},
		{"models/lyria-2:predict", `{}`, "item"},
		{"model/amazon.nova-canvas/invoke", `{}`, "image"},
		{"images/generations", `{"model":"dall-e-3","size":"9x9"}`, "image.standard/9x9"},
		{"audio/speech", `{"input":"a"}`, "characters"},
		{"audio/translations", `{}`, "audio_minute"},
	} {
		err := priceMeter(t, c[0], c[1]).checkPrices()
		if _, ok := errors.AsType[priceError](err); !ok || !strings.Contains(err.Error(), `"`+c[2]+`"`) {
			t.Errorf("%s: got %v", c, err)
			continue
		}
		for _, kind := range prices.Kinds() {
			got := priceMeter(t, c[0], c[1], kind).checkPrices()
			if (got == nil) != strings.HasSuffix(err.Error(), kind) {
				t.Errorf("%s with unpriced %s allowed: got %v", c, kind, got)
			}
		}
	}
}

const (
	reportedTokens = `"usage":{"input_tokens":100,"output_tokens":10}}`
	toolUseTokens  = `{"usageMetadata":{"promptTokenCount":100,"toolUsePromptTokenCount":900}}`
	searched       = `{"output":[{"type":"web_search_call","action":{"type":"search"}}],` +
		reportedTokens
	groundedChunk  = `{"candidates":[{"groundingMetadata":{"webSearchQueries":["a","b",""]}}]}`
	groundedStream = `[` + groundedChunk + `,{` + reportedTokens + `,` + groundedChunk + `]`
)

var pricedExchanges = []struct {
	target, request, response string
	reserved, charged         int64
}{
	{"responses", `{"service_tier":"auto","tools":[{"type":"function","parameters":{}},` +
		`{"type":"mcp"},{"type":"bash_20250124"}]}`, `{` + reportedTokens, 200, 200},
	// Tools that the caller runs were rejected unless a list had their type.
	{"messages", `{"tools":[{"type":"wait_20261101"},{"type":"memory_toolset_20261030"}]}`,
		`{` + reportedTokens, 200, 200},
	{"responses", `{"tools":[{"type":"new","name":"n"},{"type":"newer","execution":"client"},` +
		`{"type":"computer_use_preview"}]}`, `{` + reportedTokens, 200, 200},
	{"messages", `{"model":"tools","tools":[{"type":"google_maps_20270101"}]}`,
		`{"usage":{"input_tokens":1,"server_tool_use":{"google_maps_requests":2}}}`, 0, 50_000},
	// A tool that was only enabled was rejected unless the file had its price.
	{"completions", `{"model":"gpt-5-search-api"}`, `{` + reportedTokens, 100_200, 10_200},
	{"messages", `{"tools":[{"type":"web_search_20250305"}]}`, `{` + reportedTokens, 100_200, 200},
	{"responses", `{"tools":[{"type":"image_generation"}]}`, `{` + reportedTokens, 1_000_200, 200},
	// The tool's images had one price, whatever their quality and size.
	{"responses", `{"tools":[{"type":"image_generation","quality":"low","size":"1024x1024"}]}`,
		`{"output":[{"type":"image_generation_call"}],` + reportedTokens, 44_200, 11_200},
	{"responses", `{"model":"painter","tools":[{"type":"image_generation","quality":"auto"}]}`,
		`{"output":[{"type":"image_generation_call","quality":"high","size":"1024x1024"}],` +
			reportedTokens, 2e6, 300_000},
	{"models/painter:predictLongRunning", `{"parameters":{"generateAudio":false}}`, `{}`, 8e5, 8e5},
	{"responses", `{"tools":[{"type":"shell","environment":{"type":"container_auto"}}]}`,
		`{` + reportedTokens, 30_200, 200},
	{"models/m:generateContent", `{"tools":{"google_search":{}}}`, groundedStream, 100_200, 20_200},
	// OpenAI's preview of web search has a higher price for models without reasoning.
	{"responses", `{"model":"gpt-4.1","tools":[{"type":"web_search_preview"}]}`, searched,
		250_200, 25_200},
	{"responses", `{"model":"gpt-4.1","tools":[{"type":"web_search"}]}`, searched, 100_200, 10_200},
	{"responses", `{"model":"gpt-5","tools":[{"type":"web_search_preview"}]}`, searched,
		100_200, 10_200},
	// The results of Google's search were charged as input.
	{"models/gemini-3:generateContent", `{"tools":[{"googleSearch":{}},{"functionDeclarations":[]}]}`,
		toolUseTokens, 100_200, 100},
	{"models/gemini-3:generateContent", `{"tools":[{"googleSearch":{}},{"urlContext":{}}]}`,
		toolUseTokens, 100_200, 1000},
	// A request without a model had no price.
	{"images/generations", `{"size":"256x256"}`, `{"data":[{}]}`, 16_000, 16_000},
	{"images/generations", `{"background":"opaque"}`, `{` + reportedTokens, 82_020, 200},
	{"models/m:generateContent", `{"tools":[{"functionDeclarations":[{}]},{"codeExecution":{}}]}`,
		`{` + reportedTokens, 200, 200},
	{"responses", `{"model":"full"}`, `{"service_tier":"priority",` + reportedTokens, 400, 400},
	{"responses", `{"model":"full","service_tier":"priority"}`,
		`{"service_tier":"default",` + reportedTokens, 400, 200},
	{"responses", `{"model":"full","service_tier":"flex"}`, `{` + reportedTokens, 200, 100},
	{"messages", `{"model":"full","speed":"fast"}`, `{"usage":{"input_tokens":100,` +
		`"output_tokens":10,"service_tier":"standard","inference_geo":"us"}}`, 1320, 1320},
	{"models/full:generateContent", `{}`,
		`{"usageMetadata":{"promptTokenCount":100,"trafficType":"ON_DEMAND_FLEX"}}`, 200, 50},
	{"messages", `{"model":"cached"}`, `{` + reportedTokens, 200, 200},
	{"messages", `{"model":"cached","cache_control":{"type":"a"}}`, `{` + reportedTokens, 300, 200},
	{"messages", `{"model":"cached","cache_control":{"ttl":"1h"}}`, `{` + reportedTokens, 400, 200},
	{"completions", `{"model":"voice","modalities":["audio"]}`, `{` + reportedTokens, 600, 200},
	{"models/voice:generateContent", `{"generationConfig":{"responseModalities":["IMAGE"]}}`,
		`{"usageMetadata":{"candidatesTokenCount":10,` +
			`"candidatesTokensDetails":[{"modality":"IMAGE","tokenCount":9}]}}`, 800, 640},

	{"messages", `{"model":"tools","tools":[{"max_uses":3,"type":"web_search_20250305"}]}`,
		`{"container":{"id":"c"},` + reportedTokens, 30_000, 0},
	{"responses", `{"model":"tools","max_tool_calls":4,` +
		`"tools":[{"type":"file_search"},{"type":"code_interpreter"}]}`,
		`{"output":[{"type":"file_search_call"},{"type":"file_search_call"},` +
			`{"type":"code_interpreter_call"},{"type":"code_interpreter_call"}],` + reportedTokens,
		34_000, 32_000},
	{"responses", `{"model":"tools","stream":true,"tools":[{"type":"web_search"}]}`, // interrupted
		strings.Repeat(`data: {"type":"response.web_search_call.in_progress"}`+"\n\n", 2) +
			`data: {"delta":"a"}` + "\n\n", 100_000, 20_000},
	{"completions", `{"model":"tools","web_search_options":{}}`, `{` + reportedTokens, 1e5, 1e4},
	{"models/tools:generateContent", `{"tools":[{"googleMaps":{}}]}`, `{` + reportedTokens,
		250_000, 25_000},
	// Google lists the queries of Maps as web searches, and both were charged.
	{"models/gemini-3:generateContent", `{"tools":[{"googleMaps":{}}]}`, groundedStream,
		300_200, 60_200},
	{"models/gemini-2.5:generateContent", `{"tools":[{"googleMaps":{}}]}`, groundedStream,
		30_200, 30_200},
	{"messages", `{"tools":[{"type":"code_execution_20260120"},{"type":"web_fetch_20260209"}]}`,
		`{"container":{"id":"c"},` + reportedTokens, 200, 200},
	{"messages", `{"model":"tools","tools":[{"type":"code_execution_20260120"},` +
		`{"type":"web_fetch_20250910"}]}`, `{"container":{"id":"c"},` + reportedTokens, 3e4, 3e4},
	{"responses", `{"model":"tools","tools":[{"type":"code_interpreter",` +
		`"container":{"type":"auto","memory_limit":"64g"}}]}`,
		`{"output":[{"type":"code_interpreter_call"}],` + reportedTokens, 1_920_000, 1_920_000},
	{"completions", `{"model":"ft:gpt-4o:acme:shop-search-v2"}`, `{` + reportedTokens, 200, 200},
	{"models/gemini-3:streamGenerateContent", `{"tools":[{"googleSearch":{}}]}`, groundedStream,
		100_200, 20_200},
	{"models/gemini-2.5:streamGenerateContent", `{"tools":[{"googleSearch":{}}]}`, groundedStream,
		10_200, 10_200},

	{"images/generations", `{"model":"dall-e-3","n":3}`, `{"data":[{},{}]}`, 120_000, 80_000},
	{"images/generations", `{"model":"dall-e-3","quality":"hd"}`, `{"error":{}}`, 80_000, 0},
	{"images/generations", `{"model":"gpt-image-1"}`, `{` + reportedTokens, 82_020, 200},
	{"images/generations", `{"model":"gpt-image-1"}`, `{"data":[{}]}`, 82_020, 81_920},
	{"models/image:predict", `{"instances":[{}]}`, `{"predictions":[{}]}`, 160_000, 40_000},
	{"videos", `{"model":"image","seconds":"12"}`, `{"status":"queued","error":null}`, 12e5, 12e5},
	{"deployments/image/videos Content-Type multipart/form-data;boundary=b",
		"--b\r\nContent-Disposition: form-data; name=seconds\r\n\r\n8\r\n--b--\r\n", `{}`, 8e5, 8e5},
	{"videos/edits", `{"model":"image"}`, `{"seconds":"8"}`, 2e6, 8e5},
	{"models/image:predictLongRunning", `{"parameters":{"sampleCount":2,"resolution":"1080p"}}`,
		`{"name":"o"}`, 8e6, 8e6},
	{"audio/speech", `{"model":"audio","speed":2,"input":"` + strings.Repeat("é", 1000) + `"}`, "ID3",
		15_000, 15_000},
	{"audio/transcriptions", `{"model":"audio"}`, `{"usage":{"seconds":3}}`, 3200, 300},
	// A model with only a price per minute was free if it reported tokens.
	{"audio/transcriptions", `{"model":"audio"}`, `{"usage":{"input_tokens":35,"output_tokens":9,` +
		`"input_token_details":{"audio_tokens":30}}}`, 3200, 300},
	{"audio/transcriptions", `{"model":"gpt-4o-transcribe"}`, "Hello.", 2240, 70},
}

func TestReservedAndChargedPrices(t *testing.T) {
	for _, c := range pricedExchanges {
		m := priceMeter(t, c.target, c.request)
		answer := m.call.Route.NewAnswer(http.StatusOK, http.Header{})
		_, _ = answer.Write([]byte(c.response))
		answer.End()
		reserved, err := m.estimate.MaxPrice(m.request, 100, 10, m.priceOrZero), m.checkPrices()
		charged, _ := m.price(m.call.Provider.Billed(m.estimate, answer.Result()))
		if reserved != c.reserved || charged != c.charged || err != nil {
			t.Errorf("%s %.100s: got %d reserved, %d charged, %v, want %d and %d", c.target, c.request,
				reserved, charged, err, c.reserved, c.charged)
		}
	}
}

func TestBatchPrice(t *testing.T) {
	for model, want := range map[string]int64{"full": 100, "without-batch-price": 200} {
		m := priceMeter(t, "responses", `{"model":"`+model+`"}`)
		u := tokenLimit
		u.Tier = dialect.TierBatch
		m.estimate.Tier = u.Tier
		reserved, err := m.request.MaxPrice(u, m.priceOrZero), m.checkPrices()
		if charged, _ := m.price(u); reserved != want || charged != want {
			t.Errorf("%s: got %d reserved, %d charged, %v, want %d", model, reserved, charged, err, want)
		}
	}
}

func TestReportedTierWithoutPriceWarnsOnce(t *testing.T) {
	var log bytes.Buffer
	m := priceMeter(t, "responses", `{}`)
	m.call.Logger = slog.New(slog.NewTextHandler(&log, nil))
	m.accounts = []*account{{status: client.Status{Names: []string{dialect.Microdollars}}}}
	for _, tier := range []string{"", "scale", "scale"} {
		if got := m.pricedExactly(dialect.Usage{Input: 1, Tier: tier}); got != (tier == "") {
			t.Errorf("tier %q: got exact = %t", tier, got)
		}
	}
	if strings.Count(log.String(), "tiers.scale") != 1 {
		t.Errorf("got the log %s, want one warning", &log)
	}
}

func TestAssumedQuantitiesAreEstimates(t *testing.T) {
	for _, c := range []struct {
		model string
		usage dialect.Usage
		exact bool
	}{
		{"tools", dialect.Usage{WebSearches: 2, FileSearches: 1}, true},
		{"tools", dialect.Usage{CodeSessions: 1}, false},
		{"tools", dialect.Usage{OtherTools: "google_maps"}, false},
		{"audio", dialect.Usage{Seconds: 3}, true},
		{"audio", dialect.Usage{Input: 30, AudioInput: 30}, false},
		{"cached", dialect.Usage{CacheWrite: 1, CacheWriteHour: 1}, true},
		{"dear", dialect.Usage{CacheWrite: 1, CacheWriteHour: 1}, false},
	} {
		m := priceMeter(t, "responses", `{"model":"`+c.model+`"}`)
		if got := m.pricedExactly(c.usage); got != c.exact {
			t.Errorf("%+v: got exact = %t", c, got)
		}
	}
}
