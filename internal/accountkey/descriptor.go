package accountkey

// EnvoyPrefix starts the name of every budget of the Envoy front end.
const EnvoyPrefix = "envoy/"

// ShadowSuffix follows the name of an Envoy rule's budget in that of its copy for SHADOW_MODE.
const ShadowSuffix = ":shadow"

// AppendEntry extends the text of an Envoy descriptor, such as "site=a,user=b", which no other
// entries have. The descriptor's key is Escape of that text.
func AppendEntry(b []byte, key, value string) []byte {
	if len(b) > 0 {
		b = append(b, ',')
	}
	return appendEscaped(append(appendEscaped(b, key), '='), value)
}

func appendEscaped(b []byte, text string) []byte {
	for i := range len(text) {
		if c := text[i]; c == ',' || c == '=' || c == '\\' {
			b = append(b, '\\')
		}
		b = append(b, text[i])
	}
	return b
}

// RuleSuffix returns the end of the name of an Envoy rule's budget. The path has the rule's entries
// as AppendEntry writes them, with an empty value where the rule matches every value.
func RuleSuffix(path []byte) string { return ":" + Hash(string(path))[1:13] }
