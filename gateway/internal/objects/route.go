package objects

import (
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/leased-io/leased/client/llm/dialect"
)

// Access is what a virtual key needs for a route.
type Access uint8

// The kinds of access. No virtual key may use the first.
const (
	Unclassified Access = iota
	AnyKey
	NeedsModel
	NeedsFiles
	NeedsBatches
)

// Route describes how a request uses stored objects.
type Route struct {
	Access  Access
	call    dialect.Call
	returns returns
	effect  effect
	lists   bool   // the provider returns the objects of all teams
	id      string // of the outermost object in the path; empty if there is none
	public  bool   // that object is one of the provider's own skills
	upload  bool   // the body is a file or describes one, and names no other object
	job     bool   // the request creates a batch job

	storeFiles bool // the response's objects are a vector store's files, and have the files' IDs
	toolFiles  bool // a file in the response, unless it is cited, is the output of a tool
	// resourceNames is set for Google's APIs. In others, a name such as "files/a" is only text.
	resourceNames bool
	// stateless is set for the APIs that have no conversations, videos or jobs. Their providers accept
	// members of the caller's, which may have such names.
	stateless bool

	// The body sets these fields, and may change returns and effect.
	runsContainer bool // the request has a tool that Anthropic runs in a container
	hasThread     bool // the ID of Anthropic's response names a stored conversation
}

// returns says when a successful response has IDs, besides those of the request.
type returns uint8

const (
	returnsNothing     returns = iota
	returnsObject              // or a list of an object's parts
	returnsContent             // a file, which is forwarded unchanged unless it has a batch's output
	returnsIfStored            // a chat completion
	returnsIfContainer         // one of Anthropic's messages
)

// effect is how a successful response changes the Index.
type effect uint8

const (
	noEffect effect = iota
	creates
	deletes
	revealsOutput // the files of a team's batch job
	storesCompletion
	startsBackground // a response or interaction, which a webhook names by the provider's ID
)

// unindexed are the collections that providers do not list.
var unindexed = []string{"responses", "interactions", "conversations", "uploads"}

var statelessPaths = []string{"chat/completions", "completions", "embeddings", "rerank"}

// collection is a path under which a provider stores objects.
type collection struct {
	access Access
	parts  string // the path segments that may follow an ID
}

var collections = map[string]collection{
	"responses":    {AnyKey, "cancel input_items"},
	"interactions": {AnyKey, "cancel"},
	"videos":       {AnyKey, "content"},
	"operations":   {AnyKey, ""},

	"completions":      {NeedsFiles, "messages"},
	"conversations":    {NeedsFiles, "items"},
	"files":            {NeedsFiles, "content"},
	"uploads":          {NeedsFiles, "parts complete cancel"},
	"vector_stores":    {NeedsFiles, "files file_batches search"},
	"containers":       {NeedsFiles, "files"},
	"skills":           {NeedsFiles, "versions content"},
	"cachedContents":   {NeedsFiles, ""},
	"fileSearchStores": {NeedsFiles, "documents operations upload"},

	"batches":               {NeedsBatches, "cancel results"},
	"batchPredictionJobs":   {NeedsBatches, ""},
	"model-invocation-job":  {NeedsBatches, "stop"},
	"model-invocation-jobs": {NeedsBatches, ""},
}

// basePath matches what may precede a collection: a provider's or proxy's base path, which ends
// with an API version, and the scopes of Vertex AI.
const basePath = `^(?:(?:/[\w.-]+)*?/v\d\w*)?(?:/openai|/anthropic|/api)?` +
	`(?:/projects/[\w.:-]+/locations/[\w-]+)?(?:/publishers/[\w-]+)?`

var (
	collectionParent = regexp.MustCompile(basePath + `(?:/chat|/messages|/models/[\w.@-]+)?$`)
	// A model's name may have slashes.
	modelPath = regexp.MustCompile(basePath +
		`/(?:models|foundation-models|inference-profiles)(?:/[\w.:@+~-]+)*$`)
	// objectSegment matches an ID or an ARN, and a custom method. It excludes what a server may strip
	// or expand, which would turn the request into a list: spaces, semicolons, Google's wildcard "-".
	objectSegment = regexp.MustCompile(
		`^(?:arn:[\w:-]+(?:/|%2[Ff]))?(-*\w[\w.-]*)(?:=|%3[Dd])*(?::(\w+))?$`)
)

// Classify returns the route of a request, whose path must have no dot segments.
func Classify(r *http.Request, call dialect.Call) Route {
	route := classify(r, call)
	route.call, route.resourceNames = call, call.Format == dialect.Gemini
	route.stateless = route.stateless ||
		slices.Contains(statelessPaths, call.Path) && route.Access == NeedsModel
	route.toolFiles = call.Format == dialect.Anthropic
	return route
}

func classify(r *http.Request, call dialect.Call) Route {
	switch call.Class {
	case dialect.Unknown:
		return Route{}
	case dialect.Queued:
		return Route{Access: NeedsBatches, returns: returnsObject, effect: creates, job: true}
	case dialect.Metered, dialect.Counting, dialect.Session:
		route := Route{Access: NeedsModel, returns: modelRouteReturns(call.Path)}
		first, _, _ := strings.Cut(call.Path, "/")
		if route.returns == returnsObject && !slices.Contains(unindexed, first) {
			route.effect = creates
		}
		if strings.HasPrefix(call.Path, "videos/*/") {
			_, rest, _ := strings.Cut(r.URL.Path, "videos/")
			route.id = rest[:idLen(rest)]
		}
		return route
	}
	switch {
	case strings.HasPrefix(call.Path, "event_logging/"):
		return Route{Access: AnyKey}
	case call.Path == "*:fetchPredictOperation":
		return Route{Access: AnyKey, returns: returnsObject}
	}
	path := "/" + strings.Trim(r.URL.Path, "/")
	// The slash of an ARN does not separate segments.
	segments := strings.Split(strings.Replace(path, ":model-invocation-job/", ":job%2F", 1), "/")
	for i, segment := range segments {
		name, _, _ := strings.Cut(segment, ":")
		if c, found := collections[name]; found {
			if !collectionParent.MatchString(strings.Join(segments[:i], "/")) {
				return Route{}
			}
			return c.route(r, name, segments[i+1:])
		}
	}
	if (r.Method == http.MethodGet || r.Method == http.MethodHead) && modelPath.MatchString(path) &&
		!strings.Contains(strings.ToLower(path), "/operations") {
		return Route{Access: AnyKey}
	}
	return Route{}
}

// route classifies a request by the path segments after the collection's name.
func (c collection) route(r *http.Request, name string, rest []string) Route {
	indexed := !slices.Contains(unindexed, name)
	route := Route{Access: c.access, returns: returnsObject, upload: name == "files" && len(rest) == 0,
		stateless: name == "completions"} // like the request that stored it
	if len(rest) == 0 {
		switch {
		case r.Method == http.MethodGet:
			route.Access, route.lists = max(c.access, NeedsFiles), true
		case r.Method != http.MethodPost:
			return Route{}
		case indexed:
			route.effect = creates
		}
		return route
	}
	m := objectSegment.FindStringSubmatch(rest[0])
	if m == nil || len(rest) > 1 && !slices.Contains(strings.Fields(c.parts), rest[1]) {
		return Route{}
	}
	route.id, route.public = m[1], name == "skills" && isKeyword(m[1])
	route.upload = name == "uploads" && slices.Contains(rest, "parts") ||
		m[2] == "uploadToFileSearchStore"
	route.storeFiles = name == "vector_stores" && slices.Contains(rest[1:], "files")
	switch {
	case len(rest) == 1 && r.Method == http.MethodDelete && indexed:
		route.effect = deletes
	case len(rest) == 1 && name == "batches":
		route.effect = revealsOutput
	case len(rest) == 2 && rest[1] == "complete":
		route.effect = creates
	}
	// The content of a vector store's file is JSON that names the file.
	if rest[len(rest)-1] == "content" && name != "vector_stores" || m[2] == "download" ||
		name == "files" && r.URL.Query().Get("alt") == "media" {
		route.returns = returnsContent
	}
	return route
}

func modelRouteReturns(path string) returns {
	switch first, _, _ := strings.Cut(path, "/"); first {
	case "responses", "interactions", "videos", "cachedContents", "*:predictLongRunning":
		return returnsObject
	case "chat":
		return returnsIfStored
	case "messages", "*:rawPredict", "*:streamRawPredict":
		return returnsIfContainer
	}
	return returnsNothing
}
