//go:build integration

package docs

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/txtar"
)

var record = flag.Bool("record", false, "record the Go code of the current manual, at a release")

const (
	// recordPath has the Go code and the Go names of the last release's user documentation.
	recordPath = "testdata/released-manual.txtar"
	// namesFile is the file of the record that lists the names. The others are examples.
	namesFile = "names"

	recordComment = `The Go examples and Go names of the last release's user documentation.
TestReleasedManualCompiles checks them against the current API, and its -record flag writes them.
Delete a name only if the manual meant something else by it. Never edit an example.
`
)

// deliberateBreaks are the recorded names that were removed or changed on purpose, as the changelog
// writes them, such as "Limiter.Wait". Recording a release empties the list.
var deliberateBreaks = []string{"WithSizing", "WithUnaryCalls"}

// TestReleasedManualCompiles checks the promise that a Go program that follows the user
// documentation of the last release still compiles.
func TestReleasedManualCompiles(t *testing.T) {
	a := loadAPI(t)
	if *record {
		if err := os.WriteFile(recordPath, txtar.Format(a.recordManual(t)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	archive, err := txtar.ParseFile(recordPath)
	if err != nil {
		t.Fatal(err)
	}
	if len(archive.Files) < 15 || archive.Files[0].Name != namesFile {
		t.Fatalf("%s has %d files, want the names and the examples", recordPath, len(archive.Files))
	}
	changelog := read(t, root+"/CHANGELOG.md")
	for _, problem := range unexplained(a.brokenPromises(archive), deliberateBreaks, changelog) {
		t.Error(problem)
	}
}

// brokenPromises returns the names of a record that do not exist, and the errors of its examples.
func (a api) brokenPromises(archive *txtar.Archive) (problems []string) {
	for _, file := range archive.Files {
		if file.Name == namesFile {
			for name := range strings.FieldsSeq(string(file.Data)) {
				if !a.has(name) {
					problems = append(problems, name+" does not exist")
				}
			}
			continue
		}
		_, errs := a.check(string(file.Data))
		for _, err := range errs {
			problems = append(problems, fmt.Sprintf("%s: %v", file.Name, err))
		}
	}
	return problems
}

// unexplained returns the problems that no deliberate break explains, and the breaks that explain
// none or are missing from the changelog.
func unexplained(problems, breaks []string, changelog string) (rest []string) {
	rest = slices.Clone(problems)
	for _, name := range breaks {
		// An example reaches a method through a variable, so the compiler's message has another
		// qualifier. Another type's method of that name is still reported in the list of names.
		quoted, last := regexp.QuoteMeta(name), name[strings.LastIndex(name, ".")+1:]
		mentions := regexp.MustCompile(`\b` + quoted + ` does not exist$|: .*\b` + last + `\b`)
		if !slices.ContainsFunc(problems, mentions.MatchString) {
			rest = append(rest, name+" is listed as a deliberate break, but breaks nothing")
		}
		rest = slices.DeleteFunc(rest, mentions.MatchString)
		if !strings.Contains(changelog, name) {
			rest = append(rest, name+" is a deliberate break that the changelog does not name")
		}
	}
	return rest
}

// recordManual extracts the Go examples and the Go names from the user documentation and examples/.
func (a api) recordManual(t *testing.T) *txtar.Archive {
	var names []string
	var examples []txtar.File
	add := func(path, suffix, code string) {
		name := strings.TrimPrefix(filepath.ToSlash(path), root+"/") + suffix
		examples = append(examples, txtar.File{Name: name, Data: []byte(code)})
	}
	for _, page := range pages(t) {
		if !isUserPage(page) {
			continue
		}
		for i, block := range goBlocks(t, page) {
			add(page, fmt.Sprintf(", example %d", i+1), block)
		}
		selectors, bare := goNames(t, page)
		for _, name := range selectors {
			names = append(names, a.candidates(name)...)
		}
		if filepath.Base(page) == "compatibility.md" {
			continue // its unqualified names belong to packages without a promise
		}
		for _, name := range bare {
			names = append(names, a.meanings(name)...)
		}
	}
	for _, path := range examplePrograms(t) {
		if program := read(t, path); strings.Contains(program, module) {
			add(path, "", program)
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		pkg, _, _ := strings.Cut(name, ".")
		return !slices.Contains(promisedPackages, module+pkg) || !a.has(name)
	})
	slices.Sort(names)
	list := txtar.File{Name: namesFile, Data: []byte(strings.Join(slices.Compact(names), "\n"))}
	return &txtar.Archive{Comment: []byte(recordComment), Files: slices.Insert(examples, 0, list)}
}

func TestBrokenPromisesAreReported(t *testing.T) {
	problems := loadAPI(t).brokenPromises(txtar.Parse([]byte(`-- names --
client.New
client.Limiter.Wait
client.Gone
client.Limiter.Removed
client.Key.Removed
-- page.md, example 1 --
limiter.Removed()
`)))
	for _, tt := range []struct {
		breaks    []string
		changelog string
		want      int
	}{
		{nil, "", 4},
		{[]string{"Limiter.Removed"}, "`Limiter.Removed` is removed.", 2},
		{[]string{"Limiter.Removed"}, "", 3},
		{[]string{"Limiter.Wait"}, "`Limiter.Wait` is removed.", 5},
	} {
		if got := unexplained(problems, tt.breaks, tt.changelog); len(got) != tt.want {
			t.Errorf("breaks %q, changelog %q: got %q, want %d problems",
				tt.breaks, tt.changelog, got, tt.want)
		}
	}
}
