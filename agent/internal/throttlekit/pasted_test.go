package throttlekit

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leased-io/leased/internal/budgetfile"
)

// The mistakes of pasted text got the YAML library's messages, or one about their effect.
func TestMistakesOfPastedTextAreNamed(t *testing.T) {
	const policy = "api: {strategy: gcra, limit: 5, period: 1m}\n"
	for text, want := range map[string]string{
		"limiters:\n\t" + policy:                    "f:2:1: found a tab",
		"```yaml\nlimiters:\n  " + policy + "```\n": "f:1:1: ``` is a Markdown code fence",
		"limiters:\n\u00a0\u00a0" + policy:          "f:2:1: U+00A0",
	} {
		_, err := Parse(budgetfile.File{Name: "f", Data: []byte(text)})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}
