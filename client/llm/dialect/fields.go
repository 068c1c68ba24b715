package dialect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/internal/jsonscan"
)

// A request for text is closed if it has only fields that are known to add no work beyond its input
// and its cap. Every other request is open (see Request.OpenedBy), so a field that a provider
// introduces is expensive until it is listed here. OpenAI's stored prompts and Gemini's cached
// contents are not listed, because they can have tools.

// api lists the known fields of one request format.
type api struct {
	// caps are the paths of the output cap. The first is the usual one.
	caps []string
	// fields has the known paths. The value is true if the members below a path are checked too.
	fields map[string]bool
	// foldsNames means that the API accepts names in camel case and in snake case. Its paths are then
	// stored in the form of foldNames.
	foldsNames bool
}

const (
	samplingFields = `model stream stream_options temperature top_p top_k min_p seed stop user
		frequency_penalty presence_penalty repetition_penalty logit_bias logprobs top_logprobs `
	openAIFields = samplingFields + `store metadata service_tier safety_identifier prompt_cache_key
		prompt_cache_retention prompt_cache_options tools tool_choice parallel_tool_calls moderation
		reasoning/effort reasoning/summary reasoning/generate_summary reasoning/context `
	// The compatible servers' fields follow OpenAI's own.
	chatFields = openAIFields + `messages n functions function_call response_format modalities audio
		reasoning_effort verbosity
		reasoning/max_tokens reasoning/enabled reasoning/exclude reasoning_format include_reasoning
		thinking chat_template_kwargs random_seed safe_prompt cache_control usage
		extra_body/google/thinking_config `
	// The last fields are those of an event on a WebSocket.
	responsesFields = openAIFields + `input instructions text include background truncation
		previous_response_id conversation max_tool_calls client_metadata
		type event_id stream_id generate `
	messagesFields = `model stream messages system temperature top_p top_k stop_sequences metadata
		tools tool_choice thinking output_config output_format cache_control service_tier speed
		inference_geo thread diagnostics context_management/edits anthropic_version anthropic_beta `
	generationFields = `temperature topP topK seed stopSequences candidateCount presencePenalty
		frequencyPenalty logprobs responseLogprobs responseMimeType responseSchema responseJsonSchema
		responseModalities responseFormat thinkingConfig speechConfig imageConfig audioTimestamp
		enableEnhancedCivicAnswers thinkingLevel thinkingSummaries toolChoice`
	partFields = `text thought thoughtSignature inlineData fileData functionCall functionResponse
		executableCode codeExecutionResult videoMetadata partMetadata`
	// The models behind Bedrock's InvokeModel reject the fields of other vendors.
	nativeFields = `prompt inputText schemaVersion toolConfig p k return_likelihoods
		textGenerationConfig/temperature textGenerationConfig/topP textGenerationConfig/stopSequences `
	inferenceFields = `temperature topP topK top_p top_k stopSequences`
)

var (
	chatAPI        = newAPI("max_tokens max_completion_tokens", chatFields)
	completionsAPI = newAPI("max_tokens", samplingFields+"prompt suffix echo n best_of")
	responsesAPI   = newAPI("max_output_tokens", responsesFields)
	realtimeAPI    = newAPI("response/max_output_tokens", "type event_id "+below("response",
		"input instructions conversation metadata audio output_modalities tool_choice"))
	messagesAPI = newAPI("max_tokens", messagesFields)
	completeAPI = newAPI("max_tokens_to_sample", samplingFields+"prompt stop_sequences metadata")
	generateAPI = newGoogleAPI(`model systemInstruction tools toolConfig safetySettings labels store
		serviceTier contents/*/role ` + below("contents/*/parts/*", partFields))
	interactionsAPI = newGoogleAPI(`model input systemInstruction tools stream store background labels
		previousInteractionId responseFormat responseMimeType responseModalities serviceTier`)
	converseAPI = newAPI("inferenceConfig/maxTokens", `messages system toolConfig outputConfig
		serviceTier performanceConfig requestMetadata additionalModelResponseFieldPaths `+
		below("inferenceConfig", inferenceFields)+below("additionalModelRequestFields",
		"thinking reasoning_config reasoning_effort output_config top_k anthropic_beta tools"))
	invokeAPI = newAPI(`max_tokens max_completion_tokens max_tokens_to_sample max_gen_len
		inferenceConfig/maxTokens inferenceConfig/max_new_tokens textGenerationConfig/maxTokenCount`,
		chatFields+messagesFields+nativeFields+below("inferenceConfig", inferenceFields))
)

// knownTypes are the types of content whose tokens are all in the request or in what it refers to,
// and of the context edits that run no model. The calls and results of tools are known too.
var knownTypes = strings.Fields(`message reasoning item_reference compaction additional_tools
	text input_text output_text refusal thinking redacted_thinking search_result fallback
	image image_url input_image file input_file document document_url audio input_audio video
	video_url thought user_input model_output tool_reference tool_addition tool_removal
	reasoning_text tool_search_output configuration_update clear_thinking clear_tool_uses`)

// callerTools are the results of toolName for the tools that the caller runs.
var callerTools = strings.Fields(`function function_declarations custom namespace apply_patch bash
	shell local_shell text_editor memory computer computer_use computer_use_preview computer_toolset`)

// newAPI takes lists of paths that are separated by white space.
func newAPI(caps, fields string) *api {
	a := &api{caps: strings.Fields(caps), fields: map[string]bool{"": true}}
	for _, path := range slices.Concat(a.caps, strings.Fields(fields)) {
		if !a.fields[path] {
			a.fields[path] = false
		}
		for i, c := range path {
			if c == '/' {
				a.fields[path[:i]] = true
			}
		}
	}
	return a
}

func newGoogleAPI(fields string) *api {
	fold := func(paths string) string { return string(foldNames(nil, []byte(paths))) }
	a := newAPI(fold("generationConfig/maxOutputTokens"),
		fold(fields+below("generationConfig", generationFields)))
	a.foldsNames = true
	return a
}

// below returns the paths of an object's members.
func below(object, members string) string {
	return " " + object + "/" + strings.Join(strings.Fields(members), " "+object+"/") + " "
}

// foldNames appends a path in lower case and without underscores.
func foldNames(out, path []byte) []byte {
	for _, c := range path {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		if c != '_' {
			out = append(out, c)
		}
	}
	return out
}

// api returns the format of the call's body. A route of a profile has its format's usual one.
func (c *Call) api() *api {
	switch {
	case c.Path == realtime:
		return realtimeAPI
	case strings.HasPrefix(c.Path, "responses"):
		return responsesAPI
	case c.Path == "completions":
		return completionsAPI
	case c.Path == "v1/complete":
		return completeAPI
	case c.Path == "interactions":
		return interactionsAPI
	case c.invokes():
		return invokeAPI
	case c.Format == Anthropic:
		return messagesAPI
	case c.Format == Gemini:
		return generateAPI
	case c.Format == Bedrock:
		return converseAPI
	}
	return chatAPI
}

// classify opens the request if a value, or the start of an object or array, is unknown. It also
// records the output cap, and where one can be inserted.
func (r *requestReader) classify(path []byte, v jsonscan.Value) {
	r.open(r.unknownList) // this is an element of it
	if v.Kind == '"' && isTypeField(path) {
		if !isKnownType(v.Text) {
			r.open(fmt.Sprintf("the type %.64q", v.Text))
		}
		if string(v.Text) == "tool_reference" || string(v.Text) == "tool_addition" {
			r.toolLoads++
		}
	}
	if least := minReasoningBudget(path); least > 0 {
		r.caps.thinking = capSite{start: v.Start, end: v.End, value: number(v)}
		r.caps.minThinking = min(least, r.caps.thinking.value)
	}
	if isObject := string(path) == "stream_options"; isObject || under(path, "stream_options/") {
		// Its members are not checked, but Request.AskUsage edits one of them.
		r.caps.note(path, v, false, isObject || string(path) == usageOption)
	}
	if r.unchecked > 0 {
		return
	}
	key := path
	if r.api.foldsNames {
		r.folded = foldNames(r.folded[:0], path)
		key = r.folded
	}
	isParent, known := r.api.fields[string(key)]
	switch {
	case string(key) == "generationconfig/candidatecount":
		r.choices = max(r.choices, number(v))
	case known, v.Kind == 'n', string(key) == "reasoning/mode" && string(v.Text) == "standard":
	case v.Kind == '[':
		r.unknownList = fmt.Sprintf("the field %.64q", path)
	default:
		r.open(fmt.Sprintf("the field %.64q", path))
	}
	isCap := slices.Contains(r.api.caps, string(key))
	if isCap {
		r.MaxOutput = max(r.MaxOutput, number(v))
	}
	r.caps.note(path, v, isCap, isParent)
	if !isParent && (v.Kind == '{' || v.Kind == '[') {
		r.unchecked = len(path)
	}
}

// open makes a request for text open. The first cause stands.
func (r *requestReader) open(cause string) { r.OpenedBy = cmp.Or(r.OpenedBy, cause) }

func isTypeField(path []byte) bool {
	switch string(path) {
	case "messages/*/content/*/type", "messages/*/content/*/content/*/type", "input/*/type",
		"input/*/content/*/type", "input/*/output/*/type", "context_management/edits/*/type":
		return true
	}
	return false
}

func isKnownType(text []byte) bool {
	kind, _ := cutShape(string(text), "_########")
	return slices.Contains(knownTypes, kind) || strings.HasSuffix(kind, "_call") ||
		strings.HasSuffix(kind, "_call_output") || strings.HasSuffix(kind, "tool_use") ||
		strings.HasSuffix(kind, "_result")
}
