package mutants

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var mend = flag.String("mutants.mend", "",
	"a commit that the rows fitted: TestMutantsFit renumbers them for the current source")

// renumber updates the places of the rows after functions have gained or lost statements. A
// statement is known by its first line; a row whose statement itself was changed stays as it is.
func renumber(t *testing.T, commit string) {
	t.Helper()
	root, before := moduleRoot(t), t.TempDir()
	unpack := exec.CommandContext(t.Context(), "sh", "-c",
		`git archive "$1" | tar x -C "$2"`, "sh", commit, before)
	unpack.Dir = root
	if out, err := unpack.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	was, now := NewSource(before), NewSource(root)
	places := map[string]string{}
	for _, m := range All() {
		for _, e := range m.Edits {
			if at := moved(t, e, was, now); at != e.At {
				t.Logf("%s: %s: %s is now %s", m.Name, e.In, e.At, at)
				places[fmt.Sprintf("%q, %q", e.In, e.At)] = fmt.Sprintf("%q, %q", e.In, at)
			}
		}
	}
	files, err := filepath.Glob("bugs_*.go")
	if err != nil {
		t.Fatal(err)
	}
	place := regexp.MustCompile(`"[^"]+", "[^"]+"`)
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		mended := place.ReplaceAllStringFunc(string(text), func(old string) string {
			if at, ok := places[old]; ok {
				return at
			}
			return old
		})
		if err := os.WriteFile(file, []byte(mended), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// moved returns the place that an edit's statement has now.
func moved(t *testing.T, e Edit, was, now *Source) string {
	t.Helper()
	step, rest, _ := strings.Cut(e.At, " > ")
	if rest != "" {
		rest = " > " + rest
	}
	kind, numbers, _ := strings.Cut(step, " ")
	number, of := 1, 1
	if numbers != "" {
		if _, err := fmt.Sscanf(numbers, "%d of %d", &number, &of); err != nil {
			t.Fatalf("%s: %v", e.At, err)
		}
	}
	old, lines := firstLines(was, e.In, kind), firstLines(now, e.In, kind)
	if of != len(old) { // it did not fit then, either
		return e.At
	}
	line := old[number-1]
	same := func(l string) bool { return l != line }
	nth := len(slices.DeleteFunc(slices.Clone(old[:number]), same))
	if len(slices.DeleteFunc(slices.Clone(old), same)) !=
		len(slices.DeleteFunc(slices.Clone(lines), same)) {
		return e.At // there are more or fewer statements like it
	}
	for i, l := range lines {
		if l == line {
			nth--
		}
		if nth == 0 && len(lines) == 1 {
			return kind + rest
		}
		if nth == 0 {
			return fmt.Sprintf("%s %d of %d%s", kind, i+1, len(lines), rest)
		}
	}
	return e.At
}

// firstLines returns the first line of each statement of a kind in a function.
func firstLines(s *Source, in, kind string) []string {
	f, decl, err := s.declaration(in)
	if err != nil {
		return nil
	}
	var lines []string
	for _, n := range statements(decl, kind) {
		start, end := f.offsets(n)
		line, _, _ := strings.Cut(f.text[start:end], "\n")
		lines = append(lines, line)
	}
	return lines
}

// TestMoved: a row follows its statement, and stays if it is not clear which one that is.
func TestMoved(t *testing.T) {
	source := func(body string) *Source {
		root := t.TempDir()
		if err := os.Mkdir(filepath.Join(root, "p"), 0o755); err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(root, "p", "p.go")
		if err := os.WriteFile(file, []byte("package p\nfunc f() {\n"+body+"\n}\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		return NewSource(root)
	}
	was := source("a = 1\nb = 2\nb = 2\nc = g(3)")
	now := source("b = 2\nd = 4\nb = 2\nc = g(3)\na = 1\na = 1")
	for at, want := range map[string]string{
		"assign 3 of 4":        "assign 3 of 6",
		"assign 2 of 4":        "assign 1 of 6",
		"assign 4 of 4 > call": "assign 4 of 6 > call",
		"assign 1 of 4":        "assign 1 of 4", // there are two like it
		"assign 1 of 5":        "assign 1 of 5", // it did not fit before
	} {
		if got := moved(t, Edit{In: "p.f", At: at}, was, now); got != want {
			t.Errorf("%s: got %s, want %s", at, got, want)
		}
	}
}
