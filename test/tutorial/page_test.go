// Package tutorial runs the shell commands of docs/start/tutorial-*.md, of
// docs/operations/regions.md and of the README, and compares their output with what the pages show.
// See "make tutorials".
//
// One bash process runs all sh blocks of a page in order, and every block must succeed. A text
// block that directly follows is the expected output (stdout and stderr); without one, the commands
// must print nothing. Differences in spacing within a line are ignored. A comment on the line
// before a block changes these rules:
//
//	<!-- varies: REGEXP -->     before a text block: any match of REGEXP equals any other match
//	<!-- not run: REASON -->    before an sh block: skip it
package tutorial

import (
	"regexp"
	"strings"
	"testing"
)

// step is one sh block of a page.
type step struct {
	line       int // of the opening fence
	commands   string
	output     string
	start, end int            // of output in the page; 0 if the page shows none
	varies     *regexp.Regexp // nil if the output is constant
}

var fencedBlock = regexp.MustCompile(
	"(?m)^(?:<!-- (varies|not run): (.+) -->\n)?```(\\w*)\n((?s:.*?))^```$")

// parseSteps returns the steps of a page.
func parseSteps(t *testing.T, page string) (steps []step) {
	t.Helper()
	stepEnd := -1
	for _, m := range fencedBlock.FindAllStringSubmatchIndex(page, -1) {
		group := func(i int) string { return page[max(m[2*i], 0):max(m[2*i+1], 0)] }
		directive, language, text := group(1), group(3), group(4)
		line := strings.Count(page[:m[6]], "\n") + 1
		switch {
		case language == "sh" && directive != "not run":
			steps, stepEnd = append(steps, step{line: line, commands: text}), m[1]
		case language == "text":
			if stepEnd < 0 || strings.TrimSpace(page[stepEnd:m[0]]) != "" {
				t.Fatalf("line %d: this output does not directly follow commands that are run", line)
			}
			s := &steps[len(steps)-1]
			s.output, s.start, s.end = text, m[8], m[9]
			if directive == "varies" {
				s.varies = regexp.MustCompile(group(2))
			}
		}
	}
	return steps
}

// matches reports whether got is the output that the page shows.
func (s step) matches(got string) bool {
	normalize := func(text string) string {
		if s.varies != nil {
			text = s.varies.ReplaceAllString(text, "\x00")
		}
		var b strings.Builder
		for line := range strings.Lines(strings.TrimSpace(text)) {
			b.WriteString(strings.Join(strings.Fields(line), " ") + "\n")
		}
		return b.String()
	}
	return normalize(got) == normalize(s.output)
}

func TestMatching(t *testing.T) {
	steps := parseSteps(t, strings.ReplaceAll(`
~~~sh
silent
~~~

<!-- not run: it needs an API key -->
~~~sh
skipped
~~~

~~~sh
denied
~~~

<!-- varies: \d+s -->
~~~text
429   retry after 59s
~~~
`, "~", "`"))
	if len(steps) != 2 || steps[1].commands != "denied\n" || steps[1].line != 11 {
		t.Fatalf("got %+v, want the steps silent and, at line 11, denied", steps)
	}
	for _, c := range []struct {
		step int
		got  string
		want bool
	}{
		{0, "", true},
		{0, "warning\n", false},
		{1, "429 retry after 7s\r\n", true},
		{1, "503 retry after 59s\n", false},
		{1, "429 retry after\n", false},
		{1, "429\nretry after 59s\n", false},
		{1, "429 retry after 59s\nmore\n", false},
	} {
		if got := steps[c.step].matches(c.got); got != c.want {
			t.Errorf("step %d, output %q: got %t, want %t", c.step, c.got, got, c.want)
		}
	}
}
