package sim

import (
	"os"
	"strings"
	"testing"
)

// TestRegressions replays runs that exposed a bug in the product, the simulation or the checker.
func TestRegressions(t *testing.T) {
	data, err := os.ReadFile("testdata/regressions.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, paragraph := range strings.Split(string(data), "\n\n")[1:] {
		name, _, _ := strings.Cut(strings.TrimPrefix(paragraph, "# "), "\n")
		var words []string
		for line := range strings.Lines(paragraph) {
			if !strings.HasPrefix(line, "#") {
				words = append(words, line)
			}
		}
		t.Run(name, func(t *testing.T) {
			o := parse(t, strings.Join(words, " "))
			mustPass(t, o, examine(t, o))
		})
	}
}
