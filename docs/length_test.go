package docs

import (
	"path/filepath"
	"strings"
	"testing"
)

// The manual stays short: a new rule replaces text, or goes to a reference page. Words are counted
// as by wc -w.
func TestManualIsShort(t *testing.T) {
	const maxTaskWords, maxWords = 46_000, 110_000
	task, all := 0, 0
	for _, page := range pages(t) {
		path, inManual := strings.CutPrefix(filepath.ToSlash(page), root+"/docs/")
		if !inManual {
			continue
		}
		words := len(strings.Fields(read(t, page)))
		all += words
		if !strings.HasPrefix(path, "reference/") && !strings.HasPrefix(path, "internals/") {
			task += words
		}
	}
	if t.Logf("%d words, %d on task pages", all, task); task > maxTaskWords || all > maxWords {
		t.Errorf("want at most %d words, and %d on task pages", maxWords, maxTaskWords)
	}
}
