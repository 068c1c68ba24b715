package architecture

import (
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// promised are the packages whose documented names stay: see docs/reference/compatibility.md.
var promised = []string{
	"budget", "budget/access", "budget/backup", "client", "client/admin",
	"client/admin/restorecheck", "client/clienttest", "client/llm", "client/llm/dialect",
	"client/llm/tokens", "client/metrics", "client/middleware", "client/tracing", "gateway",
	"node", "trace",
}

// developmentFolders have no code that a user's program would import.
var developmentFolders = []string{"bench", "examples", "test", "tools"}

// stabilityNotice ends the comment of every other importable package.
const stabilityNotice = "The Go API of this package may change in any release."

// checkStabilityNotices returns the importable packages that lack the notice, and the promised ones
// that have it.
func checkStabilityNotices(t *testing.T, tree fs.FS) (problems []string) {
	hasNotice := map[string]bool{}
	for _, file := range parseTree(t, tree) {
		pkg := file.pkg()
		if strings.HasSuffix(file.name, "_test.go") || isWithin(pkg, developmentFolders) ||
			slices.Contains(strings.Split(pkg, "/"), "internal") {
			continue
		}
		text, err := fs.ReadFile(tree, file.name)
		if err != nil {
			t.Fatal(err)
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), file.name, text,
			parser.PackageClauseOnly|parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		if parsed.Name.Name != "main" {
			comment := strings.TrimSpace(parsed.Doc.Text())
			hasNotice[pkg] = hasNotice[pkg] || strings.HasSuffix(comment, stabilityNotice)
		}
	}
	for _, pkg := range slices.Sorted(maps.Keys(hasNotice)) {
		switch isPromised := slices.Contains(promised, pkg); {
		case isPromised && hasNotice[pkg]:
			problems = append(problems, pkg+" is promised, but its comment says that it may change")
		case !isPromised && !hasNotice[pkg]:
			problems = append(problems, "the comment of "+pkg+" must end with: "+stabilityNotice)
		}
	}
	return problems
}

func TestUnpromisedPackagesSaySo(t *testing.T) {
	for _, problem := range checkStabilityNotices(t, os.DirFS("../../..")) {
		t.Error(problem)
	}
}

func TestWrongStabilityNoticesAreReported(t *testing.T) {
	plain := &fstest.MapFile{Data: []byte("// Package p is small.\npackage p\n")}
	marked := &fstest.MapFile{Data: []byte("// " + stabilityNotice + "\npackage p\n")}
	got := checkStabilityNotices(t, fstest.MapFS{
		"budget/doc.go":              plain,
		"client/doc.go":              marked,
		"cmd/leased/main.go":         {Data: []byte("package main\n")},
		"fsm/doc.go":                 marked,
		"fsm/state.go":               plain,
		"fsm/internal/ledger/doc.go": plain,
		"lease/doc.go":               plain,
		"lease/holder_test.go":       marked,
		"test/tier/tier.go":          plain,
	})
	want := []string{
		"client is promised, but its comment says that it may change",
		"the comment of lease must end with: " + stabilityNotice,
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
