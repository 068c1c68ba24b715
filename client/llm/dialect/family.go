package dialect

import (
	"crypto/sha256"
	"fmt"
	"strings"
)

// maxFamily bounds the length of a family's name, which becomes the key of a budget.
const maxFamily = 128

// Family returns the name under which a model shares rate limits with its snapshots: the entry in
// Provider.Families, or else the model name without publisher, region and snapshot date. A
// fine-tuned model belongs to the family of its base model. Other suffixes, as in llama3:70b or
// deepseek-v3, name a model of its own. The family is empty for an empty model.
func (p *Provider) Family(model string) string {
	if family, ok := lookUp(p.Families, model); ok {
		return family
	}
	family := strings.ToLower(model)
	if tuned, ok := strings.CutPrefix(family, "ft:"); ok { // ft:BASE:ORG:SUFFIX:ID
		family, _, _ = strings.Cut(tuned, ":")
	}
	family = family[strings.LastIndexByte(family, '/')+1:]
	// Bedrock: us.anthropic.claude-sonnet-4-20250514-v1:0
	for _, publisher := range [...]string{"anthropic.", "openai."} {
		if i := strings.LastIndex(family, publisher); i >= 0 {
			family = family[i+len(publisher):]
		}
	}
	family = withoutSnapshot(withoutRevision(family))
	if family == "" {
		family = strings.ToLower(model)
	}
	if len(family) > maxFamily { // the hash keeps long names with a common prefix apart
		sum := sha256.Sum256([]byte(family))
		return fmt.Sprintf("%s-%x", strings.ToValidUTF8(family[:maxFamily-17], ""), sum[:8])
	}
	return family
}

// withoutRevision removes Vertex's @VERSION, Bedrock's :REVISION after -vN, and the default tag.
func withoutRevision(name string) string {
	name, _, _ = strings.Cut(name, "@")
	base, tag, _ := strings.Cut(name, ":")
	_, versioned := cutShape(base, "-v#")
	revision, _, _ := strings.Cut(tag, ":") // a context length may follow
	if tag == "latest" || tag == "0" || versioned && isLike(revision, "#") {
		return base
	}
	return name
}

// withoutSnapshot removes dates, -latest and -v1 from the end of a name. Any other -vN is part of
// the model's name, unless it follows a date.
func withoutSnapshot(name string) string {
	for _, shape := range [...]string{"-v1", "-latest", "-########-v#", "-########", "-####-##-##"} {
		name, _ = cutShape(name, shape)
	}
	return name
}

// cutShape removes a suffix of the given shape, unless it is the whole name.
func cutShape(name, shape string) (string, bool) {
	if at := len(name) - len(shape); at > 0 && isLike(name[at:], shape) {
		return name[:at], true
	}
	return name, false
}

// isLike compares s with a shape in which # is any digit.
func isLike(s, shape string) bool {
	if len(s) != len(shape) {
		return false
	}
	for i := range len(s) {
		digit := '0' <= s[i] && s[i] <= '9'
		if shape[i] == '#' && !digit || shape[i] != '#' && s[i] != shape[i] {
			return false
		}
	}
	return true
}

// lookUp finds a name in a table whose keys may end with *. The longest key that fits wins.
func lookUp[V any](table map[string]V, name string) (found V, ok bool) {
	if found, ok = table[name]; ok {
		return found, true
	}
	longest := -1
	for key, value := range table {
		start, open := strings.CutSuffix(key, "*")
		if open && len(start) > longest && strings.HasPrefix(name, start) {
			longest, found, ok = len(start), value, true
		}
	}
	return found, ok
}
