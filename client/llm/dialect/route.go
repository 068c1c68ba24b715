package dialect

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// Route classifies the requests to one path. A request path matches if it ends with the route's
// path, because base URLs differ between providers and proxies.
type Route struct {
	Path   string // the last segments; one may begin with *, which stands for a model
	Class  Class
	Format Format
	Makes  Product
	// Streams means that the path itself selects a streaming response.
	Streams bool
	// AsksUsage means that streams report usage only if the body requests it.
	AsksUsage bool
}

// Product is the type of output of a metered request, which affects its cost.
type Product uint8

// The products.
const (
	Text    Product = iota
	Vectors         // embeddings and rankings, which have no output to charge
	Media           // images and audio, which cost one request unless usage is reported
)

// routes are those of all providers: no two mean different things by a path. The first that fits
// counts. Reading, as with GET, is free.
var routes = []Route{
	// Anthropic's path is a suffix of this one, which only stores a message.
	{Path: "threads/*/messages", Class: Unknown, Format: OpenAI},

	{Path: "chat/completions", Class: Metered, Format: OpenAI, AsksUsage: true},
	{Path: "completions", Class: Metered, Format: OpenAI, AsksUsage: true},
	{Path: "responses", Class: Metered, Format: OpenAI},
	{Path: "responses/compact", Class: Metered, Format: OpenAI},
	{Path: "responses/input_tokens", Class: Counting, Format: OpenAI},
	{Path: "v1beta/decisions", Class: Metered, Format: Gemini, Makes: Vectors},
	{Path: "decisions", Class: Metered, Format: OpenAI, Makes: Vectors},
	{Path: "embeddings", Class: Metered, Format: OpenAI, Makes: Vectors},
	{Path: "moderations", Class: Metered, Format: OpenAI, Makes: Vectors},
	{Path: "rerank", Class: Metered, Format: OpenAI, Makes: Vectors},
	{Path: "images/generations", Class: Metered, Format: OpenAI, Makes: Media},
	{Path: "images/edits", Class: Metered, Format: OpenAI, Makes: Media},
	{Path: "images/variations", Class: Metered, Format: OpenAI, Makes: Media},
	{Path: "audio/speech", Class: Metered, Format: OpenAI, Makes: Media},
	{Path: "audio/transcriptions", Class: Metered, Format: OpenAI, Makes: Media},
	{Path: "audio/translations", Class: Metered, Format: OpenAI, Makes: Media},
	{Path: "videos", Class: Metered, Format: OpenAI, Makes: Media},
	{Path: "videos/edits", Class: Metered, Format: OpenAI, Makes: Media},
	{Path: "videos/extensions", Class: Metered, Format: OpenAI, Makes: Media},
	{Path: "videos/*/remix", Class: Metered, Format: OpenAI, Makes: Media},

	{Path: "messages", Class: Metered, Format: Anthropic},
	{Path: "v1/complete", Class: Metered, Format: Anthropic},
	{Path: "messages/count_tokens", Class: Counting, Format: Anthropic},
	{Path: "messages/batches", Class: Queued, Format: Anthropic},
	{Path: "batches", Class: Queued, Format: OpenAI},

	{Path: "*:generateContent", Class: Metered, Format: Gemini},
	{Path: "*:streamGenerateContent", Class: Metered, Format: Gemini, Streams: true},
	{Path: "interactions", Class: Metered, Format: Gemini},
	{Path: "*:embedContent", Class: Metered, Format: Gemini, Makes: Vectors},
	{Path: "*:batchEmbedContents", Class: Metered, Format: Gemini, Makes: Vectors},
	{Path: "*:predict", Class: Metered, Format: Gemini, Makes: Vectors},
	{Path: "*:predictLongRunning", Class: Metered, Format: Gemini, Makes: Media},
	{Path: "cachedContents", Class: Metered, Format: Gemini, Makes: Vectors},
	{Path: "*:countTokens", Class: Counting, Format: Gemini},
	{Path: "*:computeTokens", Class: Counting, Format: Gemini},
	{Path: "count-tokens:rawPredict", Class: Counting, Format: Anthropic},
	{Path: "*:batchGenerateContent", Class: Queued, Format: Gemini},
	{Path: "*:asyncBatchEmbedContent", Class: Queued, Format: Gemini},
	{Path: "batchPredictionJobs", Class: Queued, Format: Gemini},
	{Path: "*:rawPredict", Class: Metered, Format: Anthropic},
	{Path: "*:streamRawPredict", Class: Metered, Format: Anthropic, Streams: true},

	{Path: "*/converse", Class: Metered, Format: Bedrock},
	{Path: "*/converse-stream", Class: Metered, Format: Bedrock, Streams: true},
	{Path: "*/invoke", Class: Metered, Format: Bedrock},
	{Path: "*/invoke-with-response-stream", Class: Metered, Format: Bedrock, Streams: true},
	{Path: "*/count-tokens", Class: Counting, Format: Bedrock},
	{Path: "model-invocation-job", Class: Queued, Format: Bedrock},

	// What is kept at the provider is charged when it is used.
	{Path: "files", Class: Free, Format: OpenAI},
	{Path: "uploads", Class: Free, Format: OpenAI},
	{Path: "uploads/*/parts", Class: Free, Format: OpenAI},
	{Path: "uploads/*/complete", Class: Free, Format: OpenAI},
	{Path: "conversations", Class: Free, Format: OpenAI},
	{Path: "conversations/*", Class: Free, Format: OpenAI},
	{Path: "conversations/*/items", Class: Free, Format: OpenAI},
	{Path: "vector_stores", Class: Free, Format: OpenAI},
	{Path: "vector_stores/*", Class: Free, Format: OpenAI},
	{Path: "vector_stores/*/files/*", Class: Free, Format: OpenAI},
	{Path: "vector_stores/*/file_batches", Class: Free, Format: OpenAI},
	{Path: "vector_stores/*/search", Class: Free, Format: OpenAI},
	{Path: "containers", Class: Free, Format: OpenAI},
	{Path: "skills", Class: Free, Format: OpenAI},
	{Path: "skills/*", Class: Free, Format: OpenAI},
	{Path: "skills/*/versions", Class: Free, Format: OpenAI},
	{Path: "files:register", Class: Free, Format: Gemini},
	{Path: "fileSearchStores", Class: Free, Format: Gemini},
	{Path: "*:importFile", Class: Free, Format: Gemini},
	{Path: "*:uploadToFileSearchStore", Class: Free, Format: Gemini},

	// These requests end or read work that was charged when it was submitted.
	{Path: "cancel", Class: Free, Format: OpenAI},
	{Path: "*:cancel", Class: Free, Format: Gemini},
	{Path: "*:fetchPredictOperation", Class: Free, Format: Gemini},
	{Path: "model-invocation-job/*/stop", Class: Free, Format: Bedrock},

	// Claude's agent tells Anthropic so what it does.
	{Path: "event_logging/batch", Class: Free, Format: Anthropic},
	{Path: "event_logging/v2/batch", Class: Free, Format: Anthropic},
}

// realtime is where speech goes both ways.
const realtime = "realtime"

// sessions are the paths on which a websocket may be opened.
var sessions = []Route{
	{Path: realtime, Class: Session, Format: OpenAI},
	{Path: "responses", Class: Session, Format: OpenAI},
}

// Call describes a request by its method, path and headers.
type Call struct {
	Route
	// Model is the model named in the URL; empty if it is in the body or not specified.
	Model string

	provider    *Provider
	contentType string
	signed      bool    // the body is: a change of it would be refused
	service     service // that the headers request
	limitTier   service // see Request.LimitTier
	guardrail   bool    // the headers request a Bedrock guardrail
}

// Call classifies r by its method, URL and headers. It does not read the body.
func (p *Provider) Call(r *http.Request) Call {
	call := Call{
		provider: p, contentType: r.Header.Get("Content-Type"),
		signed:    strings.HasPrefix(r.Header.Get("Authorization"), "AWS4-"),
		service:   serviceOf(r.Header),
		guardrail: r.Header.Get("X-Amzn-Bedrock-Guardrailidentifier") != "",
	}
	path := segments(r.URL)
	known := [][]Route{p.Routes, routes}
	switch {
	case strings.EqualFold(r.Header.Get("Upgrade"), "websocket"):
		known = [][]Route{sessions}
	case r.Method != http.MethodPost:
		known = [][]Route{{{Class: Free, Format: formatOf(path)}}}
	case slices.ContainsFunc(path, hasDotSegment):
		known = nil // the provider may resolve the path to another route
	}
	for _, table := range known {
		for _, route := range table {
			if model, fits := route.fits(path); fits {
				call.Route, call.Model = route, model
				call.readLimitTier(r.Header)
				if call.Model == "" {
					call.Model = deployment(r.URL, path, route.Class)
				}
				return call
			}
		}
	}
	call.Format = formatOf(path)
	return call
}

// Retrieves returns the ID of the response that r reads or cancels, or "" if it does neither. The
// provider's reply to such a request reports the usage of a background response.
func Retrieves(r *http.Request) string {
	path := segments(r.URL)
	if last := len(path) - 1; r.Method == http.MethodPost && path[last] == "cancel" {
		path = path[:last]
	} else if r.Method != http.MethodGet {
		return ""
	}
	if n := len(path); n >= 2 && (path[n-2] == "responses" || path[n-2] == "interactions") {
		return path[n-1]
	}
	return ""
}

// segments returns the parts of a path, each decoded: a model's name may have slashes of its own.
func segments(u *url.URL) []string {
	path := strings.Split(strings.Trim(u.EscapedPath(), "/"), "/")
	for i, s := range path {
		if decoded, err := url.PathUnescape(s); err == nil {
			path[i] = decoded
		}
	}
	return path
}

// hasDotSegment reports whether a decoded segment is or contains "." or "..".
func hasDotSegment(segment string) bool {
	for part := range strings.SplitSeq(segment, "/") {
		if part == "." || part == ".." {
			return true
		}
	}
	return false
}

// fits reports whether the path ends like the route's, and which model it names.
func (r *Route) fits(path []string) (model string, ok bool) {
	if r.Path == "" {
		return "", true
	}
	want := strings.Split(r.Path, "/")
	if len(path) < len(want) {
		return "", false
	}
	start := len(path) - len(want)
	for i, got := range path[start:] {
		end, named := strings.CutPrefix(want[i], "*")
		switch {
		case !named && got != end, !strings.HasSuffix(got, end):
			return "", false
		case named && r.namesModel(i, path[:start+i]):
			model = strings.TrimSuffix(got, end)
		}
	}
	return model, true
}

// namesModel reports whether the wildcard in segment i of the route stands for a model, and not for
// the ID of a stored object. before is the request path up to that segment.
func (r *Route) namesModel(i int, before []string) bool {
	if n := len(before); n > 0 && (before[n-1] == "models" || before[n-1] == "model") {
		return true
	}
	return i == 0 && r.Class != Free
}

// deployment returns the model that a URL names elsewhere than at its end: Azure's do, and
// websockets have no body to name it in.
func deployment(u *url.URL, path []string, class Class) string {
	for i, s := range path[:len(path)-1] {
		if s == "deployments" || s == "engines" {
			return path[i+1]
		}
	}
	if class == Metered || class == Counting {
		return "" // providers use the model in the body, and ignore the query
	}
	query := u.Query()
	return cmp.Or(query.Get("model"), query.Get("deployment"))
}

// formatOf guesses the format of a path that is in no table, so that a refusal can be understood.
func formatOf(path []string) Format {
	for _, s := range path {
		switch s {
		case "messages", "anthropic":
			return Anthropic
		case "v1beta", "publishers":
			return Gemini
		case "model":
			return Bedrock
		}
	}
	return OpenAI
}
