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
//	<!-- prints: REGEXP -->     before commands: their output is not shown, and matches REGEXP
//	<!-- body of: FILE -->      before a go block: it is the body of a function in FILE, which
//	                            the page's commands run
package tutorial

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// step is one block of a page, as shell commands.
type step struct {
	line       int // of the opening fence
	commands   string
	output     string
	start, end int            // of output in the page; 0 if the page shows none
	varies     *regexp.Regexp // nil if the output is constant
	prints     *regexp.Regexp // if not nil, it replaces output
}

var fencedBlock = regexp.MustCompile(
	"(?m)^(?:<!-- (varies|not run|prints|body of): (.+) -->\n)?```(\\w*)\n((?s:.*?))^```$")

// root is the repository, as seen from this directory.
const root = "../../.."

// parseSteps returns the steps of a page.
func parseSteps(t *testing.T, page string) (steps []step) {
	t.Helper()
	stepEnd := -1
	for _, m := range fencedBlock.FindAllStringSubmatchIndex(page, -1) {
		group := func(i int) string { return page[max(m[2*i], 0):max(m[2*i+1], 0)] }
		directive, language, text := group(1), group(3), group(4)
		line := strings.Count(page[:m[6]], "\n") + 1
		switch {
		case directive == "body of":
			if !hasFunctionBody(readFile(t, root+"/"+group(2)), text) {
				t.Fatalf("line %d: no function in %s has this body", line, group(2))
			}
			steps = append(steps, step{line: line, commands: "test -f " + group(2) + "\n"})
		case language == "sh" && directive != "not run":
			s := step{line: line, commands: text}
			if directive == "prints" {
				s.prints = regexp.MustCompile(group(2))
			}
			steps, stepEnd = append(steps, s), m[1]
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

// hasFunctionBody reports whether body, indented, is the whole body of a function in source.
func hasFunctionBody(source, body string) bool {
	indented := regexp.MustCompile(`(?m)^.`).ReplaceAllString(body, "\t$0")
	function := regexp.MustCompile(`(?m)^func .* {\n` + regexp.QuoteMeta(indented) + `}$`)
	return function.MatchString(source)
}

// matches reports whether got is the output that the page shows.
func (s step) matches(got string) bool {
	if s.prints != nil {
		return s.prints.MatchString(got)
	}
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

// fence also matches the fences that fencedBlock does not, such as those in a list or a quote.
var fence = regexp.MustCompile("(?m)^[ \t>]*(```|~~~)")

// untestedBlocks counts the blocks of a page that are neither a step nor the output of one.
func untestedBlocks(t *testing.T, page string) int {
	t.Helper()
	blocks := len(fence.FindAllString(page, -1)) / 2
	for _, s := range parseSteps(t, page) {
		blocks--
		if s.start > 0 {
			blocks--
		}
	}
	return blocks
}

func TestEveryREADMEBlockIsRun(t *testing.T) {
	readme := readFile(t, root+"/README.md")
	if n := untestedBlocks(t, readme); n != 0 {
		t.Fatalf("no test runs %d of the README's blocks: see the package comment", n)
	}
	for _, block := range []string{
		"```go\nx\n```\n", "<!-- not run: slow -->\n```sh\nx\n```\n", "  ```sh\n  x\n  ```\n",
	} {
		if n := untestedBlocks(t, readme+block); n != 1 {
			t.Errorf("with %q: got %d untested blocks, want 1", block, n)
		}
	}
}

func TestFunctionBodyMustMatchExactly(t *testing.T) {
	const source = "func f() {\n\ta()\n\n\tb()\n}\n"
	for body, want := range map[string]bool{
		"a()\n\nb()\n": true, "a()\n": false, "b()\n": false, "a()\n\nc()\n": false,
	} {
		if got := hasFunctionBody(source, body); got != want {
			t.Errorf("body %q: got %t, want %t", body, got, want)
		}
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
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
