package dialect

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/leased-io/leased/internal/jsonscan"
)

// capSites records where an output cap or the usage option can be written into a body.
type capSites struct {
	sites    map[string]capSite // by path: the body itself, its checked objects, and editable fields
	complete bool               // the body is one whole JSON text
	choices  int64
	thinking capSite // the reasoning budget, which the cap must exceed
	// minThinking is the smallest value that the reasoning budget can be lowered to.
	minThinking int64
}

// capSite is an object to insert a member into, or another value to replace.
type capSite struct {
	start, end int64 // for an object, both are the offset after its brace
	value      int64 // of a number
	object     bool
	hasMembers bool
	isCap      bool
}

// note records a value, or the start of an object or array, at a path that the API's table checks.
func (c *capSites) note(path []byte, v jsonscan.Value, isCap, isParent bool) {
	parent, name := lastNames(path)
	if len(path) > len(parent)+len(name)+1 {
		return // too deep to be a site or a member of one
	}
	if site := c.sites[string(parent)]; site.object && !site.hasMembers && len(path) > 0 {
		site.hasMembers = true
		c.sites[string(parent)] = site
	}
	if v.Kind != '[' && (isParent || isCap) {
		site := capSite{start: v.Start, end: v.End, object: v.Kind == '{', isCap: isCap}
		if !site.object {
			site.value = number(v)
		}
		c.sites[string(path)] = site
	}
}

// set returns the edit that sets the member at path to a JSON value.
func (c *capSites) set(path, value string) Edit {
	if site, exists := c.sites[path]; exists && !site.object {
		return Edit{At: site.start, Drop: site.end - site.start, Insert: value}
	}
	parent, name := lastNames([]byte(path))
	member := fmt.Sprintf("%q:%s", name, value)
	site := c.sites[string(parent)]
	if !site.object {
		return c.set(string(parent), "{"+member+"}")
	}
	if site.hasMembers {
		member += ","
	}
	return Edit{At: site.start, Insert: member}
}

// Choices returns the number of responses that the request generates, at least 1.
func (r Request) Choices() int64 {
	if r.caps == nil {
		return 1
	}
	return r.caps.choices
}

// Cappable reports whether the request generates text in an API that has an output cap.
func (r Request) Cappable() bool {
	return r.makes() == Text && r.call.Class != Counting && r.call.Path != "responses/compact"
}

// CapOutput returns the edit that adds an output cap to a Cappable request without one, and the
// resulting MaxOutput. Each choice gets perChoice tokens beyond its reasoning budget, or less if
// all choices together would exceed total. An error says why the body cannot be edited.
func (r Request) CapOutput(perChoice, total int64) (Edit, int64, error) {
	if err := r.checkEditable(); err != nil {
		return Edit{}, 0, err
	}
	field := r.capField()
	if field == "" {
		return Edit{}, 0, fmt.Errorf("the request format of model %q is unknown", r.Model)
	}
	n := max(min(perChoice+r.caps.thinking.value, total/r.caps.choices), 1)
	return r.caps.set(field, strconv.FormatInt(n, 10)), n * r.caps.choices, nil
}

// checkEditable returns an error that says why the body cannot be edited, or nil.
func (r *Request) checkEditable() error {
	if r.call.signed {
		return errors.New("its body is signed")
	}
	if r.caps == nil || !r.caps.complete || !r.caps.sites[""].object {
		return errors.New("its body is not a complete JSON object")
	}
	return nil
}

// capField returns the path of the output cap in the request's format, or "" if that is unknown.
func (r *Request) capField() string {
	_, isSnakeCase := r.caps.sites["generation_config"]
	switch path := r.call.Path; {
	case path == "interactions", r.call.Format == Gemini && isSnakeCase:
		return "generation_config/max_output_tokens"
	case r.call.Format == Gemini:
		return "generationConfig/maxOutputTokens"
	case r.call.invokes():
		return invokeCapField(r.Model)
	case path == "chat/completions" && r.rejectsMaxTokens():
		return "max_completion_tokens"
	}
	return r.call.api().caps[0]
}

// rejectsMaxTokens reports whether the request may reach one of OpenAI's reasoning models, which
// accept only max_completion_tokens. Many other servers accept only max_tokens.
func (r *Request) rejectsMaxTokens() bool {
	name := r.call.provider.Name
	model := r.Model[strings.LastIndexByte(r.Model, '/')+1:]
	return name == "openai" || name == "azure" || strings.HasPrefix(model, "gpt-") ||
		len(model) > 1 && model[0] == 'o' && '1' <= model[1] && model[1] <= '9'
}

// invokes reports whether the call is Bedrock's InvokeModel, whose body is in the model's format.
func (c *Call) invokes() bool { return strings.HasPrefix(c.Path, "*/invoke") }

// invokeCapField returns the path of the output cap in the native format of a Bedrock model.
func invokeCapField(model string) string {
	switch {
	case strings.Contains(model, "meta.llama"):
		return "max_gen_len"
	case strings.Contains(model, "amazon.titan"):
		return "textGenerationConfig/maxTokenCount"
	case strings.Contains(model, "amazon.nova"):
		return "inferenceConfig/maxTokens"
	case strings.Contains(model, "openai."):
		return "max_completion_tokens"
	case !strings.Contains(model, "."):
		return "" // the ARN of a provisioned model or inference profile does not name its vendor
	}
	return "max_tokens"
}

// makes returns the request's product. InvokeModel has one path for all of them.
func (r *Request) makes() Product {
	if !r.call.invokes() {
		return r.call.Makes
	}
	named := func(word string) bool { return strings.Contains(r.Model, word) }
	switch {
	case named("embed"), named("rerank"):
		return Vectors
	case named("image"), named("canvas"), named("stability."):
		return Media
	}
	return r.call.Makes
}
