package envoy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leased-io/leased/internal/budgetfile"
)

// The mistakes of pasted text got the YAML library's messages, or silently matched no request.
func TestMistakesOfPastedTextAreNamed(t *testing.T) {
	for text, want := range map[string]string{
		"domain: d\ndescriptors:\n\t- key: k\n":                  "f:3:1: found a tab",
		"```yaml\ndomain: d\n```\n":                              "f:1:1: ``` is a Markdown code fence",
		"domain: d\ndescriptors:\n\u00a0\u00a0- key: k\n":        "f:3:1: U+00A0",
		"domain: d\ndescriptors: [{key: k, value: v\u00a0}]\n":   `f:2: "v\u00a0" has an invisible`,
		"domain: d\ndescriptors: [&a {key: k}, {key: j}] # \xe9": "[]<nil>",
		"[" + strings.Repeat("0,", 600_000):                      "values or more",
	} {
		var warnings []string
		c, err := Parse([]budgetfile.File{{Name: "f", Data: []byte(text)}})
		if err == nil {
			warnings = c.Warnings
		}
		if got := fmt.Sprintf("%v%v", warnings, err); !strings.Contains(got, want) {
			t.Errorf("%.60q: got %s, want %s", text, got, want)
		}
	}
}
