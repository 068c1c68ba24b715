package dialect

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
	"unicode"

	"github.com/leased-io/leased/internal/jsonscan"
)

// toolCalls counts the calls of the provider's tools that responses report.
type toolCalls [countedTools]int64

// The indexes of toolCalls.
const (
	webSearch = iota
	fileSearch
	codeExecution
	imageGeneration
	countedTools
)

// assumedCalls are reserved for a tool if the request states no maximum.
var assumedCalls = toolCalls{webSearch: 10, fileSearch: 10, codeExecution: 1, imageGeneration: 4}

// countedToolTypes maps the results of toolName to the tools whose calls are counted.
var countedToolTypes = map[string]int{
	"web_search": webSearch, "web_search_preview": webSearch, "google_search": webSearch,
	"google_search_retrieval": webSearch, "file_search": fileSearch,
	"code_execution": codeExecution, "code_interpreter": codeExecution,
	"image_generation": imageGeneration,
}

// unnamedFreeTools are the built-in tools without a fee that have neither a name nor a date.
var unnamedFreeTools = []string{
	"function", "custom", "apply_patch", "shell", "local_shell", "computer", "mcp", "tool_search",
	"programmatic_tool_calling", "url_context", "web_fetch", "namespace",
}

// needsNoPrice reports whether the caller runs a tool, or it costs only tokens. It does not apply
// to countedToolTypes.
func (t *toolEntry) needsNoPrice() bool {
	// Only Anthropic's types end with a date. Its responses report each tool that has a fee.
	_, dated := cutShape(t.kind, "_########")
	name := toolName(t.kind) + "_"
	return t.callerRuns || t.clientSide || dated || slices.ContainsFunc(unnamedFreeTools,
		func(free string) bool { return strings.HasPrefix(name, free+"_") })
}

// raise raises the tool calls of a usage to c. All code of a response counts as one session of a
// container.
func (c *toolCalls) raise(u *Usage) {
	u.WebSearches = max(u.WebSearches, c[webSearch])
	u.FileSearches = max(u.FileSearches, c[fileSearch])
	u.CodeSessions = max(u.CodeSessions, min(c[codeExecution], 1))
	u.ImageCalls = max(u.ImageCalls, c[imageGeneration])
}

// toolName returns a tool's type in snake case and without its version date.
func toolName(kind string) string {
	if i := strings.Index(kind, "_20"); i > 0 && strings.Trim(kind[i:], "_0123456789") == "" {
		kind = kind[:i]
	}
	var name strings.Builder
	for i, c := range kind {
		if i > 0 && unicode.IsUpper(c) && unicode.IsLower(rune(kind[i-1])) {
			name.WriteByte('_')
		}
		name.WriteRune(unicode.ToLower(c))
	}
	return name.String()
}

// toolEntry is the entry of a request's tool list that is being read.
type toolEntry struct {
	kind, model string
	maxUses     int64
	hosted      bool // it runs in a container of the provider
	callerRuns  bool // the caller has named or described it
	clientSide  bool // the caller has said that it runs it
}

// toolPaths are the positions of tool definitions. A conversation can add tools to the request's.
var toolPaths = [...]string{
	"tools/*",
	"input/*/tools/*", // OpenAI's additional_tools and tool_search_output
	"input/*/tools/add/*/definition",
	"input/*/tools/replace/*/definition",
	"input/*/added_tools/*",
	"messages/*/content/*/tool/definition",
	"messages/*/content/*/tool_changes/*/tool/definition",
}

// toolMember returns the rest of a path within a tool definition, such as "/type". That is empty
// for the definition itself.
func toolMember(path []byte) (member []byte, ok bool) {
	path = nativePath(path)
	for _, prefix := range toolPaths {
		// The last byte rules out most paths, and is cheaper to compare.
		if n := len(prefix) - 1; n < len(path) && path[n] == prefix[n] && under(path, prefix) {
			return path[len(prefix):], true
		}
	}
	return nil, false
}

// toolValue reads a value of a tool definition.
func (r *requestReader) toolValue(member []byte, v jsonscan.Value) {
	switch string(member) {
	case "/type":
		if string(v.Text) != "function" {
			r.tool.kind = string(v.Text)
		}
	case "/name", "/function/name", "/parameters/type":
		r.tool.callerRuns = true
	case "/execution":
		r.tool.clientSide = string(v.Text) == "client"
	case "/model":
		r.tool.model = string(v.Text)
	case "/svg/model":
		addName(&r.billing.models, string(v.Text))
	case "/quality":
		r.billing.quality = variantName(v)
	case "/size":
		r.billing.size = variantName(v)
	case "/max_uses":
		r.tool.maxUses = number(v)
	case "/environment/type":
		r.tool.hosted = under(v.Text, "container")
	case "/container/memory_limit", "/environment/memory_limit":
		v.Text = bytes.TrimSuffix(v.Text, []byte("g"))
		r.billing.containerGB = max(r.billing.containerGB, number(v))
	}
}

// freeCodeSince is the first version of Anthropic's web tools that makes code execution free.
const freeCodeSince = "20260209"

// closeTool ends an entry of the tool list.
func (r *requestReader) closeTool() {
	tool := r.tool
	r.tool = toolEntry{}
	r.SearchesWeb = r.SearchesWeb || tool.hosted || providerTool(tool.kind)
	if tool.hosted {
		r.enableTool(toolEntry{kind: "code_execution"})
	}
	for _, prefix := range [...]string{"web_search_", "web_fetch_"} {
		if version, ok := strings.CutPrefix(tool.kind, prefix); ok && r.call.Format != OpenAI {
			r.billing.freeContainer = r.billing.freeContainer || version >= freeCodeSince
		}
	}
	if strings.HasPrefix(tool.kind, "advisor") {
		addName(&r.billing.models, tool.model)
	}
	if tool.kind != "" {
		r.enableTool(tool)
	}
}

// openTool detects the tools that an object enables by its name.
func (r *requestReader) openTool(path []byte) {
	switch string(path) {
	case "web_search_options", "search_parameters":
		r.enableTool(toolEntry{kind: "web_search"})
	case "guardrailConfig":
		r.enableTool(toolEntry{kind: "guardrail"})
	}
	name, inTools := bytes.CutPrefix(path, []byte("tools/"))
	name = bytes.TrimPrefix(name, []byte("*/")) // Google also accepts a single tool without a list
	if !inTools || bytes.ContainsAny(name, "/*") {
		return
	}
	if r.call.Format == Gemini && r.call.Path != "interactions" || under(name, "google") {
		r.enableTool(toolEntry{kind: string(name)})
	}
}

// enableTool records that the model may call a tool.
func (r *requestReader) enableTool(t toolEntry) {
	name, b := toolName(t.kind), &r.billing
	tool, counted := countedToolTypes[name]
	if !slices.Contains(callerTools, name) && !t.clientSide {
		r.open(fmt.Sprintf("the tool %.64q", name))
	}
	b.previewSearch = b.previewSearch || name == "web_search_preview"
	if r.call.Format == Gemini {
		switch name {
		case "google_search", "google_search_retrieval", "enterprise_web_search", "google_maps":
			b.googleGrounding = true
		case "function", "function_declarations", "computer_use":
		default:
			b.billedToolInput = true
		}
	}
	switch {
	case !counted && t.needsNoPrice():
	case !counted:
		addName(&b.otherTools, name)
	case r.call.Format == Gemini && (tool == codeExecution || tool == fileSearch): // only tokens
	default:
		b.maxCalls[tool] = clamp(b.maxCalls[tool] + cmp.Or(t.maxUses, assumedCalls[tool]))
	}
}

// maxNameList bounds the bytes of a list of names.
const maxNameList = 1024

// addName adds a name to a comma-separated set. A full set gets a name that has no price instead.
func addName(list *string, name string) {
	if len(*list) > maxNameList {
		name = "(too many)"
	}
	if name != "" && !slices.Contains(strings.Split(*list, ","), name) {
		*list = strings.TrimPrefix(*list+","+name, ",")
	}
}

// countOutputItem counts an item of the Responses API by its type.
func (c *toolCalls) countOutputItem(kind []byte) {
	switch string(kind) {
	case "file_search_call":
		c[fileSearch]++
	case "code_interpreter_call", "container_reference":
		c[codeExecution]++
	case "image_generation_call":
		c[imageGeneration]++
	}
}

// maxQueries bounds the search queries of a response that are remembered to detect repetitions.
const maxQueries = 256

// countQuery counts a query of Gemini's search. Google bills each distinct query that is not empty,
// and a stream may repeat its list.
func (a *Answer) countQuery(v jsonscan.Value) {
	hash := maphash.Bytes(promptSeed, v.Text)
	if v.Kind != '"' || v.Size == 0 || slices.Contains(a.queries, hash) {
		return
	}
	if a.result.calls[webSearch]++; len(a.queries) < maxQueries {
		a.queries = append(a.queries, hash)
	}
}

// billingValue reads the values outside the usage block that affect the price of a response.
func (a *Answer) billingValue(path []byte, v jsonscan.Value) {
	result := &a.result
	switch string(path) {
	case "service_tier", "response/service_tier", "interaction/service_tier", "serviceTier/type":
		a.reportService(serviceTier, v)
	case "performanceConfig/latency":
		a.reportService(serviceSpeed, v)
	case "candidates/*/groundingMetadata/webSearchQueries/*",
		"candidates/*/groundingMetadata/imageSearchQueries/*":
		a.countQuery(v)
	case "output/*/type", "response/output/*/type", "output/*/environment/type",
		"response/output/*/environment/type":
		result.calls.countOutputItem(v.Text)
	case "container/id", "message/container/id", "delta/container/id":
		result.calls[codeExecution] = 1
		addName(&result.Containers, keep(v))
	case "output/*/container_id", "output/*/environment/container_id", "item/container_id",
		"response/output/*/container_id", "response/output/*/environment/container_id":
		addName(&result.Containers, keep(v))
	case "content_block/type":
		result.streamedCalls.countEvent(v.Text)
	case "output/*/quality", "response/output/*/quality":
		result.imageQuality = variantName(v)
	case "output/*/size", "response/output/*/size":
		result.imageSize = variantName(v)
	case "images/*":
		result.images++
	case "seconds":
		result.videoSeconds = roundedUp(v)
	}
}

// countEvent counts a call by the type of the event or content block that announces it.
func (c *toolCalls) countEvent(kind []byte) {
	switch string(kind) {
	case "response.web_search_call.in_progress", "web_search_tool_result":
		c[webSearch]++
	case "response.file_search_call.in_progress":
		c[fileSearch]++
	case "response.code_interpreter_call.in_progress", "code_execution_tool_result",
		"bash_code_execution_tool_result":
		c[codeExecution]++
	case "response.image_generation_call.in_progress":
		c[imageGeneration]++
	}
}
