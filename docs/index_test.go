package docs

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const indexPage = root + "/docs/README.md"

// linkedPages returns the files that a page links to.
func linkedPages(t *testing.T, page string) (found []string) {
	t.Helper()
	for _, m := range link.FindAllStringSubmatch(strings.Join(lines(t, page), "\n"), -1) {
		target, _, _ := strings.Cut(m[1], "#")
		found = append(found, filepath.Join(filepath.Dir(page), target))
	}
	return found
}

func TestIndexListsEveryPage(t *testing.T) {
	// Design decisions have their own index.
	listed := slices.Concat(linkedPages(t, indexPage),
		linkedPages(t, root+"/docs/internals/decisions/README.md"))
	for _, page := range pages(t) {
		path := filepath.ToSlash(page)
		if strings.HasPrefix(path, root+"/docs/") && path != indexPage &&
			!slices.Contains(listed, page) {
			t.Errorf("the index does not list %s", page)
		}
	}
}

// The README links to the index, and the index links each question to a page with the answer.
func TestCommonQuestionsAreWithinTwoLinks(t *testing.T) {
	if !slices.Contains(linkedPages(t, root+"/README.md"), filepath.Clean(indexPage)) {
		t.Error("the README does not link to the index")
	}
	for _, c := range []struct{ question, answer string }{
		{"How do I run three nodes on a laptop?", `leased dev`},
		{"How do I check my own run?", `leased trace check traces`},
		{"How do I check that my limits held yesterday?", `leased trace check \w+ --from`},
		{"How do I call it from Java or another language?", `# Other languages .*/v1/check`},
		{"How do I set a monthly quota?", `# Monthly quotas .*align: month`},
		{"How do I exempt one customer?", `# Exempt one customer .*leased key`},
		{"Why is this key throttled?", `# Why a key is throttled .*leased top`},
		{"Why did my changed limit have no effect?", `# Why a change had no effect .*leased budget get`},
		{"Can I run it in two regions?", `(two|several) regions`},
		{"Can I test a limit on last week's traffic?", `leased replay -f`},
		{"What hardware do I need for 20,000 requests a second?", `# Sizing .*20,000`},
		{"How long does my API keep working when the cluster is down?", `10 s(econds)? of`},
		{"Which customers would this new limit throttle?", `affected key`},
		{"How do I run it on Kubernetes without building an image?", `image without Docker`},
	} {
		entry := regexp.MustCompile(`\[` + regexp.QuoteMeta(c.question) + `\]\(([^)#]+)`)
		m := entry.FindStringSubmatch(read(t, indexPage))
		if m == nil {
			t.Errorf("the index has no link for %q", c.question)
			continue
		}
		text := strings.Join(strings.Fields(read(t, m[1])), " ")
		if !regexp.MustCompile("(?i)" + c.answer).MatchString(text) {
			t.Errorf("%s does not answer %q: nothing matches %q", m[1], c.question, c.answer)
		}
	}
}
