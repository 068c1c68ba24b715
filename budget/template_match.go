package budget

import (
	"strconv"
	"strings"
)

// Match is the inverse of Key: it returns the labels that the template builds a key from. It
// reports false if no labels produce the key.
func (t Template) Match(key string) (Labels, bool) {
	count := len(t.Labels())
	values := make(map[string]string, count)
	rest := key
	for i, p := range t.parts {
		if p.label == "" {
			rest = strings.TrimPrefix(rest, p.text)
			continue
		}
		end := len(rest)
		if len(values) < count-1 { // a separator follows, and values contain none
			end = strings.IndexAny(rest, separators)
		} else if i+1 < len(t.parts) {
			end -= len(t.parts[i+1].text)
		}
		if end < 0 {
			return nil, false
		}
		values[p.label], rest = rest[:end], rest[end:]
		if count > 1 {
			values[p.label] = percentDecode(values[p.label])
		}
	}
	labels := LabelsOf(values)
	if built, err := t.Key(labels); err != nil || built != key || labels.Validate() != nil {
		return nil, false
	}
	return labels, true
}

// percentDecode replaces each %XX by its byte, and leaves malformed escapes as they are.
func percentDecode(text string) string {
	var out strings.Builder
	for i := 0; i < len(text); i++ {
		c := text[i]
		if c == '%' && i+2 < len(text) {
			if n, err := strconv.ParseUint(text[i+1:i+3], 16, 8); err == nil {
				c, i = byte(n), i+2
			}
		}
		out.WriteByte(c)
	}
	return out.String()
}
