package dialect

import "strings"

// maxFamily bounds the length of a family's name, which becomes the key of a budget.
const maxFamily = 128

// Family returns the name under which a model shares rate limits with its other versions: the entry
// in Provider.Families, or else the model name without publisher, region and version. It is empty
// for an empty model.
func (p *Provider) Family(model string) string {
	if family, ok := lookUp(p.Families, model); ok {
		return family
	}
	family := strings.ToLower(model[strings.LastIndexByte(model, '/')+1:])
	// Bedrock: us.anthropic.claude-sonnet-4-20250514-v1:0
	if i := strings.LastIndex(family, "anthropic."); i >= 0 {
		family = family[i+len("anthropic."):]
	}
	// Vertex names a version behind @, fine-tuned and routed models theirs behind a colon.
	if i := strings.IndexAny(family, "@:"); i > 0 {
		family = family[:i]
	}
	for {
		shorter := withoutVersion(family)
		if shorter == family || shorter == "" {
			return family[:min(len(family), maxFamily)]
		}
		family = shorter
	}
}

// withoutVersion cuts a date, -latest or -v1 from the end of a name.
func withoutVersion(name string) string {
	for _, shape := range [...]string{"-0000-00-00", "-00000000", "-latest", "-v0"} {
		at := len(name) - len(shape)
		if at > 0 && isLike(name[at:], shape) {
			return name[:at]
		}
	}
	return name
}

// isLike compares s with a shape of the same length, in which 0 is any digit.
func isLike(s, shape string) bool {
	for i := range len(s) {
		digit := '0' <= s[i] && s[i] <= '9'
		if s[i] != shape[i] && (!digit || shape[i] != '0') {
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
