// Package docs holds the documents to what they are about. It has tests only.
package docs

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// root is the repository's, as seen from this directory.
const root = ".."

// others are directories whose pages are not the repository's: most are what builds and campaigns
// leave behind, and git ignores them.
var others = []string{
	"node_modules", "testdata", "bin", "release", "coverage",
	"artifacts", "_artifacts", "data", "traces",
}

// pages returns every Markdown file of the repository, relative to root.
func pages(t *testing.T) []string {
	t.Helper()
	var found []string
	err := filepath.WalkDir(root, func(path string, d os.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if name := d.Name(); d.IsDir() && path != root &&
			(strings.HasPrefix(name, ".") || slices.Contains(others, name)) {
			return filepath.SkipDir
		}
		if filepath.Ext(path) == ".md" {
			found = append(found, path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(found) < 10 {
		t.Fatalf("only %d pages were found: %v", len(found), found)
	}
	return found
}

// lines returns the lines of a page that are outside of fenced code.
func lines(t *testing.T, path string) []string {
	t.Helper()
	var prose []string
	fenced := false
	for line := range strings.SplitSeq(read(t, path), "\n") {
		if strings.HasPrefix(strings.TrimSpace(line), "```") {
			fenced = !fenced
		} else if !fenced {
			prose = append(prose, line)
		}
	}
	return prose
}

func TestEachPageHasOneTitle(t *testing.T) {
	for _, page := range pages(t) {
		titles := 0
		for _, line := range lines(t, page) {
			if strings.HasPrefix(line, "# ") {
				titles++
			}
		}
		if titles != 1 {
			t.Errorf("%s has %d titles, want 1", page, titles)
		}
	}
}

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading = regexp.MustCompile(`^#+ `)
	dropped = regexp.MustCompile(`[^\w\s-]`)
)

// anchors returns what links to the headings of a page end with, as GitHub makes it of them.
func anchors(t *testing.T, page string) (found []string) {
	t.Helper()
	for _, line := range lines(t, page) {
		if heading.MatchString(line) {
			text := strings.ToLower(heading.ReplaceAllString(line, ""))
			found = append(found, strings.ReplaceAll(dropped.ReplaceAllString(text, ""), " ", "-"))
		}
	}
	return found
}

func TestLinksLeadSomewhere(t *testing.T) {
	checked := 0
	for _, page := range pages(t) {
		for _, line := range lines(t, page) {
			for _, m := range link.FindAllStringSubmatch(line, -1) {
				target, anchor, _ := strings.Cut(m[1], "#")
				if strings.Contains(target, "://") {
					continue
				}
				checked++
				to := page
				if target != "" {
					to = filepath.Join(filepath.Dir(page), target)
				}
				if _, err := os.Stat(to); err != nil {
					t.Errorf("%s links to %s, which is not there", page, target)
				} else if anchor != "" && !slices.Contains(anchors(t, to), anchor) {
					t.Errorf("%s links to %s, a heading that is not there", page, m[1])
				}
			}
		}
	}
	if checked < 10 {
		t.Errorf("only %d links were found", checked)
	}
}
