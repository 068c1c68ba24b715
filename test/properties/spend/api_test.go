package spend

// format is how an API encodes a request.
type format struct {
	provider, path string
	tool           string // the field that enables a tool of the provider; may be empty
	firstText      int    // the number of a stream's first event with text

	// These are format strings.
	cap, message        string // fields of the body
	text, file, url     string // parts of a message; url may be empty
	newThread, nextTurn string // fields that store and continue a conversation; may be empty
}

const (
	messagesField = `"messages":[{"role":"user","content":[%s]}]`
	textPart      = `{"type":"text","text":%s}`
	documentURL   = `"https://files.test/%s.pdf"`

	// Anthropic's tool has a fee in microdollars for each search. The other tools cost only tokens.
	maxSearches, searchFee = 5, 10_000
)

var (
	anthropicFormat = format{provider: "anthropic", path: "/v1/messages", firstText: 2,
		tool: `"tools":[{"type":"web_search_20250305","name":"web_search","max_uses":5}]`,
		cap:  `"max_tokens":%d`, message: messagesField, text: textPart,
		file:      `{"type":"document","source":{"type":"file","file_id":"file_%s"}}`,
		url:       `{"type":"document","source":{"type":"url","url":` + documentURL + `}}`,
		newThread: `"thread":{"type":"create"}`,
		nextTurn:  `"thread":{"type":"continue","previous_message_id":%q}`}
	chatFormat = format{provider: "openai", path: "/v1/chat/completions",
		cap: `"max_completion_tokens":%d`, message: messagesField, text: textPart,
		file: `{"type":"file","file":{"file_id":"file-%s"}}`}
	responsesFormat = format{provider: "openai", path: "/v1/responses", firstText: 3,
		tool: `"tools":[{"type":"mcp","server_label":"docs","server_url":"https://mcp.test"}]`,
		cap:  `"max_output_tokens":%d`, message: `"input":[{"role":"user","content":[%s]}]`,
		text: `{"type":"input_text","text":%s}`, file: `{"type":"input_file","file_id":"file-%s"}`,
		url:       `{"type":"input_file","file_url":` + documentURL + `}`,
		newThread: `"store":true`, nextTurn: `"previous_response_id":%q`}
	geminiFormat = format{provider: "gemini", path: "/v1beta/models/",
		tool: `"tools":[{"urlContext":{}}]`,
		cap:  `"generationConfig":{"maxOutputTokens":%d}`, message: `"contents":[{"parts":[%s]}]`,
		text: `{"text":%s}`,
		file: `{"fileData":{"mimeType":"application/pdf","fileUri":"https://g.test/v1beta/files/%s"}}`,
		url:  `{"fileData":{"mimeType":"application/pdf","fileUri":` + documentURL + `}}`}
)

// api is a model, and the API that serves it.
type api struct {
	format
	model string
	// The provider's prices are in microdollars per token. A batch job pays half.
	input, cacheRead, cacheWrite, output int64
	contextWindow, maxOutput             int64
	// tokenPercent is the model's token count for a text, relative to OpenAI's tokenizer.
	tokenPercent int64
}

var (
	anthropic = &api{anthropicFormat, "claude-opus-4-6", 5, 1, 5, 25, 200_000, 128_000, 115}
	chat      = &api{chatFormat, "gpt-4o", 3, 2, 3, 17, 200_000, 128_000, 100}
	responses = &api{responsesFormat, "gpt-5", 2, 1, 2, 19, 200_000, 128_000, 100}
	gemini    = &api{geminiFormat, "gemini-2.5-pro", 4, 1, 4, 13, 200_000, 128_000, 110}

	// These models serve only short responses, which is what a gateway learns as typical of them.
	shortAnthropic = &api{anthropicFormat, "claude-sonnet-4-6", 8, 1, 10, 16, 100_000, 64_000, 135}
	shortChat      = &api{chatFormat, "gpt-4o-mini", 4, 2, 4, 12, 100_000, 2048, 100}
	shortResponses = &api{responsesFormat, "gpt-5-mini", 6, 1, 6, 14, 100_000, 64_000, 100}

	// These models have such low limits that a budget can pay the maximum of several open requests.
	smallAnthropic = &api{anthropicFormat, "claude-haiku-4-5", 4, 1, 4, 20, 30_000, 6000, 115}
	smallChat      = &api{chatFormat, "gpt-4.1", 5, 2, 5, 15, 20_000, 10_000, 100}
	smallResponses = &api{responsesFormat, "o4-mini", 3, 1, 3, 15, 40_000, 8000, 100}
	smallGemini    = &api{geminiFormat, "gemini-2.5-flash", 2, 1, 2, 10, 50_000, 12_000, 110}
	fallbackModel  = &api{anthropicFormat, "claude-opus-4-5", 10, 1, 10, 50, 20_000, 10_000, 115}

	// reasoningModel has a steady output rate.
	reasoningModel = &api{responsesFormat, "o3", 10, 5, 10, 100, 200_000, 100_000, 100}

	apis = []*api{anthropic, chat, responses, gemini, shortAnthropic, shortChat, shortResponses,
		smallAnthropic, smallChat, smallResponses, smallGemini, reasoningModel}
)

// price returns the price of the request, or of all requests of a job, with these token counts.
func (q *request) price(input, inputPrice, output int64) int64 {
	each := input*inputPrice + output*q.api.output
	if q.items > 0 {
		return q.items * each / 2
	}
	return each
}

// inputPrice returns the price of an input token after a cache miss.
func (q *request) inputPrice() int64 {
	if q.conversation != 0 {
		return q.api.cacheWrite
	}
	return q.api.input
}
