package objects

import (
	"bytes"
	"regexp"
	"strings"
)

// field is the meaning of a JSON member, by its name. The elements of an array have the array's.
type field uint8

const (
	fieldOther     field = iota
	fieldRoot            // the body, event or line itself
	fieldUserData        // the caller or the model chooses its members, so none is rewritten
	fieldMetadata        // user data, except that it has the resource names of an operation of Google
	fieldInput           // the items of a request, or else the arguments of a tool call
	fieldResult          // the result of a tool call
	fieldObject          // a stored object, or a list of them
	fieldThread          // makes Anthropic store the conversation under the ID of the response
	fieldCitation        // one of Anthropic's citations, or a list of them
	fieldJobInput        // the source of the requests of one of Google's batch jobs
	fieldVariables       // the caller names its members, whose values are text or items of content

	// The strings of the following fields are rewritten.

	fieldID          // the ID of the enclosing object
	fieldReference   // an object that was created by a request of its own, or its ID
	fieldContext     // the response or conversation that a response continues, or its ID
	fieldPart        // an object that may be created as a part of the enclosing one, or its ID
	fieldItemID      // an item, a cursor, or another ID that does not decide the deployment
	fieldBatchOutput // the ID or resource name of a batch job's results
	fieldResource    // a resource name, URL or ARN that may contain IDs
	fieldName        // the resource name of one of Google's objects, or else the caller's text
	fieldResourceRef // the resource name of an object that was created by a request of its own
	fieldIDOrKeyword // in a request, an ID or a word such as "browser" or "latest"
	fieldFilename    // OpenAI names output files after their batch
	fieldMessage     // an error message, which may quote an ID of the request
)

func (f field) namesObject() bool {
	return f == fieldReference || f == fieldContext || f == fieldPart
}

func (f field) isInput() bool { return f == fieldInput || f == fieldResult }

func (f field) isResource() bool {
	return f == fieldResource || f == fieldName || f == fieldResourceRef
}

// fieldOf covers all providers. Google accepts its names in both spellings.
func fieldOf(name []byte) field {
	switch string(name) {
	case "metadata":
		return fieldMetadata
	case "arguments", "args", "parameters", "attributes", "labels", "functionResponse",
		"function_response", "json", "guided_json", "headers", "input_examples", "properties", "$defs",
		"response_format", "chat_template_kwargs", "client_metadata", "requestMetadata", "partMetadata":
		return fieldUserData
	case "variables", "promptVariables":
		return fieldVariables
	case "input":
		return fieldInput
	case "result":
		return fieldResult
	case "inputConfig", "input_config":
		return fieldJobInput
	case "response", "interaction", "item", "items", "data", "output", "body":
		return fieldObject
	case "id":
		return fieldID
	case "thread":
		return fieldThread
	case "citation", "citations":
		return fieldCitation
	case "file", "file_id", "file_ids", "input_file_id", "batch_id", "skill_id",
		"vector_store_id", "vector_store_ids", "video", "video_id", "remixed_from_video_id":
		return fieldReference
	case "previous_response_id", "previous_interaction_id", "previous_request_id", "conversation":
		return fieldContext
	case "response_id", "interaction_id", "environment_id", "upload_id", "part_ids",
		"container", "container_id", "latest_version_id":
		return fieldPart
	case "item_id", "approval_request_id", "first_id", "last_id", "comparison_response_id",
		"previous_message_id": // another deployment's error makes the SDK resend the thread
		return fieldItemID
	case "output_file_id", "error_file_id", "responsesFile":
		return fieldBatchOutput
	case "name":
		return fieldName
	case "uri", "downloadUri", "operationName", "operation_name", "results_url", "jobArn":
		return fieldResource
	case "parent", "fileUri", "file_uri", "fileName", "file_name", "documentName",
		"cachedContent", "cached_content",
		"fileSearchStore", "file_search_store", "fileSearchStoreNames", "file_search_store_names":
		return fieldResourceRef
	case "environment", "version":
		return fieldIDOrKeyword
	case "filename":
		return fieldFilename
	case "message":
		return fieldMessage
	}
	if bytes.HasSuffix(name, []byte("schema")) || bytes.HasSuffix(name, []byte("Schema")) {
		return fieldUserData
	}
	return fieldOther
}

// fieldIn returns the meaning of a member at its position.
func fieldIn(parent field, name []byte, stateless bool) field {
	if parent == fieldVariables {
		return fieldOther
	}
	switch string(name) {
	case "file", "video", "conversation":
		// An item of the input is read back as the root, or in a list.
		if stateless || parent != fieldRoot && parent != fieldObject && parent != fieldInput {
			return fieldOther
		}
	case "video_id", "batch_id", "response_id", "interaction_id", "upload_id":
		if stateless {
			return fieldOther
		}
	case "documents", "document":
		if stateless {
			return fieldUserData
		}
	}
	return fieldOf(name)
}

// plainURL matches a URL whose host every parser reads in the same way.
var plainURL = regexp.MustCompile(`^https?://([\w.-]*\w)(?::\d+)?/`)

// foreignHost returns the host of a URL that is certainly not a provider's, or else "".
func (s *Scope) foreignHost(text string) string {
	if !strings.HasPrefix(text, "http") { // which is faster than the regular expression
		return ""
	}
	m := plainURL.FindStringSubmatch(text)
	if m == nil || s.policy.IsProviderHost(strings.ToLower(m[1])) {
		return ""
	}
	return m[1]
}

// beforeID matches the part of a resource name, API URL or ARN that precedes an object's ID. It
// does not match the URL of a bucket or an ordinary web page.
var beforeID = regexp.MustCompile(`(?:^(?:(?:https?://[^?]*)?/(?:v1\w*|openai)/)?` +
	`(?:(?:projects|models|fileSearchStores|messages)/(?:[^?]*/)?)?` +
	`(?:files|operations|cachedContents|batches|batchPredictionJobs|fileSearchStores|` +
	`interactions|responses|videos)/|^arn:.*:model-invocation-job/|[?&]upload_id=)$`)

// isKeyword reports whether the value of a reference selects something that all callers share, such
// as the container "auto" or one of Anthropic's skills.
func isKeyword(value string) bool {
	switch value {
	case "auto", "none", "pptx", "xlsx", "docx", "pdf":
		return true
	}
	return strings.HasPrefix(value, "openai-")
}
