package docs

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	// contributorPage matches the pages that may name the commit of a measurement.
	contributorPage = regexp.MustCompile(`^\.\./(docs/internals|spec|test|bench)/`)
	releaseRow      = regexp.MustCompile("(?m)^\\| [0-9.]+ \\| `([0-9a-f]{7})[0-9a-f]*` .*$")
	hexWord         = regexp.MustCompile("(?:^|[ `(@])([0-9a-f]{7,12}|[0-9a-f]{40})\\b")
)

// TestUserPagesHaveNoCommitHashes allows hashes only in the changelog's table of releases. Code
// blocks show other hexadecimal IDs, so they are checked only for the commits of releases.
func TestUserPagesHaveNoCommitHashes(t *testing.T) {
	changelog := filepath.Join(root, "CHANGELOG.md")
	releases := releaseRow.FindAllStringSubmatch(read(t, changelog), -1)
	if len(releases) < 3 {
		t.Fatalf("got %d releases in the changelog's table, want at least 3", len(releases))
	}
	for _, page := range pages(t) {
		if contributorPage.MatchString(filepath.ToSlash(page)) {
			continue
		}
		for _, release := range releases {
			if page != changelog && strings.Contains(read(t, page), release[1]) {
				t.Errorf("%s names a release by its commit %s: use its version", page, release[1])
			}
		}
		for _, line := range lines(t, page) {
			if page == changelog && releaseRow.MatchString(line) {
				continue
			}
			for _, m := range hexWord.FindAllStringSubmatch(line, -1) {
				if strings.ContainsAny(m[1], "abcdef") && strings.ContainsAny(m[1], "0123456789") {
					t.Errorf("%s has the commit hash %s: use a version", page, m[1])
				}
			}
		}
	}
}
